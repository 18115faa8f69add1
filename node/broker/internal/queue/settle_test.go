package queue_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/failure"
	"baton/node/broker/internal/queue"
	"baton/node/broker/policy"
	"baton/store/record"
)

// mustSettle settles deliveries without a commit.
func (w *harness) mustSettle(c *client, ref queue.Ref, how queue.Settlement) []*queue.Message {
	list, err := w.q.Settle(c.Consumer, ref, how, w.now)
	require.NoError(w.t, err)
	return list
}

func sequences(list []*queue.Message) (out []record.Sequence) {
	for _, m := range list {
		out = append(out, m.Sequence)
	}
	return out
}

func TestAckCoversOnlyItsOwnDeliveries(t *testing.T) {
	type seqs = []record.Sequence
	for name, test := range map[string]struct {
		cumulative bool
		ref        queue.Ref
		how        queue.Settlement
		want       seqs // nil for queue.ErrUnknown
	}{
		"individual":                  {false, tag(4), queue.Settlement{}, seqs{4}},
		"cumulative":                  {true, tag(4), queue.Settlement{}, seqs{1, 3, 4}},
		"cumulative, keeping held":    {true, tag(4), queue.Settlement{KeepHeld: true}, seqs{3, 4}},
		"cumulative in a transaction": {true, tag(4), queue.Settlement{Tx: 2}, seqs{3, 4}},
		"range":                       {false, queue.Ref{UpTo: true, From: 3, Tag: 4}, queue.Settlement{}, seqs{3, 4}},
		"range up to a settled tag":   {false, queue.Ref{UpTo: true, Tag: 2}, queue.Settlement{}, seqs{1}},
		"matching ID":                 {false, queue.Ref{Tag: 3, ID: "4-3"}, queue.Settlement{}, seqs{3}},
		"other ID":                    {false, queue.Ref{Tag: 3, ID: "4-4"}, queue.Settlement{}, nil},
		"range with another ID":       {false, queue.Ref{UpTo: true, Tag: 3, ID: "4-4"}, queue.Settlement{}, nil},
		"settled tag":                 {true, tag(2), queue.Settlement{}, nil},
		"future tag":                  {true, tag(6), queue.Settlement{}, nil},
		"held by another transaction": {false, tag(1), queue.Settlement{Tx: 2}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			w := newHarness(t)
			c := w.consumer(5, func(o *queue.Options) { o.Cumulative = test.cumulative })
			w.fill(4, 5)
			w.run(nil)
			w.mustSettle(c, tag(1), queue.Settlement{Tx: 1})
			w.commit(w.mustSettle(c, queue.Ref{UpTo: true, From: 2, Tag: 2}, queue.Settlement{}))
			list, err := w.q.Settle(c.Consumer, test.ref, test.how, w.now)
			require.Equal(t, test.want, sequences(list))
			require.Equal(t, test.want == nil, err != nil, err)
		})
	}
}

// A transaction must not acknowledge a message that has returned to the queue since its ack.
func TestTransactionLosesARequeuedMessage(t *testing.T) {
	for name, end := range map[string]func(*queue.Queue, uint64, []*queue.Message) ([]*queue.Message, int){
		"commit":  (*queue.Queue).AckHeld,
		"prepare": (*queue.Queue).Prepare,
	} {
		t.Run(name, func(t *testing.T) {
			w := newHarness(t)
			c := w.consumer(5)
			w.fill(4, 5)
			w.run(nil)
			held := w.mustSettle(c, queue.Ref{UpTo: true, Tag: 5}, queue.Settlement{Tx: 1})
			w.q.AckRefused(w.mustSettle(c, tag(1), queue.Settlement{}), w.now)
			w.run(nil)
			w.mustSettle(c, tag(6), queue.Settlement{Tx: 2})                   // another transaction holds message 1
			w.q.AckRefused(w.mustSettle(c, tag(2), queue.Settlement{}), w.now) // message 2 waits
			w.commit(w.mustSettle(c, tag(3), queue.Settlement{}))
			w.mustSettle(c, tag(4), queue.Settlement{})
			kept, lost := end(w.q, 1, held)
			require.Equal(t, []record.Sequence{5}, sequences(kept))
			require.Equal(t, 2, lost)
		})
	}
}

func TestWithdrawLeavesMessagesInUse(t *testing.T) {
	w := newHarness(t)
	c := w.consumer(6)
	w.fill(4, 7)
	w.run(nil)
	w.mustSettle(c, tag(2), queue.Settlement{Tx: 1})
	w.mustSettle(c, tag(3), queue.Settlement{Tx: 1, Requeue: true})
	w.q.Prepare(2, w.mustSettle(c, tag(4), queue.Settlement{Tx: 2}))
	w.mustSettle(c, tag(5), queue.Settlement{})
	w.commit(w.mustSettle(c, tag(6), queue.Settlement{}))
	for i, wantInUse := range []bool{true, true, true, true, false, false} {
		m, inUse := w.q.Withdraw(4, queue.Entry{Sequence: record.Sequence(i + 1)})
		require.Nil(t, m, i+1)
		require.Equal(t, wantInUse, inUse, i+1)
	}
	m, _ := w.q.Withdraw(4, w.entry(key{4, 7}))
	require.NotNil(t, m)
	again, _ := w.q.Withdraw(4, w.entry(key{4, 7}))
	require.Nil(t, again, "two moves would duplicate the message")
	w.commit([]*queue.Message{m})
	w.q.Return(m)
	require.Empty(t, w.run(nil))
}

func TestWithdrawnMessageIsNotDelivered(t *testing.T) {
	w := newHarness(t)
	c := w.consumer(1)
	k := w.enqueue(4, record.Message{})
	w.run(nil)
	require.NoError(t, w.refuse(c, 1))
	m, _ := w.q.Withdraw(4, w.entry(k))
	require.NotNil(t, m)
	w.now = w.now.Add(time.Minute)
	w.q.Tick(w.now)
	require.Empty(t, w.run(nil))
	w.q.Return(m)
	require.Equal(t, []string{"4-1"}, ids(w.run(nil)))
}

func TestMessageExpiresOnlyFromItsDeadline(t *testing.T) {
	w := newHarness(t)
	deadline := w.now.UnixMilli() + 100
	k := w.enqueue(4, record.Message{Deadline: deadline})
	_, expired := w.q.Expire(4, w.entry(k), deadline-1)
	require.False(t, expired)
	c := w.consumer(1)
	require.Len(t, w.run(nil), 1, "the message has returned")
	_, expired = w.q.Expire(4, w.entry(k), deadline)
	require.False(t, expired, "a consumer holds the message")
	w.leave(c)
	require.Equal(t, deadline, w.q.TakeDeadline(), "the expiry scan must see the message again")
	dead, expired := w.q.Expire(4, w.entry(k), deadline)
	require.True(t, expired)

	w.q.Park(dead)
	_, expired = w.q.Expire(4, w.entry(k), deadline)
	require.False(t, expired, "the message would get two dead letters")
	withdrawn, _ := w.q.Withdraw(4, w.entry(k))
	require.False(t, w.q.Unpark(dead), "a purge or a move has the message")
	w.q.Return(withdrawn)
	require.True(t, w.q.Unpark(dead))
	w.commit([]*queue.Message{dead.Message})
	w.q.Park(dead)
	require.Empty(t, w.q.Parked())
}

func TestWhichReturnsAreDeadLettered(t *testing.T) {
	nack, poison := queue.Settlement{Requeue: true}, queue.Settlement{Requeue: true, Reject: "bad"}
	expired, release := queue.Settlement{Requeue: true, Reject: queue.Expired}, queue.Settlement{Requeue: true, Release: true}
	for name, test := range map[string]struct {
		redelivery  policy.Redelivery
		deadLetters bool // the queue is a dead-letter queue
		deadline    int64
		how         queue.Settlement
		want        failure.Kind // "" if the message stays
	}{
		"nack within the limit":         {policy.Redelivery{Max: 1}, false, 0, nack, ""},
		"nack at the limit":             {policy.Redelivery{}, false, 0, nack, failure.RedeliveryLimit},
		"nack in a dead-letter queue":   {policy.Redelivery{}, true, 0, nack, ""},
		"release at the limit":          {policy.Redelivery{Nack: policy.NackDeadLetter}, false, 0, release, ""},
		"nack that dead-letters":        {policy.Redelivery{Max: 9, Nack: policy.NackDeadLetter}, false, 0, nack, failure.Nack},
		"poison":                        {policy.Redelivery{Max: 9}, false, 0, poison, failure.Poison},
		"poison and nack policy":        {policy.Redelivery{Max: 9, Nack: policy.NackDeadLetter}, false, 0, poison, failure.Poison},
		"poison in a dead-letter queue": {policy.Redelivery{Max: 9}, true, 0, poison, ""},
		"redelivered poison":            {policy.Redelivery{Max: 1, RedeliverPoison: true}, false, 0, poison, ""},
		"poison at the limit":           {policy.Redelivery{RedeliverPoison: true}, false, 0, poison, failure.Poison},
		"expired at the client":         {policy.Redelivery{Max: 9, RedeliverPoison: true}, false, 1 << 50, expired, failure.Expired},
		"expired without a deadline":    {policy.Redelivery{Max: 9}, true, 0, expired, ""},
		"nack before the deadline":      {policy.Redelivery{Max: 9}, false, 1 << 50, nack, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newHarness(t, func(c *queue.Config) {
				c.Policy.Redelivery = test.redelivery
				c.DeadLetters = test.deadLetters
			})
			c := w.consumer(1)
			w.enqueue(4, record.Message{Deadline: test.deadline})
			w.run(nil)
			w.mustSettle(c, tag(1), test.how)
			var kind failure.Kind
			for _, dead := range w.q.TakeDead(1) {
				kind = dead.Kind
			}
			require.Equal(t, test.want, kind)
			require.Equal(t, test.want == "", len(w.run(nil)) == 1, "a message that stays is redelivered")
		})
	}
}

func TestOnlyAReceivedMessageCountsAFailedDelivery(t *testing.T) {
	for why, want := range map[queue.Reason][]record.Sequence{queue.Left: nil, queue.Lost: {1}, queue.Seen: {1, 2}} {
		w := newHarness(t, func(c *queue.Config) { c.Policy.Redelivery.Max = 0 })
		c := w.consumer(3)
		w.fill(4, 3)
		w.run(nil)
		w.q.Remove(c.Consumer, why, 2, w.now)
		var dead []record.Sequence
		for _, x := range w.q.TakeDead(3) {
			dead = append(dead, x.Sequence)
		}
		require.Equal(t, want, dead, why)
	}
}

func TestLateRefusalDoesNotRequeueARemovedMessage(t *testing.T) {
	w := newHarness(t)
	c := w.consumer(1)
	w.fill(4, 1)
	w.run(nil)
	acked := w.mustSettle(c, tag(1), queue.Settlement{})
	w.commit(acked)
	require.Empty(t, w.q.Acking(acked))
}

func TestDelayedMessageReturnsOrExpiresAtItsTime(t *testing.T) {
	w := newHarness(t)
	c := w.consumer(2)
	w.enqueue(4, record.Message{Deadline: w.now.UnixMilli() + 9000})
	w.enqueue(4, record.Message{Deadline: w.now.UnixMilli() + 10})
	w.run(nil)
	w.mustSettle(c, queue.Ref{UpTo: true, Tag: 2}, queue.Settlement{Requeue: true})
	require.Equal(t, w.now.UnixMilli()+10, w.q.TakeDeadline())
	w.q.Tick(w.now)
	require.Empty(t, w.run(nil))
	w.q.Tick(w.now.Add(time.Second))
	require.Len(t, w.q.TakeDead(2), 1)
	require.Equal(t, []string{"4-1"}, ids(w.run(nil)))
}

// The preview of a deletion searches for the messages that a purge would keep only if AnyInUse is true.
func TestAnyInUseCoversEachPriority(t *testing.T) {
	for _, priority := range []uint8{9, 0} {
		w := newHarness(t)
		withdrawn := w.enqueue(4, record.Message{})
		w.q.Withdraw(4, w.entry(withdrawn))
		w.enqueue(priority, record.Message{})
		require.False(t, w.q.AnyInUse())
		c := w.consumer(1)
		require.Len(t, w.run(nil), 1)
		require.True(t, w.q.AnyInUse())
		w.commit(w.mustSettle(c, tag(1), queue.Settlement{}))
		require.False(t, w.q.AnyInUse())
	}
}
