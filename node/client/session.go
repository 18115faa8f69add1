package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/protocol/stomp"
)

const (
	outMax       = 128             // frames waiting to be written
	outBytesMax  = 64 << 10        // gathered into one write
	writeTimeout = 5 * time.Second // of one write; a dead peer's window is full long before
)

// errMoved ends a connection because another address serves.
var errMoved = errors.New("another server took over")

// waiter waits for the answer to one frame.
type waiter struct {
	at   time.Time
	done func(error) // called once: nil, ErrRefused, or ErrInDoubt if the connection ended first
}

// session is one connection that was answered CONNECTED.
type session struct {
	c       *Client
	ctx     context.Context // its lifecycle, for the watch
	cancel  context.CancelFunc
	num     int // of the connections of the client, from 1; set by adopt
	conn    *heardConn
	frames  *stomp.Decoder
	address string
	at      time.Time // CONNECTED arrived
	// software is what the server calls itself.
	software string
	shovel   bool   // the server has confirmed the shovel extension
	brokerID string // see Peer
	remote   string // see Peer
	version  stomp.Version
	beatOut  time.Duration // we owe a heart-beat so often, 0 = never
	beatIn   time.Duration // the server owes one so often, 0 = never

	deliver   func(*stomp.Frame) // gets every MESSAGE; set by start
	out       chan *stomp.Frame
	done      chan struct{} // closed at the end
	wg        sync.WaitGroup
	lastFrame atomic.Int64 // nanoseconds since the epoch, heart-beats not counted

	mu        sync.Mutex // guards the rest
	pending   map[string]waiter
	err       error
	errText   string   // of an ERROR that belongs to no receipt
	successor *session // found by the watch, adopted by runSessions
}

func newSession(c *Client, conn *heardConn, frames *stomp.Decoder, address string, connected *stomp.Frame) *session {
	s := &session{
		c: c, conn: conn, frames: frames, address: address, at: time.Now(), software: connected.Get("server"),
		out: make(chan *stomp.Frame, outMax), done: make(chan struct{}), pending: map[string]waiter{},
	}
	s.shovel = connected.Get(stomp.HeaderShovel) == "true"
	s.brokerID = connected.Get(stomp.HeaderBrokerID)
	if !c.cfg.Secure {
		s.remote = conn.RemoteAddr().String()
	}
	s.ctx, s.cancel = context.WithCancel(c.ctx)
	s.lastFrame.Store(s.at.UnixNano())
	s.version, _ = stomp.Negotiate(connected.Get("version")) // one that is unknown is taken for 1.0
	frames.Configure(s.version, frameLimits)
	if server, err := stomp.ParseHeartBeat(connected.Get("heart-beat")); err == nil && c.cfg.HeartBeat > 0 {
		if server.Offer > 0 {
			s.beatIn = max(server.Offer, c.cfg.HeartBeat)
		}
		if server.Want > 0 {
			s.beatOut = max(server.Want, c.cfg.HeartBeat)
		}
	}
	return s
}

func (s *session) start(deliver func(*stomp.Frame)) {
	s.deliver = deliver
	s.wg.Go(s.runRead)
	s.wg.Go(s.runWrite)
}

// discard ends a session that was never started.
func (s *session) discard() {
	s.cancel()
	s.conn.Close()
}

func (s *session) alive() bool {
	select {
	case <-s.done:
		return false
	default:
		return true
	}
}

// die ends the session once and tells everybody who waits for an answer.
func (s *session) die(err error) {
	s.mu.Lock()
	if s.err != nil {
		s.mu.Unlock()
		return
	}
	if s.errText != "" {
		err = fmt.Errorf("%w: %s (%v)", ErrRefused, s.errText, err)
	}
	s.err = err
	waiting := s.pending
	s.pending = nil
	close(s.done)
	s.mu.Unlock()
	s.cancel()
	s.conn.Close()
	for _, w := range waiting {
		w.done(fmt.Errorf("%w: %w", ErrInDoubt, err))
	}
}

// queue hands a frame to the writer. If it returns an error the frame was not
// sent and never will be.
func (s *session) queue(ctx context.Context, f *stomp.Frame) error {
	select {
	case <-s.done:
		return ErrStale
	default:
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

// ask queues a frame that asks for a receipt; done hears the answer, on a
// goroutine that must not be kept. After an error done is not called.
func (s *session) ask(ctx context.Context, f *stomp.Frame, done func(error)) (id string, err error) {
	id = s.c.nextID()
	f.Set("receipt", id)
	s.mu.Lock()
	if s.err != nil {
		s.mu.Unlock()
		return id, ErrStale
	}
	s.pending[id] = waiter{at: time.Now(), done: done}
	s.mu.Unlock()
	if err := s.queue(ctx, f); err != nil {
		if s.forget(id) {
			return id, err
		}
		// The session died meanwhile and done has been, or is being, called.
	}
	return id, nil
}

// forget stops waiting for an answer; it is false if done was called or will be.
func (s *session) forget(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.pending[id]
	delete(s.pending, id)
	return ok
}

func (s *session) popWaiter(id string) (waiter, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w, ok := s.pending[id]
	delete(s.pending, id)
	return w, ok
}

func (s *session) runRead() {
	for {
		f, err := s.frames.Next()
		if err != nil {
			s.die(fmt.Errorf("connection to %s lost: %w", s.address, err))
			return
		}
		s.lastFrame.Store(time.Now().UnixNano())
		switch f.Command {
		case stomp.CmdReceipt, stomp.CmdError:
			s.answered(f)
		case stomp.CmdMessage:
			s.deliver(f)
		}
	}
}

// answered passes a receipt or an ERROR on. An ERROR that names no receipt is
// about the connection; the server closes it, and the text becomes the reason.
func (s *session) answered(f *stomp.Frame) {
	var err error
	if f.Command == stomp.CmdError {
		err = refused(f)
	}
	if id, ok := f.Lookup("receipt-id"); ok {
		if w, ok := s.popWaiter(id); ok {
			w.done(err)
		}
		return
	}
	if err != nil {
		s.mu.Lock()
		s.errText = errorText(f)
		s.mu.Unlock()
	}
}

func (s *session) runWrite() {
	var buf []byte
	var beat <-chan time.Time
	if s.beatOut > 0 {
		t := time.NewTicker(s.beatOut * 2 / 3)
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
		for more := true; more && len(buf) < outBytesMax; {
			select {
			case f := <-s.out:
				buf = stomp.AppendFrame(buf, s.version, f)
			default:
				more = false
			}
		}
		for part := range slices.Chunk(buf, 2*outBytesMax) { // a large message may take its time
			_ = s.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
			if _, err := s.conn.Write(part); err != nil {
				s.die(fmt.Errorf("connection to %s lost: %w", s.address, err))
				return
			}
		}
		if cap(buf) > 4*outBytesMax {
			buf = nil
		}
	}
}
