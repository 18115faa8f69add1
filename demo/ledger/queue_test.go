package ledger_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/ledger"
)

// checkedQueue is a ledger with one ordered producer for the queue orders.
type checkedQueue struct {
	ledger.Ledger
	now time.Time
}

func newCheckedQueue() *checkedQueue {
	q := &checkedQueue{now: time.Unix(1700000000, 0)}
	q.AddProducer("orders", true)
	return q
}

// send records n confirmed messages, and returns their keys.
func (q *checkedQueue) send(n int) (keys []ledger.Key) {
	for range n {
		k := q.Sent(0)
		q.Confirmed(k)
		keys = append(keys, k)
	}
	return keys
}

func (q *checkedQueue) receive(keys []ledger.Key) { q.receiveFrom("orders", keys) }

func (q *checkedQueue) receiveFrom(queueName string, keys []ledger.Key) {
	for _, k := range keys {
		q.Received(k, ledger.Delivery{Queue: queueName})
		q.Acked(k)
	}
}

// resolveEmpty reports that the queue is empty.
func (q *checkedQueue) resolveEmpty() {
	q.Mark(q.now)
	q.Resolve(nil)
}

func TestLostAndRemovedMessages(t *testing.T) {
	type counts struct {
		lost, removed, waiting uint64
		unknown                bool
	}
	for _, c := range []struct {
		name string
		run  func(q *checkedQueue)
		want counts
	}{
		{"an empty queue has lost the missing messages", func(q *checkedQueue) {
			q.receive(q.send(20_000)[15_000:])
			q.resolveEmpty()
		}, counts{lost: 15_000}},
		{"a paused queue keeps its messages", func(q *checkedQueue) {
			q.send(10)
			q.Mark(q.now)
			q.Resolve(map[string]time.Time{"orders": q.now.Add(-time.Second)})
		}, counts{waiting: 10}},
		{"a queue with only newer messages has lost the marked ones", func(q *checkedQueue) {
			q.send(10)
			q.Mark(q.now)
			q.send(3)
			q.Resolve(map[string]time.Time{"orders": q.now.Add(time.Second)})
		}, counts{lost: 10, waiting: 3}},
		{"a late delivery corrects a loss", func(q *checkedQueue) {
			keys := q.send(10)
			q.resolveEmpty()
			q.receive(keys)
		}, counts{}},
		{"a purge counts before the queue is empty", func(q *checkedQueue) {
			q.send(10)
			q.Removed("orders", 7)
		}, counts{removed: 7, waiting: 3}},
		{"a purge of another queue excuses nothing", func(q *checkedQueue) {
			q.send(10)
			q.Removed("tasks", 10)
			q.resolveEmpty()
		}, counts{lost: 10}},
		{"a loss precedes a purge", func(q *checkedQueue) {
			q.send(10)
			q.SuspectLoss()
			q.Removed("orders", 7)
			q.resolveEmpty()
		}, counts{lost: 3, removed: 7}},
		{"a purge excuses no later message", func(q *checkedQueue) {
			q.send(10)
			q.Removed("orders", 100)
			q.send(5)
			q.resolveEmpty()
		}, counts{lost: 5, removed: 10}},
		{"a purge excuses no counted loss", func(q *checkedQueue) {
			q.send(5)
			q.resolveEmpty()
			q.Removed("orders", 100)
			q.resolveEmpty()
		}, counts{lost: 5}},
		{"a purged message is confirmed late", func(q *checkedQueue) {
			k := q.Sent(0)
			q.Removed("orders", 1)
			q.resolveEmpty()
			q.Confirmed(k)
			q.resolveEmpty()
		}, counts{removed: 1}},
		{"moved messages return after later ones", func(q *checkedQueue) {
			moved := q.send(10)
			q.Moved("orders", "parked", 10)
			q.receive(q.send(5))
			q.resolveEmpty()
			q.Moved("parked", "orders", 10)
			q.receive(moved)
		}, counts{}},
		{"moved messages return before the move is reported", func(q *checkedQueue) {
			moved := q.send(10)
			q.receive(q.send(5))
			q.receive(moved)
			q.Moved("orders", "parked", 10)
			q.Moved("parked", "orders", 10)
			q.resolveEmpty()
		}, counts{}},
		{"a loss is unknown after a move away and back", func(q *checkedQueue) {
			keys := q.send(10)
			q.Moved("orders", "parked", 7)
			q.Moved("parked", "orders", 7)
			q.receive(keys[3:])
			q.resolveEmpty()
		}, counts{removed: 3, unknown: true}},
		{"a move away and back loses nothing", func(q *checkedQueue) {
			keys := q.send(10)
			q.Moved("orders", "parked", 10)
			q.Moved("parked", "orders", 10)
			q.receive(keys)
			q.resolveEmpty()
		}, counts{}},
		{"other messages return from the target of a move", func(q *checkedQueue) {
			q.send(5)
			q.Moved("orders", "parked", 5)
			q.Moved("parked", "orders", 5)
			q.resolveEmpty()
		}, counts{removed: 5, unknown: true}},
		{"a move into a purged queue keeps the count", func(q *checkedQueue) {
			q.send(5)
			q.Removed("orders", 5)
			q.Moved("parked", "orders", 5)
			q.resolveEmpty()
		}, counts{removed: 5}},
		{"moved messages that were delivered excuse no loss", func(q *checkedQueue) {
			keys := q.send(32)
			q.receiveFrom("payments", keys[:4]) // before the move is reported
			q.Moved("orders", "payments", 12)
			q.receiveFrom("payments", keys[4:12])
			q.resolveEmpty()
		}, counts{lost: 20}},
		{"forwarded messages do not reduce a purge", func(q *checkedQueue) {
			keys := q.send(10)
			q.receiveFrom("payments", keys[:4])
			q.Removed("orders", 6)
			q.resolveEmpty()
		}, counts{removed: 6}},
		{"a purge is reported after the queue is empty", func(q *checkedQueue) {
			q.send(10)
			q.StartRemoval("orders")
			q.resolveEmpty()
			q.Removed("orders", 7)
			q.EndRemoval("orders")
			q.resolveEmpty()
		}, counts{lost: 3, removed: 7}},
		{"one of two purges is still in progress", func(q *checkedQueue) {
			q.send(10)
			q.StartRemoval("orders")
			q.StartRemoval("orders")
			q.EndRemoval("orders")
			q.resolveEmpty()
		}, counts{waiting: 10}},
		{"an in-doubt purge removes messages", func(q *checkedQueue) {
			q.send(10)
			q.RemovedUnknown("orders", "")
			q.resolveEmpty()
		}, counts{removed: 10, unknown: true}},
		{"an in-doubt purge removes nothing", func(q *checkedQueue) {
			keys := q.send(10)
			q.RemovedUnknown("orders", "")
			q.receive(keys)
			q.resolveEmpty()
		}, counts{}},
		{"an in-doubt purge excuses no later message", func(q *checkedQueue) {
			q.send(10)
			q.RemovedUnknown("orders", "")
			q.send(5)
			q.resolveEmpty()
		}, counts{lost: 5, removed: 10, unknown: true}},
		{"a purge is counted after the messages of an in-doubt move arrive", func(q *checkedQueue) {
			moved := q.send(10)
			q.RemovedUnknown("orders", "parked")
			q.resolveEmpty()
			q.receive(moved)
			q.send(5)
			q.Removed("orders", 5)
			q.resolveEmpty()
		}, counts{removed: 5}},
		{"a loss is unknown after a suspect failover", func(q *checkedQueue) {
			q.send(10)
			q.SuspectLoss()
		}, counts{waiting: 10, unknown: true}},
		{"all messages arrive after a suspect failover", func(q *checkedQueue) {
			keys := q.send(10)
			q.SuspectLoss()
			q.receive(keys)
		}, counts{}},
		{"a failover undoes a purge", func(q *checkedQueue) {
			keys := q.send(10)
			q.Removed("orders", 8)
			q.SuspectLoss()
			q.receive(keys[:6])
			q.resolveEmpty()
		}, counts{removed: 4, unknown: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			q := newCheckedQueue()
			c.run(q)
			s := q.Summary()
			require.Equal(t, c.want, counts{s.Lost, s.Removed, s.Waiting(), s.LossUnknown})
			require.Zero(t, s.OutOfOrder)
		})
	}
}

func TestLossInOneQueueLeavesTheTotalUnknown(t *testing.T) {
	var l ledger.Ledger
	for _, name := range []string{"orders", "payments"} {
		l.Confirmed(l.Sent(l.AddProducer(name, false)))
	}
	l.SuspectLoss()
	now := time.Unix(100, 0)
	l.Mark(now)
	l.Resolve(map[string]time.Time{"payments": now.Add(-time.Second)})
	require.Equal(t, uint64(1), l.Summary().Lost)
	require.True(t, l.Summary().LossUnknown, "payments may have lost its message too")
}
