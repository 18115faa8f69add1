package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/protocol/stomp"
)

const (
	outMax       = 128              // capacity of the write queue, in frames
	outBytesMax  = 64 << 10         // size in bytes at which the writer stops adding frames to one write
	writeTimeout = 30 * time.Second // timeout of one socket write, which limits the slowest link to about 5 KB/s
	// unsentMax limits the bytes that wait in the socket, so that a write takes as long as the link needs for it.
	unsentMax = 128 << 10
)

// errMoved ends a connection because another node has become the leader.
var errMoved = errors.New("another node became the leader")

// connectionRefusal is the end of a connection after an ERROR frame that names no frame of the client.
type connectionRefusal struct{ error }

func (r connectionRefusal) Unwrap() error { return r.error }

// pendingReceipt is a frame that waits for its RECEIPT or ERROR.
type pendingReceipt struct {
	sentAt time.Time
	done   func(error) // callback that receives nil, ErrRefused or ErrInDoubt
}

// session is an established STOMP connection.
type session struct {
	c           *Client
	ctx         context.Context // context that ends with the session
	cancel      context.CancelFunc
	num         int // sequence number among the client's connections, starting at 1
	conn        *activityConn
	frames      *stomp.Decoder
	address     string
	connectedAt time.Time // arrival time of the CONNECTED frame
	// software is the value of the "server" header in the CONNECTED frame.
	software string
	shovel   bool   // the server has enabled the shovel extension
	batches  bool   // the server supports stomp.HeaderBatch
	brokerID string // ID of the server's cluster; see Peer.BrokerID

	restores                  bool   // see Peer.Restores
	sendDenial, restoreDenial string // see Peer.SendDenial
	epoch                     uint64 // epoch of the leader; 0 if the server reports none
	remote                    string // resolved server address; see Peer.Remote
	version                   stomp.Version
	beatOut                   time.Duration // interval of the client's heartbeats; 0 disables them
	beatIn                    time.Duration // interval of the server's heartbeats; 0 disables them

	deliver   func(*stomp.Frame) // receives each MESSAGE frame; set by start
	out       chan *stomp.Frame
	done      chan struct{} // closed when the session ends
	wg        sync.WaitGroup
	lastFrame atomic.Int64 // arrival of the last frame other than a heartbeat, in Unix nanoseconds

	mu        sync.Mutex // guards the fields below
	pending   map[string]pendingReceipt
	err       error
	errText   string   // text of the last ERROR frame without a receipt-id
	successor *session // connection to a new leader, established by runMonitor
}

// newSession returns a session for a connection, given its CONNECTED frame. It negotiates the
// STOMP version and the heartbeats. The caller must call start or discardUnstarted.
func newSession(c *Client, conn *activityConn, frames *stomp.Decoder, address string, connected *stomp.Frame) *session {
	s := &session{
		c:           c,
		conn:        conn,
		frames:      frames,
		address:     address,
		connectedAt: time.Now(),
		software:    connected.Get("server"),
		out:         make(chan *stomp.Frame, outMax),
		done:        make(chan struct{}),
		pending:     map[string]pendingReceipt{},
	}
	s.shovel = connected.Get(stomp.HeaderShovel) == "true"
	s.batches = connected.Get(stomp.HeaderBatch) == "true"
	s.brokerID = connected.Get(stomp.HeaderBrokerID)
	s.restores = connected.Get(stomp.HeaderRestore) == "true"
	s.sendDenial, s.restoreDenial = connected.Get(stomp.HeaderSendDenial), connected.Get(stomp.HeaderRestoreDenial)
	s.epoch, _ = strconv.ParseUint(connected.Get(stomp.HeaderEpoch), 10, 64) // other brokers send no epoch
	// With TLS, a proxy may route one address to several servers.
	if !c.cfg.Secure {
		s.remote = conn.RemoteAddr().String()
	}
	s.ctx, s.cancel = context.WithCancel(c.ctx)
	s.lastFrame.Store(s.connectedAt.UnixNano())
	s.version, _ = stomp.Negotiate(connected.Get("version")) // an unknown version is treated as 1.0
	frames.Configure(s.version, frameLimits)

	s.beatIn, s.beatOut = negotiateHeartbeats(connected.Get("heart-beat"), c.cfg.HeartBeat)
	return s
}

// negotiateHeartbeats returns the intervals of incoming and outgoing heartbeats, given the server's
// heart-beat header and the client's interval. An interval of 0 means no heartbeats.
func negotiateHeartbeats(header string, own time.Duration) (in, out time.Duration) {
	server, err := stomp.ParseHeartBeat(header)
	if err != nil || own <= 0 {
		return 0, 0
	}
	if server.Offer > 0 {
		in = max(server.Offer, own)
	}
	if server.Want > 0 {
		out = max(server.Want, own)
	}
	return in, out
}

func (s *session) start(deliver func(*stomp.Frame)) {
	s.deliver = deliver
	s.wg.Go(s.runRead)
	s.wg.Go(s.runWrite)
}

// discardUnstarted closes a session whose goroutines were never started.
func (s *session) discardUnstarted() {
	s.cancel()
	s.conn.Close()
}

func (s *session) isAlive() bool {
	select {
	case <-s.done:
		return false
	default:
		return true
	}
}

// closeWithError ends the session and fails all pending receipts with ErrInDoubt. Later calls have
// no effect.
func (s *session) closeWithError(err error) {
	s.mu.Lock()
	if s.err != nil {
		s.mu.Unlock()
		return
	}
	if s.errText != "" {
		err = connectionRefusal{fmt.Errorf("%w (%v)", RefusedError{s.errText}, err)}
	}
	s.err = err
	waiting := s.pending
	s.pending = nil
	close(s.done)
	s.mu.Unlock()
	s.cancel()
	s.conn.Close()
	for _, receipt := range waiting {
		receipt.done(fmt.Errorf("%w: %w", ErrInDoubt, err))
	}
}

// enqueueFrame passes a frame to the writer. If it returns an error, the frame is never sent.
func (s *session) enqueueFrame(ctx context.Context, f *stomp.Frame) error {
	if !s.isAlive() {
		return ErrStale
	}
	select {
	case s.out <- f:
		return nil
	case <-s.done:
		return ErrStale
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sendWithReceipt queues a frame with a new receipt ID. The done callback receives the outcome and
// must not block. If sendWithReceipt returns an error, the callback is not called.
func (s *session) sendWithReceipt(ctx context.Context, f *stomp.Frame, done func(error)) (id string, err error) {
	id = s.c.nextID()
	if s.shovel && !s.restores && f.Get(stomp.HeaderRestore) != "" { // the server would ignore the header
		return id, ErrNoRestore
	}
	// The header is the first one, so that a server that refuses a later header can name the frame.
	f.Headers = slices.DeleteFunc(f.Headers, func(h stomp.Header) bool { return h.Name == "receipt" })
	f.Headers = slices.Insert(f.Headers, 0, stomp.Header{Name: "receipt", Value: id})
	s.mu.Lock()
	if s.err != nil {
		s.mu.Unlock()
		return id, ErrStale
	}
	s.pending[id] = pendingReceipt{sentAt: time.Now(), done: done}
	s.mu.Unlock()
	if err := s.enqueueFrame(ctx, f); err != nil {
		_, wasPending := s.takePending(id)
		if wasPending {
			return id, err
		}
		// The session has ended concurrently, so closeWithError will run the callback.
	}
	return id, nil
}

// takePending removes a pending receipt. It returns false if the callback has been called or is
// about to be called.
func (s *session) takePending(id string) (pendingReceipt, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	receipt, ok := s.pending[id]
	delete(s.pending, id)
	return receipt, ok
}

func (s *session) runRead() {
	for {
		f, err := s.frames.Next()
		if err != nil {
			s.closeWithError(fmt.Errorf("connection to %s lost: %w", s.address, err))
			return
		}
		s.lastFrame.Store(time.Now().UnixNano())
		switch f.Command {
		case stomp.CmdReceipt, stomp.CmdError:
			s.handleResponse(f)
		case stomp.CmdMessage:
			s.deliver(f)
		}
	}
}

// handleResponse passes a RECEIPT or ERROR frame to its callback. An ERROR without a receipt-id
// concerns the whole connection. Its text is reported when the server closes the connection.
func (s *session) handleResponse(f *stomp.Frame) {
	var err error
	if f.Command == stomp.CmdError {
		err = frameError(f)
	}
	if id, ok := f.Lookup("receipt-id"); ok {
		receipt, wasPending := s.takePending(id)
		if wasPending {
			receipt.done(err)
		}
		return
	}
	if err != nil {
		s.mu.Lock()
		s.errText = errorText(f)
		s.mu.Unlock()
	}
}

// runWrite writes queued frames and heartbeats until the session ends. It combines several frames into
// one write.
func (s *session) runWrite() {
	var buf []byte
	var beat <-chan time.Time
	if s.beatOut > 0 {
		t := time.NewTicker(s.beatOut * 2 / 3) // early, so that each heartbeat arrives in time
		defer t.Stop()
		beat = t.C
	}
	for {
		select {
		case <-s.done:
			return
		case <-beat:
			buf = append(buf[:0], '\n')
		case f := <-s.out:
			buf = stomp.AppendFrame(buf[:0], s.version, f)
		}
		buf = s.appendQueued(buf)
		if err := s.writeChunks(buf); err != nil {
			s.closeWithError(fmt.Errorf("connection to %s lost: %w", s.address, err))
			return
		}
		if cap(buf) > 4*outBytesMax { // do not retain the buffer of a large message
			buf = nil
		}
	}
}

// writeChunks writes buf in chunks and renews the deadline for each, so that a large message has more time.
func (s *session) writeChunks(buf []byte) error {
	for part := range slices.Chunk(buf, 2*outBytesMax) {
		began := time.Now()
		_ = s.conn.SetWriteDeadline(began.Add(writeTimeout))
		if _, err := s.conn.Write(part); err != nil {
			return err
		}
		s.c.uploadTime.Add(int64(time.Since(began)))
	}
	return nil
}

// appendQueued appends the queued frames to buf until it holds outBytesMax bytes. It does not block.
func (s *session) appendQueued(buf []byte) []byte {
	for len(buf) < outBytesMax {
		select {
		case f := <-s.out:
			buf = stomp.AppendFrame(buf, s.version, f)
		default:
			return buf
		}
	}
	return buf
}
