package broker_test

import (
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/scheduler"
	"baton/store/index"
	"baton/store/record"
)

// slowReads delays each read from the log by one millisecond.
type slowReads struct{ broker.Messages }

func (s slowReads) Enqueued(at record.Position) (record.Enqueue, error) {
	batontest.AdvanceClock(time.Millisecond)
	return s.Messages.Enqueued(at)
}

func (s slowReads) ReadAhead(at []record.Position) []record.Enqueue {
	list := s.Messages.ReadAhead(at)
	batontest.AdvanceClock(time.Duration(len(list)) * time.Millisecond)
	return list
}

func TestMassExpiryDoesNotDelayScheduledMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		c := attach(t, log.Broker(t, func(c *broker.Config) { c.Messages = slowReads{log} }))
		for range 600 {
			c.publishFor(t, "expiring", "", time.Second, false)
		}
		c.scheduleMessage(t, "q", "on time", deliverytime.Plan{Delay: 1010})
		synctest.Sleep(1020 * time.Millisecond)
		require.Equal(t, 1, log.Depth("q"))
		require.Positive(t, log.Depth("expiring"))
		synctest.Sleep(time.Second)
		require.Equal(t, 600, log.Depth("DLQ"))
	})
}

// staleDeadlines counts the index scans. It also returns the message stale with each page of due messages.
type staleDeadlines struct {
	broker.Index
	stale index.Due
	scans atomic.Int32
}

func (x *staleDeadlines) Scan(queue string, from record.Sequence, limit int) ([]index.Entry, error) {
	x.scans.Add(1)
	return x.Index.Scan(queue, from, limit)
}

func (x *staleDeadlines) DueBefore(t int64, after index.Due, limit int, match func(string) bool) ([]index.Due, error) {
	list, err := x.Index.DueBefore(t, after, limit, match)
	if len(list) > 1 {
		list = slices.Insert(list, 1, x.stale)
	}
	return list, err
}

func TestExpiryChecksTheIndexOncePerBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages = 200
		log := brokertest.NewLog()
		ix := &staleDeadlines{Index: log}
		start := time.Now()
		var now atomic.Int64
		now.Store(start.UnixMilli())
		c := attach(t, log.Broker(t, func(c *broker.Config) {
			c.Index = func() broker.Index { return ix }
			c.Now = func() time.Time { return time.UnixMilli(now.Load()) }
			c.Window = 1
		}))
		want := make([]string, messages)
		for i := range messages {
			rank := i * 7 % messages
			want[rank] = strconv.Itoa(i)
			c.publishFor(t, "q", want[rank], time.Minute+time.Duration(rank)*time.Millisecond, false)
		}
		c.publishFor(t, "q", "removed", time.Minute, false)
		found, err := log.Scan("q", messages+1, 1)
		require.NoError(t, err)
		synctest.Wait()
		ix.stale = index.Due{Queue: "q", Entry: found[0]}
		removal := &proposal.Proposal{}
		removal.Add(record.TypeAck, record.Ack{Queue: "q", Sequences: []record.Sequence{messages + 1}}.AppendTo, 64)
		removal.Submit(log)

		ix.scans.Store(0)
		now.Store(start.Add(time.Hour).UnixMilli())
		synctest.Sleep(time.Minute)
		require.Less(t, ix.scans.Load(), int32(10))
		require.Equal(t, messages, log.Depth("DLQ"))
		c.subscribe(t, "DLQ", broker.Individual, messages)
		require.Equal(t, want, bodies(c.next(t, messages)))
	})
}

// rangeCounter counts the searches whose range includes a deadline. Each of them has to skip the
// keys of the removed messages with that deadline.
type rangeCounter struct {
	broker.Index
	deadline int64
	searches atomic.Int32
}

func (x *rangeCounter) DueBefore(t int64, after index.Due, limit int, match func(string) bool) ([]index.Due, error) {
	if after.Deadline < x.deadline && x.deadline <= t {
		x.searches.Add(1)
	}
	return x.Index.DueBefore(t, after, limit, match)
}

func TestShortDeadlinesDoNotRescanLaterOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		counter := &rangeCounter{Index: log, deadline: time.Now().Add(30 * time.Second).UnixMilli()}
		c := attach(t, log.Broker(t, func(c *broker.Config) { c.Index = func() broker.Index { return counter } }))
		synctest.Wait()
		for i := range 100 {
			c.scheduleMessage(t, "q", "", deliverytime.Plan{Delay: 5})
			c.publishFor(t, "expiring", "", 5*time.Millisecond, false)
			synctest.Sleep(5 * time.Millisecond)
			require.Equal(t, []int{i + 1, i + 1}, []int{log.Depth("q"), log.Depth("DLQ")})
			synctest.Sleep(100 * time.Millisecond)
		}
		require.LessOrEqual(t, counter.searches.Load(), int32(2), "one search per scan at the start")
	})
}

// A pull request must not lock the queues that have delivered nothing since the last one.
func TestWildcardPullSkipsIdleQueues(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	p, c := attach(t, b), attach(t, b)
	p.subscribe(t, "idle", broker.Individual, 1)
	p.publish(t, "busy", 1, 4)
	sub, err := c.sess.Subscribe(broker.SubscribeOptions{
		From: []destination.Destination{{Kind: destination.Queue, Name: "*", Pattern: true}},
		Mode: broker.Individual,
	})
	require.NoError(t, err)
	c.sess.Start(sub)
	sub.Resume()
	sub.Pull()
	require.Equal(t, []string{"1"}, bodies(c.next(t, 1)))
	defer broker.LockQueue(b, "idle")()
	for _, want := range []string{"2", "3", "4"} {
		go sub.Pull()
		require.Equal(t, []string{want}, bodies(c.next(t, 1)))
	}
}

func TestMessagesThatArriveExpiredDoNotRewindTheScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		counter := &rangeCounter{Index: log, deadline: time.Now().Add(-time.Minute).UnixMilli()}
		c := attach(t, log.Broker(t, func(c *broker.Config) { c.Index = func() broker.Index { return counter } }))
		synctest.Wait()
		counter.searches.Store(0)
		for i := range 100 {
			c.publishFor(t, "q", "", -time.Minute, false)
			synctest.Wait()
			require.Equal(t, i+1, log.Depth("DLQ"))
		}
		require.Zero(t, counter.searches.Load())

		const burst = scheduler.OverdueMax + 10 // the scan finds the messages that exceed the list
		require.NoError(t, c.sess.Begin("tx", ""))
		for range burst {
			require.NoError(t, c.sess.Send(queueNamed("q"), record.Message{
				Priority:  4,
				Timestamp: 1,
				Deadline:  counter.deadline,
			}, "tx", ""))
		}
		require.NoError(t, c.sess.Commit("tx", ""))
		require.NoError(t, c.sess.Drain())
		synctest.Wait()
		require.Equal(t, 100+burst, log.Depth("DLQ"))
	})
}
