// Package clienttest is a small in-memory STOMP broker for client tests. It supports queues,
// prefetch, individual acknowledgements, redelivery, deduplication, receipts and heartbeats. A
// second server can resume from its journal. Tests can make it refuse sends or stop responding.
package clienttest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"baton/node/protocol/stomp"
)

// Config configures a [Server].
type Config struct {
	Listener net.Listener // required; Server.Close closes the listener
	Passcode string       // required password; "" accepts any
	Journal  io.Writer    // receives one JSON line per change, before the receipt; may be nil
	Plain    bool         // behave like a broker without the shovel extension
	Epoch    int          // the value of [stomp.HeaderEpoch]
}

// entry is a stored message, or an acknowledgement in the journal.
type entry struct {
	Seq        uint64            `json:"seq"`
	Queue      string            `json:"queue,omitempty"` // "" marks an acknowledgement of message Seq
	Headers    map[string]string `json:"headers,omitempty"`
	Body       []byte            `json:"body,omitempty"`
	deliveries int
	holder     *subscription // subscription to which the message was delivered; nil if the message is ready
}

// dedupKey returns the queue and deduplication ID of the message, or "" if it has no such ID.
func (e *entry) dedupKey() string {
	if id := e.Headers["baton-dedup-id"]; id != "" {
		return e.Queue + "\x00" + id
	}
	return ""
}

type subscription struct {
	c        *conn
	id, dest string
	auto     bool
	prefetch int
	pending  int
}

type conn struct {
	s    *Server
	net  net.Conn
	subs map[string]*subscription // guarded by s.mu

	out    chan *stomp.Frame
	closed chan struct{}
	once   sync.Once
}

// Server is the test broker. Its methods are safe for concurrent use.
type Server struct {
	cfg Config
	wg  sync.WaitGroup

	mu             sync.Mutex
	seq            uint64
	queues         map[string][]*entry // messages by queue, oldest first
	bySeq          map[uint64]*entry
	dedupKeys      map[string]bool // dedupKey of every stored message
	conns          map[*conn]bool
	closed         bool
	mute           bool // process frames, but send nothing
	deliveryPaused bool
	refusalText    string
	inDoubt        bool // store refused messages and report them as in doubt
	stats          Stats
}

// Stats holds the server's event counters.
type Stats struct{ Enqueued, Duplicates, Delivered, Acked, Connects int }

// New starts a server, which the caller must close. If journal is not nil, the server first
// restores its state from it.
func New(cfg Config, journal io.Reader) (*Server, error) {
	s := &Server{
		cfg:       cfg,
		queues:    map[string][]*entry{},
		bySeq:     map[uint64]*entry{},
		dedupKeys: map[string]bool{},
		conns:     map[*conn]bool{},
	}
	if journal != nil {
		sc := bufio.NewScanner(journal)
		sc.Buffer(nil, 16<<20)
		for sc.Scan() {
			var e entry
			if err := json.Unmarshal(sc.Bytes(), &e); err != nil {
				return nil, fmt.Errorf("read journal: %w", err)
			}
			s.applyEntry(&e)
		}
	}
	s.wg.Go(s.runAccept)
	return s, nil
}

// Addr returns the listening address.
func (s *Server) Addr() string { return s.cfg.Listener.Addr().String() }

// Mute sets whether the server suppresses all output, including CONNECTED and heartbeats. It still
// processes incoming frames.
func (s *Server) Mute(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mute = on
}

// Refuse makes the server answer every SEND with an ERROR that contains text. An empty text
// restores normal operation.
func (s *Server) Refuse(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusalText = text
	s.inDoubt = false
}

// RespondInDoubt is like [Server.Refuse], but the server stores each message and marks the ERROR as in
// doubt. This simulates a loss of quorum.
func (s *Server) RespondInDoubt(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusalText = text
	s.inDoubt = text != ""
}

// PauseDelivery pauses or resumes the delivery of messages.
func (s *Server) PauseDelivery(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deliveryPaused = on
}

// Stats returns a snapshot of the counters.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// Depth returns the number of messages in a queue.
func (s *Server) Depth(queue string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.queues[queue])
}

// ResetConnections resets all connections. The server continues to listen.
func (s *Server) ResetConnections() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.close()
	}
}

// Close stops listening and closes all connections.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cfg.Listener.Close()
	s.ResetConnections()
	s.wg.Wait()
}

func (s *Server) runAccept() {
	for {
		nc, err := s.cfg.Listener.Accept()
		if err != nil {
			return
		}
		c := &conn{
			s:      s,
			net:    nc,
			subs:   map[string]*subscription{},
			out:    make(chan *stomp.Frame, 4096),
			closed: make(chan struct{}),
		}
		s.mu.Lock()
		if s.closed {
			s.mu.Unlock()
			nc.Close()
			continue
		}
		s.conns[c] = true
		s.mu.Unlock()
		s.wg.Go(c.runRead)
		s.wg.Go(c.runWrite)
	}
}

func (c *conn) close() {
	c.once.Do(func() {
		close(c.closed)
		if t, ok := c.net.(interface{ SetLinger(int) error }); ok {
			t.SetLinger(0) // Close then resets the connection
		}
		c.net.Close()
	})
}

// sendFrame queues a frame unless the server is muted. It closes the connection if the queue is full.
// The caller must hold s.mu.
func (c *conn) sendFrame(f *stomp.Frame) {
	if c.s.mute {
		return
	}
	select {
	case c.out <- f:
	case <-c.closed:
	default: // the output queue is full because the client does not read
		c.close()
	}
}

// runWrite writes queued frames and heartbeats. It closes the connection after an ERROR that has no
// receipt-id.
func (c *conn) runWrite() {
	var buf []byte
	beat := time.NewTicker(50 * time.Millisecond)
	defer beat.Stop()
	for {
		var f *stomp.Frame
		buf = append(buf[:0], '\n') // a heartbeat, unless a frame replaces it
		select {
		case <-c.closed:
			return
		case f = <-c.out:
			buf = stomp.AppendFrame(buf[:0], stomp.V12, f)
		case <-beat.C:
			c.s.mu.Lock()
			mute := c.s.mute
			c.s.mu.Unlock()
			if mute {
				continue
			}
		}
		if _, err := c.net.Write(buf); err != nil {
			c.close()
			return
		}
		if f != nil && f.Command == stomp.CmdError && f.Get("receipt-id") == "" {
			c.net.Close()
			return
		}
	}
}

func (c *conn) runRead() {
	defer c.s.removeConn(c)
	limits := stomp.Limits{Body: 1 << 30}
	frames := stomp.NewDecoder(c.net, limits)
	frames.Configure(stomp.V12, limits)
	for {
		f, err := frames.Next()
		if err != nil {
			return
		}
		c.s.handleFrame(c, f)
	}
}

// removeConn closes a connection and requeues its unacknowledged messages.
func (s *Server) removeConn(c *conn) {
	c.close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	for _, e := range s.bySeq {
		if e.holder != nil && e.holder.c == c {
			e.holder = nil
		}
	}
	for q := range s.queues {
		s.dispatchQueue(q)
	}
}

// handleFrame executes a frame, sends its receipt or error, and delivers the messages that are ready.
func (s *Server) handleFrame(c *conn, f *stomp.Frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	refusal := s.executeFrame(c, f)
	if refusal != "" {
		c.sendFrame(s.errorFrame(f, refusal))
		return
	}
	if id, ok := f.Lookup("receipt"); ok && !s.mute {
		c.sendFrame(newFrame(stomp.CmdReceipt, "receipt-id", id))
	}
	for q := range s.queues {
		s.dispatchQueue(q)
	}
}

// executeFrame executes the command of f. It returns the text of the ERROR frame, or "" after success.
// The caller holds s.mu.
func (s *Server) executeFrame(c *conn, f *stomp.Frame) (refusal string) {
	switch f.Command {
	case stomp.CmdConnect, stomp.CmdStomp:
		if s.cfg.Passcode != "" && f.Get("passcode") != s.cfg.Passcode {
			return "wrong passcode"
		}
		s.stats.Connects++
		c.sendFrame(newFrame(stomp.CmdConnected, "version", "1.2", "heart-beat", "50,0",
			stomp.HeaderEpoch, strconv.Itoa(s.cfg.Epoch), stomp.HeaderShovel, strconv.FormatBool(!s.cfg.Plain)))
	case stomp.CmdSend:
		if s.refusalText != "" {
			if s.inDoubt { // the message is stored although the client receives an error
				s.storeMessage(f)
			}
			return s.refusalText
		}
		s.storeMessage(f)
	case stomp.CmdSubscribe:
		dest := f.Get("destination")
		if !strings.HasPrefix(dest, "/queue/") {
			return "unknown destination " + dest
		}
		if f.Get("browser") == "true" {
			c.sendFrame(s.backlogFrame(f.Get("id"), dest))
			return ""
		}
		prefetch, _ := strconv.Atoi(f.Get("activemq.prefetchSize"))
		c.subs[f.Get("id")] = &subscription{
			c:        c,
			id:       f.Get("id"),
			dest:     dest,
			auto:     f.Get("ack") == "auto",
			prefetch: max(1, prefetch),
		}
	case stomp.CmdUnsubscribe:
		delete(c.subs, f.Get("id"))
	case stomp.CmdAck:
		if !s.ackMessage(c, f.Get("id")) {
			return "unknown ack id " + f.Get("id")
		}
	}
	return ""
}

// errorFrame returns the ERROR frame that refuses f. The caller holds s.mu.
func (s *Server) errorFrame(f *stomp.Frame, text string) *stomp.Frame {
	e := newFrame(stomp.CmdError, "message", text)
	if id := f.Get("receipt"); id != "" {
		e.Set("receipt-id", id)
	}
	if f.Command == stomp.CmdSend && s.inDoubt {
		e.Set("baton-outcome", "in-doubt")
	}
	return e
}

// backlogFrame returns the backlog report that the shovel extension sends to a queue browser.
func (s *Server) backlogFrame(subscription, queue string) *stomp.Frame {
	f := newFrame(stomp.CmdMessage, "subscription", subscription)
	f.Body = []byte("[]")
	if len(s.queues[queue]) > 0 {
		f.Body = fmt.Appendf(nil, `[{"place":%q,"messages":%d}]`, queue, len(s.queues[queue]))
	}
	return f
}

// newFrame returns a frame whose headers are given as alternating names and values.
func newFrame(command string, headers ...string) *stomp.Frame {
	f := &stomp.Frame{Command: command}
	for i := 0; i < len(headers); i += 2 {
		f.Set(headers[i], headers[i+1])
	}
	return f
}

// storeMessage journals and enqueues the message of a SEND frame, unless it is a duplicate.
func (s *Server) storeMessage(f *stomp.Frame) {
	e := &entry{Seq: s.seq + 1, Queue: f.Get("destination"), Body: bytes.Clone(f.Body), Headers: map[string]string{}}
	for _, h := range f.Headers {
		if h.Name != "receipt" && h.Name != "destination" && h.Name != "content-length" {
			e.Headers[h.Name] = h.Value
		}
	}
	if s.dedupKeys[e.dedupKey()] {
		s.stats.Duplicates++
		return
	}
	s.stats.Enqueued++
	s.writeJournal(e)
	s.applyEntry(e)
}

// ackMessage removes a message. It returns false if the message is not in flight on c.
func (s *Server) ackMessage(c *conn, id string) bool {
	// An ID is "m-" and a sequence number. A malformed ID yields a number that no message has.
	seq, _ := strconv.ParseUint(strings.TrimPrefix(id, "m-"), 10, 64)
	e := s.bySeq[seq]
	if e == nil || e.holder == nil || e.holder.c != c {
		return false
	}
	e.holder.pending--
	s.stats.Acked++
	ack := &entry{Seq: seq} // an entry without a queue is an acknowledgement
	s.writeJournal(ack)
	s.applyEntry(ack)
	return true
}

func (s *Server) writeJournal(e *entry) {
	if s.cfg.Journal != nil {
		b, _ := json.Marshal(e) // marshalling an entry cannot fail
		_, _ = s.cfg.Journal.Write(append(b, '\n'))
	}
}

// applyEntry enqueues a message, or removes the message that an acknowledgement names.
func (s *Server) applyEntry(e *entry) {
	isMessage := e.Queue != ""
	if isMessage {
		s.seq = e.Seq
		s.queues[e.Queue] = append(s.queues[e.Queue], e)
		s.bySeq[e.Seq] = e
		if key := e.dedupKey(); key != "" {
			s.dedupKeys[key] = true
		}
		return
	}
	acked := s.bySeq[e.Seq]
	if acked == nil {
		return
	}
	delete(s.bySeq, e.Seq)
	s.queues[acked.Queue] = slices.DeleteFunc(s.queues[acked.Queue], func(x *entry) bool { return x == acked })
}

// dispatchQueue delivers ready messages in order to subscriptions that are below their prefetch
// limit.
func (s *Server) dispatchQueue(queue string) {
	for _, e := range slices.Clone(s.queues[queue]) {
		if e.holder != nil {
			continue
		}
		sub := s.findReadySubscription(queue)
		if sub == nil || s.deliveryPaused {
			return
		}
		e.deliveries++
		f := s.messageFrame(e, queue, sub)
		s.stats.Delivered++
		if sub.auto {
			ack := &entry{Seq: e.Seq}
			s.writeJournal(ack)
			s.applyEntry(ack)
		} else {
			e.holder = sub
			sub.pending++
		}
		sub.c.sendFrame(f)
	}
}

// messageFrame returns the MESSAGE frame for a delivery that e.deliveries already counts.
func (s *Server) messageFrame(e *entry, queue string, sub *subscription) *stomp.Frame {
	id := "m-" + strconv.FormatUint(e.Seq, 10)
	f := newFrame(stomp.CmdMessage, "destination", queue, "message-id", id, "subscription", sub.id, "ack", id)
	if e.deliveries > 1 {
		f.Set("redelivered", "true")
	}
	for k, v := range e.Headers {
		f.Set(k, v)
	}
	if !s.cfg.Plain {
		f.Set(stomp.HeaderCopyID, s.Addr()+"-"+id)
	}
	f.Body = e.Body
	return f
}

func (s *Server) findReadySubscription(queue string) *subscription {
	for c := range s.conns {
		for _, sub := range c.subs {
			if sub.dest == queue && sub.pending < sub.prefetch {
				return sub
			}
		}
	}
	return nil
}
