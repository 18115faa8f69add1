package broker_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/scheduler"
	"baton/store/index"
	"baton/store/record"
)

// stubCore reports the times of sends and expiries.
type stubCore struct{ sent, expired chan time.Time }

func (stubCore) IsMissingTemporary(destination.Destination) bool          { return false }
func (stubCore) CheckSend(destination.Destination, *record.Message) error { return nil }
func (stubCore) NewWaiter(chan struct{}) scheduler.Waiter                 { return nil }
func (c stubCore) NewBatch() scheduler.Batch {
	return stubBatch{c, &proposal.Proposal{}}
}

func (c stubCore) Expire(list []index.Due, now time.Time) bool {
	for range list {
		c.expired <- now
	}
	return true
}

type stubBatch struct {
	stubCore
	p *proposal.Proposal
}

func (b stubBatch) Proposal() *proposal.Proposal { return b.p }
func (b stubBatch) Publish()                     {}

func (b stubBatch) Store(string, *record.Message, bool, scheduler.Waiter) error {
	panic("the message is deliverable")
}

func (b stubBatch) Send([]destination.Destination, *record.Message, bool, scheduler.Waiter) error {
	b.sent <- time.Now()
	return nil
}

func TestMessagesAreHandledAtTheirDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		c := stubCore{make(chan time.Time, 9), make(chan time.Time, 9)}
		start := time.Now()
		sc := scheduler.New(log.Term(t), c, nil, c, scheduler.Config{})
		for id, delay := range map[string]int64{"kept": 5000, "removed": 3000} {
			m := record.Message{ID: id}
			require.NoError(t, sc.Prepare([]destination.Destination{destination.QueueNamed("q")}, &m, deliverytime.Plan{Delay: delay}))
			log.Enqueue(destination.Schedule, m)
		}
		log.Enqueue("q", record.Message{ID: "expiring", Deadline: start.Add(time.Second).UnixMilli()})
		sc.Start()
		removed, err := sc.Remove(t.Context(), scheduler.Filter{ID: "removed"})
		require.NoError(t, err)
		require.Equal(t, 1, removed)
		require.WithinDuration(t, start.Add(time.Second), <-c.expired, time.Millisecond)
		require.WithinDuration(t, start.Add(5*time.Second), <-c.sent, time.Millisecond)
		synctest.Wait()
		require.Zero(t, log.Depth(destination.Schedule))
	})
}

// queues has no missing destinations. Its other methods panic.
type queues struct{ scheduler.Queues }

func (queues) IsMissingTemporary(destination.Destination) bool { return false }

// A step of the wall clock does not affect the timer of a sleeping scan.
func TestDeadlinesAfterForwardClockStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var offset atomic.Int64
		now := func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
		log := brokertest.NewLog()
		c := stubCore{make(chan time.Time, 9), make(chan time.Time, 9)}
		sc := scheduler.New(log.TermWithClock(t, now), c, queues{}, c, scheduler.Config{})
		log.Enqueue("q", record.Message{ID: "expiring", Deadline: now().Add(time.Hour).UnixMilli()})
		sc.Start()
		synctest.Sleep(10 * time.Minute) // the idle scans reach their longest sleep

		offset.Store(int64(time.Hour))
		stepped := time.Now()
		m := record.Message{ID: "delayed"}
		require.NoError(t, sc.Prepare([]destination.Destination{destination.QueueNamed("q")}, &m, deliverytime.Plan{Delay: 1000}))
		log.Enqueue(destination.Schedule, m)
		sc.NoteScheduled(m.Deadline)

		expired := <-c.expired
		sent := <-c.sent
		assert.WithinDuration(t, stepped.Add(time.Hour), expired, time.Second, "the step made the message expire")
		assert.WithinDuration(t, stepped.Add(time.Second), sent, time.Millisecond, "the message was sent after the step")
	})
}
