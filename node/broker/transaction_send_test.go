package broker_test

import (
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/policy"
	"baton/store/record"
)

// The commit routes the messages, but a client hears of these errors at the send.
func TestTransactedSendFailsAtOnce(t *testing.T) {
	tooLarge := broker.ErrMessageSize.Error()
	for name, c := range map[string]struct {
		to, want string
		message  record.Message
	}{
		"too many queues":      {to: "/queue/a,/queue/b", want: "--max-queues"},
		"wildcard":             {to: "/queue/a.*", want: "wildcards are not allowed"},
		"limit of the queue":   {to: "/queue/small", message: resultOf(200), want: "limits.message-size"},
		"limit of the log":     {to: "/queue/a", message: record.Message{ID: strings.Repeat("x", 1<<17)}, want: tooLarge},
		"full temporary queue": {to: "/temp-queue/t", message: resultOf(40 << 10), want: "temporary queue is full"},
	} {
		t.Run(name, func(t *testing.T) {
			rules := withRules(t, `{match: /queue/small, limits: {message-size: 100}}`)
			p := attach(t, brokertest.NewLog().Broker(t, rules, withTopicMemory(64<<10), func(c *broker.Config) { c.Queues = 1 }))
			require.NoError(t, p.sess.Begin("t", ""))
			p.post(t, "/temp-queue/t", "first", "t")
			require.ErrorContains(t, p.sess.Send(destinations(t, c.to), c.message, "t", ""), c.want)
			require.ErrorIs(t, p.sess.Commit("t", ""), broker.ErrTransaction)
		})
	}
}

// commitVariants end the worker's transaction. Each routes its sends more than once, except the first.
var commitVariants = map[string]func(spoolFixture){
	"commit": func(f spoolFixture) { require.NoError(f.t, f.worker.sess.Commit("t", "")) },
	"commit that waits": func(f spoolFixture) {
		attach(f.t, f.b).send(f.t, "limited", "fills the queue")
		require.NoError(f.t, f.send(queueNamed("limited"), "x", 1))
		require.NoError(f.t, f.worker.sess.Commit("t", ""))
		synctest.Sleep(time.Second)
		require.NotZero(f.t, f.b.Stats().WaitingSends)
		purge(f.t, f.b, "limited")
	},
	"XA commit that is repeated": func(f spoolFixture) {
		f.prepare()
		f.log.FailProposals(broker.ErrBusy)
		require.NoError(f.t, f.worker.sess.XA.Decide("t", true, ""))
		f.log.FailProposals(nil)
		require.NoError(f.t, f.worker.sess.XA.Decide("t", true, ""))
	},
}

const limitedQueue = `{match: /queue/limited, limits: {messages: 1}}`

func TestEveryKindOfSendReturnsFromTheSpool(t *testing.T) {
	for name, commit := range commitVariants {
		t.Run(name, func(t *testing.T) {
			withSpool(t, func(t *testing.T, f spoolFixture) {
				const queue, topic = "/remote-temp-queue/ID:a:1", "/remote-temp-topic/ID:a:2"
				receivers := map[string]*consumer{}
				for _, from := range []string{queue, topic, "/queue/out", "/topic/events"} {
					receivers[from] = attach(t, f.b)
					if strings.Contains(from, "temp") {
						require.NoError(t, receivers[from].sess.Temporaries.Create(destinations(t, from)[0]))
					}
					receivers[from].subscribeTo(t, from, 10)
				}
				later := record.Message{Priority: 4, Timestamp: time.Now().UnixMilli(), Body: []byte("later")}
				require.NoError(t, f.worker.sess.Schedules.Send(eventsTopic, later, deliverytime.Plan{Delay: 5000}, "t", ""))
				f.worker.post(t, queue, "a", "t")
				f.worker.post(t, "/queue/out,"+topic+","+queue, "b", "t")
				f.worker.post(t, "/topic/events,"+queue, "c", "t")
				f.worker.post(t, topic, "d", "t")
				require.NotZero(t, f.b.Stats().SpoolBytes)

				commit(f)
				require.Equal(t, []string{"a", "b", "c"}, receivers[queue].drain(t))
				require.Equal(t, []string{"b", "d"}, receivers[topic].drain(t))
				require.Equal(t, []string{"b"}, receivers["/queue/out"].drain(t))
				require.Equal(t, []string{"c"}, receivers["/topic/events"].drain(t))
				synctest.Sleep(6 * time.Second)
				require.Equal(t, []string{"later"}, receivers["/topic/events"].drain(t))
			}, withRules(t, limitedQueue))
		})
	}
}

// A transaction releases its space in a temporary queue exactly once.
func TestTransactionReturnsItsSpaceInATemporaryQueue(t *testing.T) {
	endings := map[string]func(spoolFixture){
		"rollback": func(f spoolFixture) { require.NoError(f.t, f.worker.sess.Rollback("t", "")) },
		"XA rollback": func(f spoolFixture) {
			f.prepare()
			require.NoError(f.t, f.worker.sess.XA.Decide("t", false, ""))
		},
	}
	maps.Copy(endings, commitVariants)
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			withSpool(t, func(t *testing.T, f spoolFixture) {
				const size = 4 << 10
				replies := destinations(t, "/temp-queue/t")
				f.worker.subscribeTo(t, "/temp-queue/t", 10)
				countRoom := func() (n int) {
					require.NoError(t, f.worker.sess.Begin("probe", ""))
					for f.worker.sess.Send(replies, resultOf(size), "probe", "") == nil {
						n++
					}
					require.NoError(t, f.worker.sess.Rollback("probe", ""))
					return n
				}
				room := countRoom()
				for range 3 {
					require.NoError(t, f.send(replies, "a", size))
				}
				require.Equal(t, room-3, countRoom())
				end(f)
				f.worker.drain(t)
				require.Equal(t, room, countRoom())
			}, withRules(t, limitedQueue), withTopicMemory(64<<10))
		})
	}
}

// The record for one queue is final at the send, and those for several queues are made at the commit.
func TestTransactedSendKeepsItsPriorityAndItsExpiry(t *testing.T) {
	for _, to := range []string{"/queue/a", "/queue/a,/queue/b"} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, with(func(p *policy.Policy) { p.Expiry.Default = time.Hour }))
			c := attach(t, b)
			want := time.Now().Add(time.Hour).UnixMilli()
			require.NoError(t, c.sess.Begin("t", ""))
			for _, priority := range []uint8{4, 9} {
				require.NoError(t, c.sess.Send(destinations(t, to), record.Message{Priority: priority}, "t", ""))
			}
			synctest.Sleep(time.Second)
			require.NoError(t, c.sess.Commit("t", ""))
			c.subscribe(t, "a", broker.Individual, 1)
			first := c.next(t, 1)[0].Message
			require.EqualValues(t, 9, first.Priority, to)
			require.Equal(t, want, first.Deadline, to)
		})
	}
}

// The log holds the messages of a prepared transaction for persistent queues.
func TestPrepareFreesTheSendsToQueues(t *testing.T) {
	withSpool(t, func(t *testing.T, f spoolFixture) {
		require.NoError(t, f.send(queueNamed("out"), "a", 1000))
		f.prepare()
		require.Zero(t, f.b.Stats().SpoolBytes)
		require.NoError(t, f.worker.sess.XA.Decide("t", true, ""))
		synctest.Wait()
		require.Equal(t, 1, f.log.Depth("out"))
	})
}
