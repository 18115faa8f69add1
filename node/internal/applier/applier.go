// Package applier applies committed log records to the index in the background.
//
// Leaders and followers use the same code, so a follower can be promoted without a replay. On a
// leader the applier also passes each applied record to the broker.
package applier

import (
	"context"
	"errors"
	"sync"
	"time"

	"baton/node/sleep"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/timeline"
)

// Store is the part of the store that the applier drives.
type Store interface {
	Apply(to record.Position, sink index.Sink) error
	Applied() (record.Position, uint64)
	Truncate(to record.Position) error
}

// Applier moves committed records into the index: on a leader and on
// followers, by the same code, so a follower is ready to lead without replay.
// On a leader the broker is told of each record as it is applied.
type Applier struct {
	store Store
	wake  chan struct{} // there is more to apply; capacity 1
	hurry chan struct{} // somebody waits for it; capacity 1
	// onHalt hears of the batch that cannot be applied when it is another one, nil
	// when there is none any more. Set before the first round; called with no lock.
	onHalt func(*store.HaltError)

	// applying excludes applying and truncating. It is held across I/O; nothing
	// else is taken under it but mu.
	applying sync.Mutex

	committed, applied timeline.Marks

	mu struct {
		sync.Mutex
		target  record.Position // committed up to here
		sink    index.Sink
		moved   chan struct{} // closed after the next round, nil if nobody waits for it
		waiting int           // calls of wait
		halt    *store.HaltError
		err     error
	}
}

// New returns an applier for s. It calls onHalt when it stops at a batch that cannot be applied, and
// again with nil when it has passed that batch. The callback runs with no lock held.
func New(s Store, onHalt func(*store.HaltError)) *Applier {
	a := &Applier{store: s, wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1), onHalt: onHalt}
	a.mu.target, _ = s.Applied()
	return a
}

// Commit raises the position up to which records may be applied.
func (a *Applier) Commit(p record.Position) {
	a.mu.Lock()
	more := p > a.mu.target
	if more {
		a.committed.Passed(p, time.Now())
	}
	a.mu.target = max(a.mu.target, p)
	a.mu.Unlock()
	if more {
		a.Wake()
	}
}

// Committed is what is known to be committed.
func (a *Applier) Committed() record.Position {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.target
}

// Wake makes the applier look again.
func (a *Applier) Wake() { sleep.Wake(a.wake) }

// SetSink sends what is applied from now on to s, nil = to nobody. When it
// returns no call of the old sink is under way.
func (a *Applier) SetSink(s index.Sink) {
	_ = a.BuildSink(func() (index.Sink, error) { return s, nil })
}

// BuildSink sends what is applied from now on to the sink that build returns.
// Nothing is applied while it does, so a sink that begins with what the
// index has is told of everything else, also of what it proposes itself at
// once.
func (a *Applier) BuildSink(build func() (index.Sink, error)) error {
	a.applying.Lock()
	defer a.applying.Unlock()
	s, err := build()
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.sink = s
	return nil
}

// Wait returns when everything below p is applied.
func (a *Applier) Wait(ctx context.Context, p record.Position) error {
	a.mu.Lock()
	a.mu.waiting++
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.mu.waiting--
	}()
	sleep.Wake(a.hurry)
	for {
		a.mu.Lock()
		if a.mu.moved == nil {
			a.mu.moved = make(chan struct{})
		}
		moved, err := a.mu.moved, a.mu.err
		a.mu.Unlock()
		if err != nil {
			return err
		}
		if at, _ := a.store.Applied(); at >= p {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Truncate cuts the log while nothing is applied. What was believed committed
// above the cut is not: that happens under local_* policies only.
func (a *Applier) Truncate(to record.Position) error {
	a.applying.Lock()
	defer a.applying.Unlock()
	a.LimitCommit(to)
	return a.store.Truncate(to)
}

// LimitCommit forgets a commit position above end. A later leader may fill that range
// with other records, after a forced recovery.
func (a *Applier) LimitCommit(end record.Position) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.target = min(a.mu.target, end)
}

// ReplaceLog lets f replace the log, which then ends at end, while nothing is
// applied. What is known to be committed is applied from the new log without
// being told again.
func (a *Applier) ReplaceLog(end record.Position, f func() error) error {
	a.applying.Lock()
	defer a.applying.Unlock()
	a.mu.Lock()
	a.mu.target, a.mu.err = min(a.mu.target, end), nil
	a.mu.Unlock()
	defer a.Wake()
	return f()
}

// followerDelay is how long commits gather for one round while nobody is told of
// them: a round has a price of its own, on a quiet cluster many times that of
// the record in it. It is also how much, in time, a follower is behind, and
// has to apply before it can serve.
const followerDelay = 20 * time.Millisecond

// haltRetryDelay is how often a node that cannot apply a batch looks whether it is to be
// passed over.
const haltRetryDelay = 100 * time.Millisecond

// Run applies until ctx ends. An error is final: an index that could not
// be written must not be served from.
func (a *Applier) Run(ctx context.Context) error {
	pause := time.NewTimer(followerDelay)
	defer pause.Stop()
	behind := false
	for {
		if !behind {
			select {
			case <-ctx.Done():
				return nil
			case <-a.wake:
			}
		}
		// One that is behind waits for records that are known to be committed
		// and not yet in the log.
		if wait := a.batchDelay(); behind || wait > 0 {
			pause.Reset(max(wait, followerDelay))
			select {
			case <-ctx.Done():
				return nil
			case <-a.hurry:
			case <-pause.C:
			}
		}
		var err error
		if behind, err = a.applyCommitted(); err != nil {
			return err
		}
	}
}

// batchDelay is how long commits may gather: not at all if somebody waits for what is
// applied.
func (a *Applier) batchDelay() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.mu.halt != nil:
		return haltRetryDelay
	case a.mu.sink == nil && a.mu.waiting == 0:
		return followerDelay
	}
	return 0
}

// applyCommitted applies once. behind says that there is more that is committed.
func (a *Applier) applyCommitted() (behind bool, err error) {
	a.applying.Lock()
	a.mu.Lock()
	target, sink := a.mu.target, a.mu.sink
	a.mu.Unlock()
	err = a.store.Apply(target, sink)
	at, _ := a.store.Applied()
	a.applied.Passed(at, time.Now())
	a.applying.Unlock()

	var halt *store.HaltError
	if errors.As(err, &halt) {
		err = nil // who waits for what is behind it waits on
	}
	a.mu.Lock()
	was := a.mu.halt
	a.mu.err, a.mu.halt = err, halt
	if a.mu.moved != nil {
		close(a.mu.moved)
		a.mu.moved = nil
	}
	a.mu.Unlock()
	if (was == nil) != (halt == nil) || halt != nil && was.Header != halt.Header {
		a.onHalt(halt)
	}
	return at < target, err
}

// Times returns when this node learned that position p was committed, and when it applied p. A time
// is zero if the event has not happened or is no longer recorded.
func (a *Applier) Times(p record.Position) (committed, applied time.Time) {
	return a.committed.When(p), a.applied.When(p)
}
