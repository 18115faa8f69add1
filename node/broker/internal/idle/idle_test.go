package idle_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/internal/idle"
	"baton/node/broker/internal/storage"
	"baton/node/broker/policy"
)

type noQueues struct{}

func (noQueues) Load(func(string) bool) {}
func (noQueues) HasGroup(string) bool   { return false }

// emptyQueue is an unused queue without stored levels.
type emptyQueue struct {
	timer   atomic.Pointer[idle.Timer]
	dropped chan time.Time
}

func (q *emptyQueue) ConfirmIdle(bool) ([]storage.Level, bool) {
	return nil, q.timer.Load().HasExpired()
}

func (q *emptyQueue) DropIfUnused() {
	q.timer.Load().Stop()
	q.dropped <- time.Now()
}

func TestUsePostponesRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tm := brokertest.NewLog().Term(t)
		r := idle.NewRemover(tm, nil, noQueues{})
		q := &emptyQueue{dropped: make(chan time.Time, 1)}
		tm.Go(r.Run)
		require.Nil(t, r.NewQueueTimer(q, "q", &policy.Policy{}))
		q.timer.Store(r.NewQueueTimer(q, "q", &policy.Policy{IdleTimeout: time.Minute}))
		time.AfterFunc(40*time.Second, q.timer.Load().Restart)
		require.Equal(t, 100*time.Second, (<-q.dropped).Sub(tm.Began()))
		require.False(t, q.timer.Load().HasExpired(), "the timer is stopped")
	})
}
