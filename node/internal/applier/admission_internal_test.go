package applier

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/record"
)

// slowLeader appends one position per batch, and applies only on request.
type slowLeader struct {
	*Admission
	ctx   context.Context
	store *fakeStore

	mu       sync.Mutex
	admitted []record.Work
	errs     []error
}

const testTimeout = 5 * time.Second

func newSlowLeader(t *testing.T) *slowLeader {
	l := &slowLeader{ctx: t.Context(), store: &fakeStore{}}
	a := New(l.store, nil)
	l.Admission = a.NewAdmission(testTimeout, func() bool { return true })
	go func() { _ = a.Run(l.ctx) }() // the fake store does not fail
	return l
}

// propose starts n proposals, and returns when each is admitted or waits.
func (l *slowLeader) propose(n int, work record.Work) {
	for range n {
		go func() {
			err := l.Admit(l.ctx, work, func() record.Position {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.admitted = append(l.admitted, work)
				return record.Position(len(l.admitted))
			})
			l.mu.Lock()
			if err != nil {
				l.errs = append(l.errs, err)
			}
			l.mu.Unlock()
		}()
		synctest.Wait()
	}
}

func (l *slowLeader) apply(to record.Position) {
	l.store.grow(to)
	l.applier.Commit(to)
	batontest.AdvanceClock(2 * followerDelay)
	synctest.Wait()
}

func TestAdmissionBoundsBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLeader(t)
		l.propose(100, laneWork/32)
		require.Len(t, l.admitted, 32)
		l.apply(10)
		require.Len(t, l.admitted, 42)
	})
}

func TestSmallBatchOvertakesWaitingFanOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLeader(t)
		l.propose(500, laneWork/32)
		l.apply(5)
		l.propose(1, 1)
		l.apply(7)
		require.Contains(t, l.admitted, record.Work(1))
	})
}

func TestSmallBatchesCannotStarveOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLeader(t)
		l.propose(int(laneWork/512)+2, 512)
		l.propose(1, largeWork)
		for i := range record.Position(50) {
			l.propose(1, 512)
			l.apply(i + 1)
		}
		require.Contains(t, l.admitted, largeWork)
	})
}

func TestLargeBatchesRunAloneAndDelayNoSmallBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLeader(t)
		l.propose(3, 5*laneWork)
		l.propose(2, 1)
		require.Equal(t, []record.Work{5 * laneWork, 1, 1}, l.admitted)
		l.apply(1)
		require.Len(t, l.admitted, 4)
	})
}

func TestAdmissionFailsOnlyIfBacklogCannotShrink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLeader(t)
		l.propose(4, laneWork)
		l.applier.Commit(1) // the store is slow
		synctest.Sleep(3 * testTimeout)
		require.Empty(t, l.errs)

		l.apply(1) // the second batch is never committed
		synctest.Sleep(testTimeout)
		require.Len(t, l.admitted, 2)
		require.Equal(t, []error{ErrStalled, ErrStalled}, l.errs)

		l.apply(2)
		l.propose(1, laneWork)
		require.Len(t, l.admitted, 3)
	})
}

func TestBackloggedCountsCommittedWork(t *testing.T) {
	m := &fakeStore{}
	a := New(m, nil)
	a.Received(1, 10*followerWork)
	a.Commit(1)
	require.False(t, a.Backlogged(), "one large transaction")
	a.Received(2, followerWork)
	require.False(t, a.Backlogged(), "the follower must read on to learn of the commit")
	a.Commit(2)
	require.True(t, a.Backlogged())
	a.mu.halt = &store.HaltError{}
	require.False(t, a.Backlogged(), "the follower must receive the skip record")
	a.mu.halt, m.applied = nil, 1
	require.False(t, a.Backlogged())
}
