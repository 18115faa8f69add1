package broker_test

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/index"
	"baton/store/record"
)

func (c *consumer) publishFor(t testing.TB, queue, body string, life time.Duration, transient bool) {
	t.Helper()
	m := record.Message{Priority: 4, Timestamp: time.Now().UnixMilli(), NonPersistent: transient, Body: []byte(body)}
	if life != 0 {
		m.Deadline = time.Now().Add(life).UnixMilli()
	}
	require.NoError(t, c.sess.Send(queueNamed(queue), m, "", ""))
	require.NoError(t, c.sess.Flush())
}

// Cached, unread and deferred messages expire without a consumer. Unacknowledged messages do not expire.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) {
			c.Window = 8
			with(func(p *policy.Policy) { p.Redelivery.Delay = time.Hour })(c)
		})
		c := attach(t, b)
		for i := range 100 {
			c.publishFor(t, "q", strconv.Itoa(i), time.Duration(100-i)*time.Second, i == 50)
		}
		c.publishFor(t, "q", "stays", 0, false)
		sub := c.subscribe(t, "q", broker.Individual, 3)
		got := c.next(t, 3)
		require.NoError(t, c.sess.Nack(sub, broker.Ref{Tag: got[0].Tag}, "", ""))
		held := append(got[1:], c.next(t, 1)...)
		synctest.Sleep(50*time.Second + time.Millisecond) // the later half, 50 among them
		require.Equal(t, 51, log.Depth("q"))
		require.Equal(t, 49, log.Depth("DLQ"), "one was not persistent")
		synctest.Sleep(time.Minute)
		require.Equal(t, 4, log.Depth("q"), "three are with the consumer")
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: held[0].Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
		require.Equal(t, "stays", string(c.next(t, 1)[0].Message.Body))
		c.sess.Close(false)
		synctest.Wait()
		require.Equal(t, 1, log.Depth("q"), "what it gave back was expired")

		d := attach(t, b)
		d.subscribe(t, "DLQ", broker.Individual, 1000)
		seen := map[string]bool{}
		for _, x := range d.next(t, log.Depth("DLQ")) {
			seen[string(x.Message.Body)] = true
			require.Equal(t, "the message expired", header(x.Message, broker.HeaderDeadLetterCause))
			require.NotContains(t, []string{"", "0"}, header(x.Message, broker.HeaderOriginalExpiration))
			require.Zero(t, x.Message.Deadline)
		}
		require.Len(t, seen, 98)
		require.False(t, seen["50"])
		require.False(t, seen["1"], "it was acknowledged")
		b.Close()
	})
}

// A message that is already expired on arrival, or before a failover, is not delivered.
func TestAlreadyExpiredMessageIsNotDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		first := log.Broker(t)
		p := attach(t, first)
		for i := range 700 {
			p.publishFor(t, "q", fmt.Sprint("old ", i), time.Second, false)
		}
		first.Close()
		synctest.Sleep(time.Minute)
		b := log.Broker(t)
		c := attach(t, b)
		c.publishFor(t, "q", "late", -time.Hour, false)
		c.publishFor(t, "q", "good", time.Hour, false)
		c.subscribe(t, "q", broker.Individual, 1000)
		require.Equal(t, "good", string(c.next(t, 1)[0].Message.Body))
		synctest.Wait()
		require.Zero(t, c.count())
		require.Equal(t, 701, log.Depth("DLQ"))
		b.Close()
	})
}

func TestExpiryPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, with(func(p *policy.Policy) {
			p.Expiry = policy.Expiry{Default: time.Second, Max: time.Minute}
			p.DeadLetter.Expired = false
		}))
		c := attach(t, b)
		c.publishFor(t, "q", "default", 0, false)
		c.publishFor(t, "q", "mine", 10*time.Second, false)
		c.publishFor(t, "q", "too long", time.Hour, false)
		for _, want := range []int{3, 2, 2, 1} {
			synctest.Wait()
			require.Equal(t, want, log.Depth("q"))
			synctest.Sleep(4 * time.Second)
		}
		synctest.Sleep(45 * time.Second)
		require.Zero(t, log.Depth("q"))
		require.Zero(t, log.Depth("DLQ"))
		b.Close()
	})
}

func (c *consumer) scheduleMessage(t testing.TB, queue, body string, p deliverytime.Plan) {
	t.Helper()
	require.NoError(t, c.sess.Schedules.Send(queueNamed(queue), record.Message{
		Priority:  4,
		Timestamp: time.Now().UnixMilli(),
		Body:      []byte(body),
	}, p, "", ""))
	require.NoError(t, c.sess.Flush())
}

// Each occurrence of a scheduled message is sent once, across failovers.
func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		began := time.Now()
		c.scheduleMessage(t, "q", "once", deliverytime.Plan{Delay: 5000})
		c.scheduleMessage(t, "q", "thrice", deliverytime.Plan{Delay: 10000, Period: 20000, Repeat: 2})
		c.scheduleMessage(t, "q", "cron", deliverytime.Plan{Cron: "* * * * *"})
		require.Zero(t, log.Depth("q"))
		type sent struct {
			body string
			at   time.Duration
		}
		var got []sent
		for i := range 10 { // each leadership term lasts 14 s
			if i > 0 {
				b = log.Broker(t)
			}
			c := attach(t, b)
			sub := c.subscribe(t, "q", broker.Individual, 100)
			end := time.After(14 * time.Second)
			for open := true; open; {
				select {
				case <-end:
					open = false
				case <-c.more:
				}
				for range c.count() {
					d := c.next(t, 1)[0]
					got = append(got, sent{string(d.Message.Body), time.Since(began)})
					require.NotEmpty(t, header(d.Message, deliverytime.HeaderJob))
					require.Equal(t, time.Now().UnixMilli(), d.Message.Timestamp)
					require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
				}
				require.NoError(t, c.sess.Flush())
			}
			b.Close()
		}
		s := time.Second
		require.Equal(t, []sent{
			{"once", 5 * s},
			{"thrice", 10 * s},
			{"thrice", 30 * s},
			{"thrice", 50 * s},
			{"cron", 60 * s},
			{"cron", 120 * s},
		}, got)
		require.Zero(t, log.Depth("q"))
		require.Equal(t, 1, log.Depth("\x03schedule"), "the cron goes on")
	})
}

// A message that became due during an outage is sent once, immediately.
func TestScheduleFiresOnceAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		for i := range 600 {
			c.scheduleMessage(t, "q", strconv.Itoa(i), deliverytime.Plan{Delay: 1000 + int64(i)})
		}
		c.scheduleMessage(t, "r", "x", deliverytime.Plan{Period: 1000, Repeat: deliverytime.Forever})
		b.Close()
		synctest.Sleep(time.Hour)
		b = log.Broker(t)
		synctest.Wait()
		require.Equal(t, 600, log.Depth("q"))
		require.Equal(t, 1, log.Depth("r"))
		synctest.Sleep(2*time.Second + time.Millisecond)
		require.Equal(t, 3, log.Depth("r"))
		c = attach(t, b)
		c.subscribe(t, "q", broker.Individual, 1000)
		for i, d := range c.next(t, 600) {
			require.Equal(t, strconv.Itoa(i), string(d.Message.Body))
		}
		b.Close()
	})
}

// An in-doubt delivery is not repeated. A refused delivery is retried.
func TestInDoubtScheduledDeliveryIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		c.scheduleMessage(t, "q", "doubtful", deliverytime.Plan{Delay: 1000})
		log.Hold()
		synctest.Sleep(2 * time.Second)
		require.Equal(t, 1, log.Waiting())
		log.CommitLate(broker.ErrNoQuorum)
		log.Release()
		c.scheduleMessage(t, "q", "refused", deliverytime.Plan{Delay: 1000})
		log.FailProposals(broker.ErrDiskFull)
		synctest.Sleep(10 * time.Second)
		require.Equal(t, 1, log.Depth("q"))
		log.FailProposals(nil)
		synctest.Sleep(2 * time.Second)
		require.Equal(t, 2, log.Depth("q"))
		synctest.Sleep(time.Hour)
		require.Equal(t, 2, log.Depth("q"))
		b.Close()
	})
}

// The time to live of a scheduled message starts at its delivery.
func TestScheduleWithExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		now := time.Now().UnixMilli()
		m := record.Message{Priority: 9, Timestamp: now, Deadline: now + 5000, Body: []byte("x")}
		require.NoError(t, c.sess.Schedules.Send(queueNamed("q"), m, deliverytime.Plan{Delay: 60000}, "", ""))
		require.NoError(t, c.sess.Flush())
		synctest.Sleep(64 * time.Second)
		require.Equal(t, 1, log.Depth("\x019q"))
		synctest.Sleep(2 * time.Second)
		require.Zero(t, log.Depth("\x019q"))
		require.Equal(t, 1, log.Depth("\x019DLQ"))
		b.Close()
	})
}

func TestScheduleInATransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		for i, end := range []func(name, receipt string) error{c.sess.Commit, c.sess.Rollback} {
			require.NoError(t, c.sess.Begin("t", ""))
			require.NoError(t, c.sess.Schedules.Send(queueNamed("q"), record.Message{Priority: 4}, deliverytime.Plan{Delay: 1000}, "t", ""))
			require.NoError(t, end("t", ""))
			require.NoError(t, c.sess.Flush())
			synctest.Sleep(2 * time.Second)
			require.Equal(t, 1, log.Depth("q"), i)
		}
		require.Zero(t, log.Depth("\x03schedule"))
		b.Close()
	})
}

func TestScheduleToTemporaryDestination(t *testing.T) {
	for _, alias := range []string{"/temp-queue/t", "/temp-topic/t"} {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t)
			c := attach(t, b)
			to := destinations(t, alias)
			m := record.Message{Priority: 4, Body: []byte("x")}
			plan := deliverytime.Plan{Period: time.Minute.Milliseconds(), Repeat: deliverytime.Forever}
			c.subscribeTo(t, alias, 10)
			require.NoError(t, c.sess.Schedules.Send(to, m, plan, "", ""))
			require.NoError(t, c.sess.Drain())
			synctest.Sleep(2*time.Minute + time.Second)
			require.Equal(t, []string{"x", "x"}, c.drain(t))

			c.sess.Advisories.StopAll()
			c.sess.Temporaries.DeleteAll()
			synctest.Sleep(time.Hour)
			require.Zero(t, log.Depth("DLQ"))
			require.EqualValues(t, 1, b.Stats().Dropped)
			require.Zero(t, log.Depth(destination.Schedule), "the series ends with its destination")

			user := attach(t, b)
			user.sess.Identity.SetUser("shop", "", prefixPermissions{})
			require.ErrorIs(t, user.sess.Schedules.Send(to, m, plan, "", ""), broker.ErrDestination)
		})
	}
}

func TestScheduleToTopicsAndComposites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		to, err := destination.Append(nil, "/topic/t,/queue/a,/queue/b")
		require.NoError(t, err)
		sub, err := c.sess.Subscribe(broker.SubscribeOptions{
			From:     to[:1],
			Mode:     broker.Auto,
			Prefetch: 10,
			Pending:  -1,
		})
		require.NoError(t, err)
		c.sess.Start(sub)
		sub.Resume()
		require.NoError(t, c.sess.Schedules.Send(to, record.Message{Priority: 6, Body: []byte("x")},
			deliverytime.Plan{Period: 1000, Repeat: 1}, "", ""))
		require.NoError(t, c.sess.Flush())
		synctest.Wait()
		require.Zero(t, c.count())
		synctest.Sleep(2*time.Second + time.Millisecond)
		for _, d := range c.next(t, 2) {
			require.Equal(t, "x", string(d.Message.Body))
		}
		require.Equal(t, 2, log.Depth("\x016a"))
		require.Equal(t, 2, log.Depth("\x016b"))
		for _, bad := range []string{"/queue/a,/temp-queue/x", "/queue/a.*", "/queue/a,/topic/>"} {
			to, err := destination.Append(nil, bad)
			require.NoError(t, err)
			require.ErrorIs(t, c.sess.Schedules.Send(to, record.Message{}, deliverytime.Plan{Delay: 1}, "", ""), broker.ErrDestination, bad)
		}
		b.Close()
	})
}

// An earlier deadline causes a rescan, which must not resend a message whose removal is not yet
// applied.
func TestScheduleFiresOnceDuringConcurrentApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, told := range []error{nil, broker.ErrNoQuorum} {
			log := brokertest.NewLog()
			b := log.Broker(t)
			c := attach(t, b)
			c.scheduleMessage(t, "q", "often", deliverytime.Plan{Delay: 1000, Period: 1000, Repeat: 2})
			log.DelayApply(told)
			synctest.Sleep(time.Second)
			for i := range 3 { // each message is due earlier than the previous one
				b.Enqueued(destination.Schedule, 99, 0, 0, 0,
					&record.Enqueue{Message: record.Message{Deadline: time.Now().UnixMilli() - int64(i)}})
				synctest.Wait()
			}
			log.CatchUp()
			require.Equal(t, 1, log.Depth("q"))
			synctest.Sleep(time.Hour)
			require.Equal(t, 3, log.Depth("q"))
			b.Close()
		}
	})
}

// Setting the clock back delays only the messages that were scheduled before the change.
func TestScheduleAfterClockIsSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var back atomic.Int64
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) {
			c.Now = func() time.Time { return time.Now().Add(-time.Duration(back.Load())) }
		})
		c := attach(t, b)
		c.scheduleMessage(t, "q", "before", deliverytime.Plan{Delay: 1000})
		synctest.Sleep(2 * time.Second)
		back.Store(int64(time.Hour))
		synctest.Sleep(2 * time.Minute)
		c.scheduleMessage(t, "q", "after", deliverytime.Plan{Delay: 300_000})
		synctest.Sleep(299 * time.Second)
		require.Equal(t, 1, log.Depth("q"))
		synctest.Sleep(2 * time.Second)
		require.Equal(t, 2, log.Depth("q"))
		b.Close()
	})
}

// lateIndex simulates a stale read by returning due messages again after their removal.
type lateIndex struct {
	broker.Index
	last  []index.Due
	again atomic.Int32
}

func (x *lateIndex) DueBefore(t int64, after index.Due, limit int, match func(string) bool) ([]index.Due, error) {
	found, err := x.Index.DueBefore(t, after, limit, match)
	if limit == 1 || !match("q") { // a search for the next deadline, or for scheduled messages
		return found, err
	}
	if len(found) == 0 && len(x.last) > 0 {
		found, x.last = x.last, nil
		x.again.Add(1)
		return found, err
	}
	x.last = append(x.last, found...)
	return found, err
}

// A message expires once, even if the index returns stale results.
func TestExpiryHappensOnceWithStaleIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		late := &lateIndex{Index: log}
		b := log.Broker(t, func(c *broker.Config) { c.Window, c.Index = 1, func() broker.Index { return late } })
		c := attach(t, b)
		for range 5 {
			c.publishFor(t, "q", "", time.Second, false)
		}
		synctest.Sleep(time.Minute)
		require.Positive(t, late.again.Load())
		require.Equal(t, 5, log.Depth("DLQ"))
	})
}

// Already expired messages also expire in new queues without consumers. A long policy table makes
// queue creation slow.
func TestExpiryInNewQueues(t *testing.T) {
	log := brokertest.NewLog()
	c := attach(t, log.Broker(t, func(c *broker.Config) { c.Policies = make(policy.Table, 100_000) }))
	const queues = 50
	for i := range queues {
		m := record.Message{Priority: 4, Timestamp: 1, Deadline: int64(1000 + i)}
		require.NoError(t, c.sess.Send(queueNamed(strconv.Itoa(i)), m, "", ""))
		require.NoError(t, c.sess.Drain())
	}
	eventually(t, "all are dead letters", func() bool { return log.Depth("DLQ") == queues })
}
