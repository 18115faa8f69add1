package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/store/record"
)

func storeLimit(bytes int64) func(*broker.Config) {
	return func(c *broker.Config) { c.StoreBytes = bytes }
}

func listSchedules(t *testing.T, b *broker.Broker) []adminapi.Schedule {
	t.Helper()
	page, err := b.Admin().Schedules(adminapi.ListSchedules{Limit: 1000})
	require.NoError(t, err)
	return page.Schedules
}

func purge(t *testing.T, b *broker.Broker, queue string) {
	t.Helper()
	progress, err := b.Admin().Remove(t.Context(), queue, nil, nil)
	require.NoError(t, err)
	require.Zero(t, progress.Kept)
}

// fillStore sends one message to the queue "filler", and waits until the broker has seen its size.
func (c *consumer) fillStore(t *testing.T, bytes int) {
	t.Helper()
	c.send(t, "filler", strings.Repeat("x", bytes))
	synctest.Sleep(time.Second)
}

// Every kind of recurrence stops at the store limit.
func TestRecurringMessageStopsAtTheStoreLimit(t *testing.T) {
	const limit, size = 20_000, 1000
	for name, plan := range map[string]deliverytime.Plan{
		"period":          {Period: 10, Repeat: deliverytime.Forever},
		"no period":       {Repeat: 5000},
		"cron":            {Cron: "* * * * *"},
		"cron and series": {Cron: "* * * * *", Delay: 1 << 30, Repeat: 1, Period: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t, storeLimit(limit))
				attach(t, b).scheduleMessage(t, "q", strings.Repeat("x", size), plan)
				synctest.Sleep(40 * time.Minute)
				stored := log.Depth("q") + log.Depth(destination.Schedule)
				require.InDelta(t, limit/size, stored, 3)
				require.Contains(t, listSchedules(t, b)[0].Waiting, "the store is full")
				require.Len(t, b.Admin().Workload().Waiting, 1)
			})
		})
	}
}

func TestSkippedOccurrencesDoNotUseUpTheRepeatCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, "{match: /queue/q, limits: {messages: 2}}"))
		c := attach(t, b)
		c.scheduleMessage(t, "q", "tick", deliverytime.Plan{Period: 1000, Repeat: 4})
		synctest.Sleep(62500 * time.Millisecond)
		require.Equal(t, 2, log.Depth("q"))
		waiting := listSchedules(t, b)[0]
		require.Contains(t, waiting.Waiting, `queue "q" is full`)
		require.InDelta(t, 60, waiting.Skipped, 1)

		c.subscribe(t, "q", broker.Individual, 10)
		require.Len(t, c.drain(t), 3, "the missed occurrences do not accumulate")
		resumed := listSchedules(t, b)[0]
		require.Empty(t, resumed.Waiting)
		require.Equal(t, waiting.Skipped, resumed.Skipped)
		synctest.Sleep(time.Minute)
		require.Len(t, c.drain(t), 2)
		require.Empty(t, listSchedules(t, b))
	})
}

// Delayed messages wait in order for a full queue, also across a failover, and delay no other schedule.
func TestDelayedMessagesWaitForAFullQueue(t *testing.T) {
	const messages = 700
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		rules := withRules(t, "{match: /queue/full, limits: {messages: 3}}")
		b := log.Broker(t, rules)
		p := attach(t, b)
		for i := range messages {
			p.scheduleMessage(t, "full", fmt.Sprint(i), deliverytime.Plan{Delay: int64(1000 + i/10)})
		}
		p.scheduleMessage(t, "other", "x", deliverytime.Plan{Delay: 2000})
		synctest.Sleep(2001 * time.Millisecond)
		require.Equal(t, map[string]uint64{"full": 3, "other": 1}, depths(b))
		b.Close()

		b = log.Broker(t, rules)
		synctest.Sleep(time.Minute)
		require.Equal(t, 3, log.Depth("full"))
		c := attach(t, b)
		c.subscribe(t, "full", broker.Individual, 1)
		require.Equal(t, sequence(messages), c.drain(t))
		synctest.Sleep(time.Second)
		require.Empty(t, b.Admin().Workload().Waiting)
	})
}

// A delayed message only changes its queue. If it waited, nothing could drain a store that it has filled.
func TestDelayedMessagesLeaveAFullStore(t *testing.T) {
	for _, to := range []string{"/queue/a", "/queue/a,/queue/b"} {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			c := attach(t, log.Broker(t, storeLimit(5000)))
			m := record.Message{Priority: 4, Body: make([]byte, 6000)}
			require.NoError(t, c.sess.Schedules.Send(destinations(t, to), m, deliverytime.Plan{Delay: 5000}, "", ""))
			require.NoError(t, c.sess.Flush())
			synctest.Sleep(6 * time.Second)
			require.Equal(t, 1, log.Depth("a"), to)
		})
	}
}

// rejectSharedCopy sends a message to the queues a and b, fills the store, and rejects the copy in a.
func rejectSharedCopy(t *testing.T) (*brokertest.Log, *broker.Broker, *consumer) {
	log := brokertest.NewLog()
	b := log.Broker(t, storeLimit(10_000), withRules(t, "{match: /queue/>, dead-letter: {queue: DLQ}}"))
	c := attach(t, b)
	require.NoError(t, c.sess.Send(destinations(t, "/queue/a,/queue/b"), sharedMessage(), "", ""))
	c.send(t, "a", "unshared")
	c.fillStore(t, 10_000)
	c.subscribe(t, "a", broker.Individual, 1)
	c.rejectNext(t)
	synctest.Sleep(time.Minute)
	require.Equal(t, 1, storedBodies(log))
	require.Equal(t, 1, row(b, "a").WaitingDeadLetters)
	return log, b, c
}

func TestSharedDeadLetterWaitsInAFullStore(t *testing.T) {
	t.Run("it blocks no other message", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			_, b, c := rejectSharedCopy(t)
			require.Equal(t, "unshared", string(c.rejectNext(t).Message.Body))
			require.Equal(t, map[string]uint64{"a": 1, "b": 1, "DLQ": 1, "filler": 1}, depths(b))
		})
	})
	t.Run("it can be purged", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			log, b, c := rejectSharedCopy(t)
			c.drain(t)
			purge(t, b, "a")
			purge(t, b, "filler")
			synctest.Sleep(time.Minute)
			require.Equal(t, map[string]uint64{"b": 1}, depths(b))
			require.Zero(t, row(b, "a").WaitingDeadLetters)
			require.Equal(t, 1, storedBodies(log))
		})
	})
	for name, queue := range map[string]string{"the store has space": "filler", "it is the last copy": "b"} {
		t.Run("it moves when "+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log, b, _ := rejectSharedCopy(t)
				purge(t, b, queue)
				synctest.Sleep(3 * time.Second)
				require.Equal(t, 1, log.Depth("DLQ"))
				require.Zero(t, row(b, "a").WaitingDeadLetters)
			})
		})
	}
}

func TestExpiredCopyWaitsInAFullStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, storeLimit(10_000), withRules(t, "{match: /queue/a, dead-letter: {queue: DLQ}}"))
		c := attach(t, b)
		m := sharedMessage()
		m.Deadline = time.Now().Add(time.Minute).UnixMilli()
		require.NoError(t, c.sess.Send(destinations(t, "/queue/a,/queue/b"), m, "", ""))
		c.fillStore(t, 10_000)
		c.subscribe(t, "b", broker.Individual, 1) // an unacknowledged message does not expire
		synctest.Sleep(2 * time.Minute)
		require.Equal(t, 1, storedBodies(log))
		require.Equal(t, 1, row(b, "a").WaitingDeadLetters)
		c.ackNext(t)
		synctest.Sleep(time.Second)
		require.Equal(t, map[string]uint64{"DLQ": 1, "filler": 1}, depths(b))
	})
}

func TestMoveInAFullStoreSkipsOnlySharedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, storeLimit(10_000))
		c := attach(t, b)
		require.NoError(t, c.sess.Send(destinations(t, "/queue/a,/queue/b"), sharedMessage(), "", ""))
		c.send(t, "a", "unshared")
		c.fillStore(t, 10_000)
		progress, err := b.Admin().Move(t.Context(), "a", "c", nil, nil)
		require.NoError(t, err)
		require.EqualValues(t, 1, progress.Kept)
		require.Equal(t, map[string]uint64{"a": 1, "b": 1, "c": 1, "filler": 1}, depths(b))
		c.subscribe(t, "a", broker.Individual, 1)
		require.Equal(t, []string{string(sharedBody)}, c.drain(t))
	})
}

// A store that recurring messages have filled can be drained by consumers alone.
func TestRecurringMessagesLeaveAFullStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, storeLimit(5000))
		c := attach(t, b)
		c.scheduleMessage(t, "q", strings.Repeat("x", 5000), deliverytime.Plan{Delay: 1000, Period: 1000, Repeat: 2})
		synctest.Sleep(time.Minute)
		require.Equal(t, 1, log.Depth("q"), "only one occurrence exceeds the limit")

		c.subscribe(t, "q", broker.Individual, 10)
		received := 0
		for range 10 {
			received += len(c.drain(t))
			synctest.Sleep(time.Second)
		}
		require.Equal(t, 3, received)
		require.Empty(t, listSchedules(t, b))
	})
}

func TestDelayedMessageWaitsAtTheQueueLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) { c.Queues = 1 })
		c := attach(t, b)
		c.send(t, "first", "x")
		c.scheduleMessage(t, "second", "y", deliverytime.Plan{Delay: 1000})
		synctest.Sleep(time.Minute)
		require.Contains(t, listSchedules(t, b)[0].Waiting, "queues")

		purge(t, b, "first")
		require.NoError(t, b.Admin().DeleteQueue(t.Context(), "first"))
		synctest.Sleep(time.Minute)
		require.Equal(t, map[string]uint64{"second": 1}, depths(b))
	})
}
