package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/timeline"
)

// machine is the part of the store that the applier drives.
type machine interface {
	Apply(to record.Position, sink index.Sink) error
	Applied() (record.Position, uint64)
	Truncate(to record.Position) error
}

// applier moves committed records into the index: on a leader and on
// followers, by the same code, so a follower is ready to lead without replay.
// On a leader the broker is told of each record as it is applied.
type applier struct {
	store machine
	wake  chan struct{} // there is more to apply; capacity 1
	hurry chan struct{} // somebody waits for it; capacity 1
	// halted hears of the batch that cannot be applied when it is another one, nil
	// when there is none any more. Set before the first round; called with no lock.
	halted func(*store.HaltError)

	// run excludes applying and truncating. It is held across I/O; nothing
	// else is taken under it but mu.
	run sync.Mutex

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

func newApplier(s machine) *applier {
	a := &applier{store: s, wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1), halted: func(*store.HaltError) {}}
	a.mu.target, _ = s.Applied()
	return a
}

// commit raises the position up to which records may be applied.
func (a *applier) commit(p record.Position) {
	a.mu.Lock()
	more := p > a.mu.target
	if more {
		a.committed.Passed(p, time.Now())
	}
	a.mu.target = max(a.mu.target, p)
	a.mu.Unlock()
	if more {
		a.kick()
	}
}

// position is what is known to be committed.
func (a *applier) position() record.Position {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.target
}

// kick makes the applier look again.
func (a *applier) kick() { poke(a.wake) }

func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// setSink sends what is applied from now on to s, nil = to nobody. When it
// returns no call of the old sink is under way.
func (a *applier) setSink(s index.Sink) {
	_ = a.makeSink(func() (index.Sink, error) { return s, nil })
}

// makeSink sends what is applied from now on to the sink that build returns.
// Nothing is applied while it does, so a sink that begins with what the
// index has is told of everything else, also of what it proposes itself at
// once.
func (a *applier) makeSink(build func() (index.Sink, error)) error {
	a.run.Lock()
	defer a.run.Unlock()
	s, err := build()
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.sink = s
	return nil
}

// wait returns when everything below p is applied.
func (a *applier) wait(ctx context.Context, p record.Position) error {
	a.mu.Lock()
	a.mu.waiting++
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.mu.waiting--
	}()
	poke(a.hurry)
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

// truncate cuts the log while nothing is applied. What was believed committed
// above the cut is not: that happens under local_* policies only.
func (a *applier) truncate(to record.Position) error {
	a.run.Lock()
	defer a.run.Unlock()
	a.limit(to)
	return a.store.Truncate(to)
}

// limit forgets a commit position above end. A later leader may fill that range
// with other records, after a forced recovery.
func (a *applier) limit(end record.Position) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.target = min(a.mu.target, end)
}

// replace lets f replace the log, which then ends at end, while nothing is
// applied. What is known to be committed is applied from the new log without
// being told again.
func (a *applier) replace(end record.Position, f func() error) error {
	a.run.Lock()
	defer a.run.Unlock()
	a.mu.Lock()
	a.mu.target, a.mu.err = min(a.mu.target, end), nil
	a.mu.Unlock()
	defer a.kick()
	return f()
}

// applyPause is how long commits gather for one round while nobody is told of
// them: a round has a price of its own, on a quiet cluster many times that of
// the record in it. It is also how much, in time, a follower is behind, and
// has to apply before it can serve.
const applyPause = 20 * time.Millisecond

// haltPause is how often a node that cannot apply a batch looks whether it is to be
// passed over.
const haltPause = 100 * time.Millisecond

// runApply applies until ctx ends. An error is final: an index that could not
// be written must not be served from.
func (a *applier) runApply(ctx context.Context) error {
	pause := time.NewTimer(applyPause)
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
		if wait := a.pause(); behind || wait > 0 {
			pause.Reset(max(wait, applyPause))
			select {
			case <-ctx.Done():
				return nil
			case <-a.hurry:
			case <-pause.C:
			}
		}
		var err error
		if behind, err = a.round(); err != nil {
			return err
		}
	}
}

// pause is how long commits may gather: not at all if somebody waits for what is
// applied.
func (a *applier) pause() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.mu.halt != nil:
		return haltPause
	case a.mu.sink == nil && a.mu.waiting == 0:
		return applyPause
	}
	return 0
}

// round applies once. behind says that there is more that is committed.
func (a *applier) round() (behind bool, err error) {
	a.run.Lock()
	a.mu.Lock()
	target, sink := a.mu.target, a.mu.sink
	a.mu.Unlock()
	err = a.store.Apply(target, sink)
	at, _ := a.store.Applied()
	a.applied.Passed(at, time.Now())
	a.run.Unlock()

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
		a.halted(halt)
	}
	return at < target, err
}
