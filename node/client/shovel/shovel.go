package shovel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"baton/node/adminapi"
)

const (
	// Time limits after cancellation: shutdownGrace for storing the current batch and again for
	// acknowledging it, and checkGrace for the backlog check.
	shutdownGrace = 5 * time.Second
	checkGrace    = 10 * time.Second
	// finalWait is how long Run waits for late messages before it ends.
	finalWait = 500 * time.Millisecond
)

// fruitlessChecksMax is how often in a row Run continues after a backlog check although it has stored
// nothing. A source can deliver the same copies to each new consumer, however often they are acknowledged.
const fruitlessChecksMax = 3

// ErrAckInDoubt is returned by [Source.Ack] if the source may not have processed the
// acknowledgements. The source then redelivers the copies that it still holds.
var ErrAckInDoubt = errors.New("acknowledgement in doubt")

// Copy is a message as delivered by a [Source]. Several copies can share one message ID, for
// example after a send to a composite destination. M is the protocol's message type.
type Copy[M any] struct {
	Key     string // deduplication key; never equal for different copies of a message
	Queue   string // queue name, used for Result.ByQueue
	Message M
	// SentWith is the deduplication key with which the message was sent to the source, or "" if
	// unknown. Run fails if it receives a copy that it has sent, which indicates a routing loop.
	SentWith string
	// Err is set if the delivery does not contain the whole message. Run stops at such a copy
	// and leaves it at the source.
	Err error
}

// describeFate returns the phrase with which an error reports the fate of an untransferred message.
func (c Copy[M]) describeFate() string {
	if hasTopic(c.Queue) {
		return "is lost with the rest of the subscription's backlog"
	}
	return "stays in the queue"
}

// Source delivers copies and removes those that are acknowledged.
type Source[M any] interface {
	// Receive returns the next batch and reconnects as needed. It returns an empty batch if no
	// message arrives within the timeout, measured while connected. A timeout of 0 means no limit.
	Receive(ctx context.Context, wait time.Duration) ([]Copy[M], error)
	// Ack acknowledges messages from the most recent batch. It may return ErrAckInDoubt.
	Ack(ctx context.Context, copies []Copy[M]) error
	// Backlog requeues all unacknowledged deliveries, and then counts the messages that remain at
	// the source. Receive may be called again afterwards.
	Backlog(ctx context.Context) (Backlog, error)
}

// Target is the receiving end of a transfer, such as a broker or an output file.
type Target[M any] interface {
	// Store stores the copies in order and returns how many were confirmed, counting from the
	// first. It returns an error if any copy is unconfirmed. Unconfirmed copies may or may not be
	// stored.
	Store(ctx context.Context, copies []Copy[M]) (int, error)
}

// Backlog describes the messages that a source still holds.
type Backlog struct {
	Left []adminapi.Backlog
	// Unchecked lists warnings about the kinds of messages that the source cannot count.
	Unchecked []string
}

// Options control when [Run] ends. The zero value runs until the context ends.
type Options struct {
	Count int           // end after this many copies; 0 means no limit
	Idle  time.Duration // end when no message arrives for this long; 0 means no limit
	// CheckOnCancel makes Run check the backlog also when the context ends.
	CheckOnCancel bool
	// Progress, if not nil, is called after each batch with the number of copies stored so far.
	Progress func(stored int)
}

// Result is the outcome of [Run].
type Result struct {
	Stored  int            // number of copies that the target has confirmed
	ByQueue map[string]int // confirmed copies by [Copy.Queue]
	// Backlog is empty if Run failed or reached [Options.Count].
	Backlog Backlog
}

// Run transfers messages from the source to the target until a limit in opts is reached or ctx is
// cancelled. Cancellation is not an error, and the current batch gets a few seconds to complete.
// The result is valid even after an error. The caller closes the source and the target.
func Run[M any](ctx context.Context, source Source[M], target Target[M], opts Options) (Result, error) {
	s := &shovel[M]{source: source, target: target, opts: opts, result: Result{ByQueue: map[string]int{}}}
	err := s.run(ctx)
	cancelled := err == nil && ctx.Err() != nil
	if cancelled && opts.CheckOnCancel && !s.countReached() {
		checkCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkGrace)
		defer cancel()
		s.result.Backlog, err = s.checkBacklog(checkCtx)
	}
	return s.result, err
}

type shovel[M any] struct {
	source Source[M]
	target Target[M]
	opts   Options

	result     Result
	stored     recentKeys // keys of copies that the target has stored; a redelivery is acknowledged but not stored again
	ackInDoubt bool       // at least one acknowledgement may have been lost

	fruitlessChecks int // backlog checks since the target last stored a copy
}

func (s *shovel[M]) countReached() bool {
	return s.opts.Count > 0 && s.result.Stored >= s.opts.Count
}

// run transfers batches until the transfer is complete, an error occurs or ctx ends.
func (s *shovel[M]) run(ctx context.Context) error {
	storeCtx, releaseStore := withGrace(ctx)
	defer releaseStore()
	ackCtx, releaseAck := withGrace(storeCtx) // a slow target may confirm only a part of the batch in time
	defer releaseAck()
	for ctx.Err() == nil {
		batch, err := s.nextBatch(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil || len(batch) == 0 {
			return err
		}
		if err := s.transferBatch(storeCtx, ackCtx, batch); err != nil {
			return err
		}
	}
	return nil
}

// withGrace returns a context that ends shutdownGrace after ctx.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	graceCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(shutdownGrace, cancel) })
	return graceCtx, func() {
		stop()
		cancel()
	}
}

// nextBatch receives the next batch from the source. It returns an empty batch when the transfer is
// complete. If the source has become idle, it also sets s.result.Backlog.
func (s *shovel[M]) nextBatch(ctx context.Context) ([]Copy[M], error) {
	if s.countReached() {
		if !s.ackInDoubt {
			return nil, nil
		}
		// Stored copies may be redelivered, and then need another acknowledgement.
		return s.source.Receive(ctx, finalWait)
	}
	batch, err := s.source.Receive(ctx, s.opts.Idle)
	if err != nil || len(batch) > 0 {
		return batch, err
	}
	backlog, err := s.checkBacklog(ctx)
	if err != nil {
		return nil, err
	}
	s.fruitlessChecks++
	if len(backlog.Left) > 0 && s.fruitlessChecks <= fruitlessChecksMax { // the messages may have just arrived or been requeued
		batch, err = s.source.Receive(ctx, finalWait)
		if err != nil || len(batch) > 0 {
			return batch, err
		}
	}
	s.result.Backlog = backlog
	return nil, nil
}

func (s *shovel[M]) checkBacklog(ctx context.Context) (Backlog, error) {
	backlog, err := s.source.Backlog(ctx)
	if err != nil {
		return Backlog{}, fmt.Errorf("cannot check whether messages are left at the source: %w", err)
	}
	return backlog, nil
}

// transferBatch stores the new copies of a batch, and then acknowledges all copies that are stored, even
// after an error. It records an acknowledgement in doubt in s.ackInDoubt instead of returning an error.
func (s *shovel[M]) transferBatch(storeCtx, ackCtx context.Context, batch []Copy[M]) error {
	unstored, transferErr := s.selectUnstored(batch)
	if len(unstored) > 0 {
		if err := s.storeCopies(storeCtx, unstored); err != nil {
			transferErr = err
		}
	}
	if s.opts.Progress != nil {
		s.opts.Progress(s.result.Stored)
	}
	stored := slices.DeleteFunc(batch, func(c Copy[M]) bool { return !s.stored.has(c.Key) })
	if len(stored) == 0 {
		return transferErr
	}
	err := s.source.Ack(ackCtx, stored)
	if errors.Is(err, ErrAckInDoubt) {
		s.ackInDoubt = true
		err = nil
	}
	return errors.Join(transferErr, err)
}

// storeCopies sends copies to the target. It records those that the target has confirmed, even after an
// error.
func (s *shovel[M]) storeCopies(ctx context.Context, copies []Copy[M]) error {
	confirmed, err := s.target.Store(ctx, copies)
	for _, c := range copies[:confirmed] {
		s.fruitlessChecks = 0
		s.stored.add(c.Key)
		s.result.Stored++
		s.result.ByQueue[c.Queue]++
	}
	return err
}

// selectUnstored returns the copies of a batch that are not stored yet, up to [Options.Count]. It stops
// at the first copy whose Err is set, and returns that error. It also fails at a copy that this shovel
// has sent, which indicates a routing loop.
func (s *shovel[M]) selectUnstored(batch []Copy[M]) (unstored []Copy[M], err error) {
	selected := map[string]bool{} // a batch that spans a reconnect can contain a copy twice
	for _, c := range batch {
		if s.stored.has(c.Key) || selected[c.Key] {
			continue
		}
		reachesCount := s.opts.Count > 0 && s.result.Stored+len(unstored) == s.opts.Count
		switch {
		case reachesCount:
			return unstored, nil
		case c.Err != nil:
			return unstored, c.Err
		case s.stored.has(c.SentWith):
			return unstored, fmt.Errorf(
				"a forwarded message returned to %s, so messages would be forwarded in a loop; "+
					"it %s: choose a target that has no route to the source",
				c.Queue, c.describeFate())
		}
		selected[c.Key] = true
		unstored = append(unstored, c)
	}
	return unstored, nil
}
