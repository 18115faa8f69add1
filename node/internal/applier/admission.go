package applier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"baton/node/pkg/sleep"
	"baton/store/record"
)

const (
	// laneWork is the unapplied work in a lane at which its batches start to wait.
	laneWork record.Work = 16 << 10
	// largeWork is the work above which a batch uses the lane for large batches.
	largeWork = laneWork / 4
	// appendPoll is how often a waiting batch checks whether the admitted batches are in the log.
	appendPoll = time.Millisecond
)

// ErrStalled means that the backlog is at its limit and cannot shrink, for example without a quorum.
var ErrStalled = errors.New("too many records are waiting to be applied")

// Admission bounds the work that a leader has appended but not yet applied. A receipt needs only the
// commit, so producers could otherwise run ahead of the index without limit.
//
// Small and large batches use separate lanes, so a large transaction does not delay the receipts of other
// clients. Each lane holds at most laneWork plus one batch. Waiting batches proceed in the order of
// weighted fair queueing (Demers, Keshav and Shenker, 1989): a batch waits in proportion to its own work.
// Backpressure therefore slows the producers that cause it.
//
// An Admission serves one leadership, and is safe for concurrent use.
type Admission struct {
	applier *Applier
	timeout time.Duration
	serving func() bool

	small, large lane
}

// NewAdmission returns an Admission with an empty backlog. A batch waits for as long as the backlog can
// shrink. It fails after the timeout if the oldest batch is not committed, or if serving returns false.
func (a *Applier) NewAdmission(timeout time.Duration, serving func() bool) *Admission {
	return &Admission{applier: a, timeout: timeout, serving: serving}
}

type lane struct {
	mu        sync.Mutex
	appended  backlog
	appending record.Work // admitted batches that are not in appended yet
	busy      bool        // a batch has the turn; only that batch waits for the applier
	waiting   []*turn     // sorted by finish
	clock     record.Work // virtual time: the work that each waiting batch is entitled to so far

	// The batch with the turn owns these fields.
	awaited record.Position // end of the oldest range at the last wait
	since   time.Time       // start of the first wait for that position
}

type turn struct {
	finish record.Work // virtual time at which the batch is due
	ready  chan struct{}
}

// Admit waits until a batch with the given work may be appended, and then calls appendBatch. That function
// returns a log position at or after the end of the batch. Errors: ErrStalled, and errors from ctx and from
// the applier. After an error, appendBatch has not been called. All calls must use the same ctx.
func (a *Admission) Admit(ctx context.Context, work record.Work, appendBatch func() record.Position) error {
	l := &a.small
	if work > largeWork {
		l = &a.large
	}
	admitted := l.enter(work)
	if !admitted {
		err := a.awaitRoom(ctx, l)
		hasRoom := err == nil
		l.passTurn(work, hasRoom)
		if err != nil {
			return err
		}
	}
	end := appendBatch()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.appending -= work
	l.appended.add(end, work)
	return nil
}

// enter admits a batch and returns true if the lane has room and no other batch waits. Otherwise it blocks
// until the batch has the turn and returns false. The caller must then call passTurn.
func (l *lane) enter(work record.Work) (admitted bool) {
	l.mu.Lock()
	if !l.busy {
		defer l.mu.Unlock()
		if l.isFull() {
			l.busy = true // no other batch waits, so this one has the turn at once
			return false
		}
		l.appending += work
		return true
	}
	t := &turn{finish: l.clock + work, ready: make(chan struct{})}
	// Searching for finish+1 inserts the batch after those with the same finish time.
	i, _ := slices.BinarySearchFunc(l.waiting, t.finish+1, func(t *turn, finish record.Work) int {
		return cmp.Compare(t.finish, finish)
	})
	l.waiting = slices.Insert(l.waiting, i, t)
	l.mu.Unlock()
	<-t.ready
	return false
}

func (l *lane) isFull() bool { return l.appended.total+l.appending >= laneWork }

// passTurn admits or rejects the batch with the turn, and gives the turn to the next batch.
func (l *lane) passTurn(work record.Work, admitted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if admitted {
		l.appending += work
	}
	l.busy = len(l.waiting) > 0
	if l.busy {
		// The virtual time advances by each batch's share of the work, and at least by 1.
		contenders := record.Work(1 + len(l.waiting)) // this batch and the waiting ones
		l.clock += 1 + work/contenders
		close(l.waiting[0].ready)
		l.waiting = l.waiting[1:]
	}
}

// awaitRoom waits until the lane is not full. The caller has the turn.
func (a *Admission) awaitRoom(ctx context.Context, l *lane) error {
	for {
		applied, _ := a.applier.store.Applied()
		l.mu.Lock()
		l.appended.removeApplied(applied)
		full := l.isFull()
		anyAppended := len(l.appended.ranges) > 0
		oldest := record.Position(0) // end of the oldest unapplied range
		if anyAppended {
			oldest = l.appended.ranges[0].end
		}
		l.mu.Unlock()
		switch {
		case !full:
			return nil
		case oldest > 0:
			if err := a.awaitApplied(ctx, l, oldest); err != nil {
				return err
			}
		default: // the admitted batches are not in the log yet
			if !sleep.For(ctx, appendPoll) {
				return ctx.Err()
			}
		}
	}
}

// awaitApplied waits until a position is applied, or until the caller should check again. It returns
// ErrStalled after the timeout if the position is not committed or the leader does not serve. All batches
// that wait for one position share the timeout, so that they fail together.
func (a *Admission) awaitApplied(ctx context.Context, l *lane, position record.Position) error {
	if position != l.awaited {
		l.awaited = position
		l.since = time.Now()
	}
	left := a.timeout - time.Since(l.since)
	if left <= 0 {
		if a.applier.Committed() < position || !a.serving() {
			return ErrStalled
		}
		left = a.timeout
	}
	waitCtx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	err := a.applier.Wait(waitCtx, position)
	if waitCtx.Err() != nil {
		return ctx.Err() // nil if only this wait has timed out, so the caller checks again
	}
	return err
}
