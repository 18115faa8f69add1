package queue_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/budget"
	"baton/node/broker/internal/queue"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A resumable is the in-memory queue of a failover client.
type resumable struct {
	*harness
	memory *queue.Memory
}

// newResumable returns the backlog of a subscriber, or a temporary queue. A backlog has room for 25 limited messages.
func newResumable(t *testing.T, temporary bool) resumable {
	memory := &queue.Memory{
		Budget:              budget.New("test", 1000),
		Elastic:             budget.New("test", 1000),
		Temporary:           temporary,
		ReleaseDelivered:    !temporary,
		MayReleaseDelivered: !temporary,
	}
	w := newHarness(t, func(c *queue.Config) { c.Memory = memory })
	memory.Epoch = w.now
	w.q.MakeResumable()
	return resumable{w, memory}
}

// put adds n messages of size 10.
func (r resumable) put(n int, action policy.Action, m record.Message) {
	for range n {
		p := &queue.Payload{Content: &m, Size: 10, Published: r.now.Sub(r.memory.Epoch).Milliseconds()}
		r.q.Put(p, queue.Limit{Action: action, Messages: queue.Unlimited})
	}
}

// deliver adds n messages, and returns a new consumer that has taken as many as its prefetch allows.
func (r resumable) deliver(n, prefetch int) *client {
	r.put(n, policy.DisconnectSlowest, record.Message{})
	c := r.consumer(prefetch)
	r.run(nil)
	return c
}

// ackUpTo acknowledges one range for each tag.
func (r resumable) ackUpTo(c *client, tags ...uint64) {
	for _, tag := range tags {
		r.q.Done(r.mustSettle(c, queue.Ref{UpTo: true, Tag: tag}, queue.Settlement{}))
	}
}

// age makes all messages and deliveries overdue.
func (r resumable) age() {
	for range 2 {
		r.q.CheckBehind(r.now)
		r.now = r.now.Add(queue.OverdueAfter)
	}
	r.q.CheckBehind(r.now)
}

// disconnect removes a consumer, and returns the result of Suspend.
func (r resumable) disconnect(c *client) (stuck bool) {
	r.q.Remove(c.Consumer, queue.Left, math.MaxUint64, r.now)
	return r.q.Suspend()
}

// The queue of a client that is stuck too often is dropped.
func TestClientIsStuckOnlyIfItSettlesNoDelivery(t *testing.T) {
	for name, test := range map[string]struct {
		messages int
		how      *queue.Settlement
		stuck    bool
	}{
		"no delivery":   {0, nil, false},
		"no settlement": {2, nil, true},
		"ack":           {2, &queue.Settlement{}, false},
		"nack":          {2, &queue.Settlement{Requeue: true}, false},
		"release":       {2, &queue.Settlement{Requeue: true, Release: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newResumable(t, true)
			c := r.deliver(test.messages, 9)
			if test.how != nil {
				r.mustSettle(c, tag(1), *test.how)
			}
			require.Equal(t, test.stuck, r.disconnect(c))
		})
	}
	t.Run("release after an ack", func(t *testing.T) {
		r := newResumable(t, true)
		c := r.deliver(3, 9)
		r.ackUpTo(c, 1)
		r.mustSettle(c, tag(2), queue.Settlement{Requeue: true, Release: true})
		require.False(t, r.disconnect(c))
	})
	t.Run("later consumer without deliveries", func(t *testing.T) {
		r := newResumable(t, true)
		r.disconnect(r.deliver(1, 9))
		require.True(t, r.disconnect(r.consumer(9)))
	})
	t.Run("ack of an empty range", func(t *testing.T) {
		r := newResumable(t, true)
		c := r.deliver(1, 9)
		r.ackUpTo(c, 0)
		require.True(t, r.disconnect(c))
	})
}

func TestResumeTrimsOnlyABacklogThatMayDropMessages(t *testing.T) {
	for action, limited := range map[policy.Action]int{policy.DropOldest: 25, policy.Disconnect: 0, policy.Block: 0} {
		r := newResumable(t, false)
		r.q.Suspend()
		r.put(40, action, record.Message{})
		require.Equal(t, 40, r.q.InMemoryCount())
		require.True(t, r.q.Resume(r.now))
		require.EqualValues(t, 10*limited, r.memory.Budget.Used(), action)
		require.Equal(t, action == policy.DropOldest, r.q.InMemoryCount() == limited, action)
		require.Equal(t, action != policy.DropOldest, r.q.InMemoryCount() == 40, action)
	}
}

func TestResumeReportsFreedDeliveriesThatWereNotProcessed(t *testing.T) {
	for name, test := range map[string]struct {
		acks                     []uint64 // of 9 deliveries
		overdue, freed, complete bool
	}{
		"acks each, copies kept":     {acks: []uint64{1, 2, 3}, complete: true},
		"acks each, copies freed":    {acks: []uint64{1, 2, 3}, freed: true},
		"acks batches, keeps up":     {acks: []uint64{2}, freed: true, complete: true},
		"acks batches, behind":       {acks: []uint64{2}, overdue: true, freed: true},
		"acks batches, behind, kept": {acks: []uint64{2}, overdue: true, complete: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newResumable(t, false)
			c := r.deliver(9, 9)
			if test.overdue {
				r.age()
			}
			r.ackUpTo(c, test.acks...)
			if test.freed {
				r.q.ReleaseKept()
			}
			r.disconnect(c)
			mayMiss := test.overdue || len(test.acks) == 3
			require.Equal(t, mayMiss, r.q.CheckBehind(r.now), "a new leader would have to report a loss")
			require.Equal(t, test.complete, r.q.Resume(r.now))
		})
	}
}

func TestSubscriberIsNotBehindAfterItHasCaughtUp(t *testing.T) {
	for name, acks := range map[string][]uint64{"processes its last delivery": {1, 2, 3}, "acks batches": {2}} {
		r := newResumable(t, false)
		c := r.deliver(4, 9)
		r.ackUpTo(c, acks...)
		r.disconnect(c)
		r.age()
		require.False(t, r.q.CheckBehind(r.now), name)
	}

	r := newResumable(t, false)
	c := r.deliver(9, 9)
	r.ackUpTo(c, 1, 2, 3)
	r.disconnect(c)
	r.q.Resume(r.now)
	require.True(t, r.q.CheckBehind(r.now))
	r.deliver(0, 9)
	require.False(t, r.q.CheckBehind(r.now))
}

func TestOnlyAWaitingMessageIsOverdue(t *testing.T) {
	for _, temporary := range []bool{false, true} {
		for life, overdue := range map[time.Duration]bool{time.Millisecond: false, time.Hour: true} {
			r := newResumable(t, temporary)
			r.put(1, policy.DisconnectSlowest, record.Message{Deadline: r.now.Add(life).UnixMilli()})
			require.False(t, r.q.CheckBehind(r.now))
			r.age()
			require.Equal(t, overdue, r.q.CheckBehind(r.now))
		}

		r := newResumable(t, temporary)
		r.disconnect(r.deliver(1, 1))
		r.age()
		require.Equal(t, temporary, r.q.CheckBehind(r.now), "a subscriber has probably processed its delivery")
	}
}

// A consumer that leaves without deliveries must not erase what an earlier one has left.
func TestSecondDepartureKeepsALoss(t *testing.T) {
	r := newResumable(t, false)
	c := r.deliver(9, 9)
	r.ackUpTo(c, 1, 2, 3)
	r.q.ReleaseKept()
	r.disconnect(c)
	r.disconnect(r.consumer(9))
	require.False(t, r.q.Resume(r.now))
}
