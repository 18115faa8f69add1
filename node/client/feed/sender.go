// Package feed sends the messages of an input to one destination, in their order. The command "baton send" and the
// console use it.
package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	"golang.org/x/sync/semaphore"

	"baton/node/client"
	"baton/node/pkg/sleep"
	"baton/node/protocol/stomp"
)

// A batch ends when it reaches one of these limits. They also bound the input that is read ahead, and the
// messages that are in doubt after a timeout.
const (
	batchMessagesMax = 200
	batchBytesMax    = client.BatchBytesMax
)

// Config configures a [Sender]. Only To is required.
type Config struct {
	To      string            // STOMP destination
	Headers map[string]string // headers of every message, which replace those of an exported message; not modified
	Timeout time.Duration     // limits each wait for confirmations, without the upload; 0 means no limit
	// Window is the number of unconfirmed messages of a [client.Stream]. Zero selects a [client.Batcher].
	Window int
	// Progress, if not nil, receives the number of confirmed messages after each round trip.
	Progress func(sent int)
}

// A Sender sends one input. A message is persistent unless its headers say otherwise. After its context has ended, a call
// still waits up to 5 s for the messages in flight. A Sender is not safe for concurrent use.
type Sender struct {
	conn *client.Client
	cfg  Config

	stream  *client.Stream // nil without a window
	batcher client.Batcher
	lines   []loadedLine // one for each message that the sender has taken; only for Load
}

// inputMessage is a message of the input, or the error at which the input ends.
type inputMessage struct {
	client.Outgoing
	line int // line number in an export, or 0
	err  error
}

// NewSender returns a sender that uses conn. The caller closes conn.
func NewSender(conn *client.Client, cfg Config) *Sender {
	s := &Sender{conn: conn, cfg: cfg, batcher: client.Batcher{Client: conn, Destination: cfg.To}}
	if cfg.Window > 0 {
		s.stream = conn.NewStream(cfg.Window)
	}
	return s
}

// Sent returns the number of confirmed messages.
func (s *Sender) Sent() int {
	if s.stream != nil {
		return s.stream.Sent()
	}
	return s.batcher.Sent()
}

// Send sends one message for each body, and waits for all confirmations. It stops at the first error of bodies or of the
// broker. It reads bodies in another goroutine, which can outlast the call until its read returns.
func (s *Sender) Send(ctx context.Context, bodies iter.Seq2[[]byte, error]) error {
	headers := map[string]string{}
	maps.Copy(headers, s.cfg.Headers)
	addDefaultPersistence(headers)
	return s.sendEach(ctx, func(yield func(inputMessage) bool) {
		for body, err := range bodies {
			if !yield(inputMessage{Outgoing: client.Outgoing{Headers: headers, Body: body}, err: err}) {
				return
			}
		}
	})
}

// sendEach sends the messages of the input, and waits for all confirmations. It reads the input in another
// goroutine, which can outlast the call until its read returns.
func (s *Sender) sendEach(ctx context.Context, input iter.Seq[inputMessage]) error {
	for batch := range readyBatches(input) {
		var messages []client.Outgoing
		var inputErr error
		for _, m := range batch {
			if m.line > 0 {
				s.lines = append(s.lines, loadedLine{m.line, m.Headers[stomp.HeaderRestore] != ""})
			}
			inputErr = m.err
			if inputErr != nil {
				break
			}
			messages = append(messages, m.Outgoing)
		}
		if err := s.send(ctx, messages); err != nil {
			return err
		}
		if inputErr != nil {
			return cmp.Or(s.flush(ctx), inputErr)
		}
	}
	return s.flush(ctx)
}

// readyBatches reads the input ahead, and returns the messages that are ready at each step. It never waits to
// fill a batch. The caller must not retain a batch.
func readyBatches(input iter.Seq[inputMessage]) iter.Seq[[]inputMessage] {
	return func(yield func([]inputMessage) bool) {
		ctx, stop := context.WithCancel(context.Background())
		defer stop()
		ready := make(chan inputMessage, batchMessagesMax)
		memory := semaphore.NewWeighted(batchBytesMax)
		// The minimum weight limits the number of messages, so the channel always has room.
		weight := func(m inputMessage) int64 {
			return int64(min(max(m.Size(), batchBytesMax/batchMessagesMax), batchBytesMax))
		}
		go func() {
			defer close(ready)
			for m := range input {
				if memory.Acquire(ctx, weight(m)) != nil {
					return
				}
				ready <- m
			}
		}()

		var batch []inputMessage
		for first := range ready {
			clear(batch)
			batch = append(batch[:0], first)
			taken := weight(first)
			for range len(ready) {
				m := <-ready
				batch = append(batch, m)
				taken += weight(m)
			}
			memory.Release(taken)
			if !yield(batch) {
				return
			}
		}
	}
}

// send passes messages to the stream or the batcher. After ctx has ended, it waits for the earlier messages and fails instead.
func (s *Sender) send(ctx context.Context, messages []client.Outgoing) error {
	for len(messages) > 0 {
		if ctx.Err() != nil {
			return cmp.Or(s.flush(ctx), context.Cause(ctx))
		}
		taken := 1
		err := s.withinTimeout(ctx, func(ctx context.Context) (err error) {
			if s.stream != nil {
				return s.stream.Send(ctx, s.cfg.To, "", messages[0].Body, messages[0].Headers)
			}
			taken, err = s.batcher.Send(ctx, messages)
			return err
		})
		if err != nil {
			return err
		}
		messages = messages[taken:]
		if s.cfg.Progress != nil {
			s.cfg.Progress(s.Sent())
		}
	}
	return nil
}

// flush waits for the confirmations of the stream. A batcher has no unconfirmed messages between its calls.
func (s *Sender) flush(ctx context.Context) error {
	if s.stream == nil {
		return nil
	}
	for s.stream.Unconfirmed() > 1 && ctx.Err() == nil { // each confirmation has its own timeout
		if err := s.withinTimeout(ctx, s.stream.AwaitNext); err != nil {
			return err
		}
	}
	return s.withinTimeout(ctx, s.stream.Flush)
}

// ErrUnconfirmed means that a reachable broker has confirmed nothing within Config.Timeout, which "baton send" sets.
var ErrUnconfirmed = errors.New("no confirmation within --timeout")

// receiptGrace is how long an interrupted send waits for the confirmations of the messages in flight.
const receiptGrace = 5 * time.Second

// withGrace returns a context that ends receiptGrace after ctx, so that an interrupted caller knows which
// messages were stored. It ends together with ctx if no broker has accepted a connection.
func (s *Sender) withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	graceCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		if s.conn.Connections() > 0 {
			sleep.For(graceCtx, receiptGrace)
		}
		cancel()
	})
	return graceCtx, func() {
		stop()
		cancel()
	}
}

// withinTimeout calls f with a context that expires after the timeout; see also [Sender.withGrace].
// An error after the expiry is wrapped in ErrUnconfirmed, unless no broker was reachable.
func (s *Sender) withinTimeout(ctx context.Context, f func(context.Context) error) error {
	ctx, release := s.withGrace(ctx)
	defer release()
	if s.cfg.Timeout == 0 {
		return f(ctx)
	}
	// Add a margin, so that the client's connection timeout expires first. Its error is more
	// specific.
	ctx, cancel := s.conn.WithTimeout(ctx, s.cfg.Timeout+250*time.Millisecond)
	defer cancel()
	err := f(ctx)
	timedOut := err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)
	if timedOut && !errors.Is(err, client.ErrNoServer) {
		return fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	}
	return err
}
