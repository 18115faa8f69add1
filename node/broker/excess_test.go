package broker_test

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
)

// excessBytes is the excess of a queue and of a small store.
const excessBytes = 8 << 20

// fullLimits holds the limits that three jobs of 1000 bytes in the queue "q" reach.
var fullLimits = map[string]func(*broker.Config){
	"store":          storeLimit(3000),
	"queue messages": limited(policy.Limits{Messages: 3, Wait: policy.Unlimited}),
	"queue bytes":    limited(policy.Limits{Bytes: 3000, Wait: policy.Unlimited}),
}

// forEachFullLimit runs a test with a full queue "q", and one message in the queue "in".
func forEachFullLimit(t *testing.T, test func(*testing.T, *brokertest.Log, *broker.Broker), change ...func(*broker.Config)) {
	for name, limit := range fullLimits {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				for range 3 {
					log.Enqueue("q", jobMessage("old", 1000))
				}
				log.Enqueue("in", jobMessage("input", 1))
				test(t, log, log.Broker(t, append(change, limit)...))
			})
		})
	}
}

// sendInWindow sends a message to "q" like a JMS producer with a window.
func (c *consumer) sendInWindow(t *testing.T, receipt string, size int) {
	c.sess.JMS.SetSource(producerSession, false)
	require.NoError(t, c.sess.Send(queueNamed("q"), jobMessage(receipt, size), "", receipt))
	require.NoError(t, c.sess.Flush())
	synctest.Wait()
}

// ackOne subscribes to a queue, and acknowledges its first message after the given sends.
func (c *consumer) ackOne(t *testing.T, queue string, send func()) {
	sub := c.subscribe(t, queue, broker.Individual, 1)
	d := c.next(t, 1)[0]
	send()
	c.sess.JMS.SetSource(consumerSession, false)
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
	require.NoError(t, c.sess.Flush())
	synctest.Wait()
}

func TestSendsThatHoldUpAnAckWaitInTheirWindow(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		app := attach(t, b)
		app.ackOne(t, "in", func() {
			app.sendInWindow(t, "1", 1000)
			app.sendInWindow(t, "2", 1000)
			synctest.Sleep(time.Hour)
			require.Equal(t, 3, log.Depth("q"), "sends that hold up nothing must wait")
		})
		require.Equal(t, map[string]uint64{"q": 5}, depths(b))
		synctest.Sleep(time.Hour)
		require.NotContains(t, app.outcomes(), "1")
		require.Positive(t, b.Stats().WaitingBytes)

		purge(t, b, "q")
		synctest.Wait()
		require.Subset(t, app.outcomes(), map[string]error{"1": nil, "2": nil})
		require.Zero(t, b.Stats().WaitingBytes)
		require.Empty(t, app.evictions())
	})
}

// forwardInWindow sends a result for each delivery and then acknowledges it, like a JMS listener with a producer window.
func (c *consumer) forwardInWindow(t *testing.T, sub *broker.Subscription, deliveries []broker.Delivery, to string) {
	c.sess.JMS.SetSource(consumerSession, false)
	for _, d := range deliveries {
		require.NoError(t, c.sess.Send(queueNamed(to), jobMessage("result", 1000), "", fmt.Sprint(d.Tag)))
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
	}
	require.NoError(t, c.sess.Flush())
	synctest.Wait()
}

// The results of a worker delay only its own acknowledgements, so they wait in line with the sends of other producers.
func TestWorkerWithAWindowTakesTurns(t *testing.T) {
	const inputs = 20
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		worker := attach(t, b)
		for range inputs - 1 {
			log.Enqueue("in", jobMessage("input", 1))
		}
		sub := worker.subscribe(t, "in", broker.Individual, inputs)
		worker.forwardInWindow(t, sub, worker.next(t, inputs), "q")
		synctest.Sleep(time.Minute)
		require.LessOrEqual(t, log.Depth("q"), 4)

		other := attach(t, b)
		require.NoError(t, other.sess.Send(queueNamed("q"), jobMessage("other", 1000), "", "other"))
		for range 4 {
			c := attach(t, b)
			c.ackOne(t, "q", func() {})
			require.NoError(t, c.sess.Close(false))
		}
		require.Subset(t, other.outcomes(), map[string]error{"other": nil})
		require.Greater(t, log.Depth("in"), inputs/2)
		require.Less(t, log.Depth("in"), inputs)
	})
}

func TestWorkerWithAWindowOutwaitsTheTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		for range 5 {
			log.Enqueue("in", jobMessage("input", 1))
		}
		b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: 30 * time.Second}))
		worker := attach(t, b)
		sub := worker.subscribe(t, "in", broker.Individual, 5)
		worker.forwardInWindow(t, sub, worker.next(t, 5), "q")
		synctest.Sleep(time.Minute)
		require.Empty(t, worker.evictions())
		require.EqualValues(t, 3, b.Stats().WaitingSends)
	})
}

func TestWorkersWithWindowsKeepAFullCycleMoving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 4
		log := brokertest.NewLog()
		for range limit {
			log.Enqueue("a", jobMessage("job", 1000))
			log.Enqueue("b", jobMessage("job", 1000))
		}
		b := log.Broker(t, limited(policy.Limits{Messages: limit, Wait: policy.Unlimited}))
		first, second := attach(t, b), attach(t, b)
		fromA := first.subscribe(t, "a", broker.Individual, limit)
		fromB := second.subscribe(t, "b", broker.Individual, limit)
		for range 3 {
			first.forwardInWindow(t, fromA, first.next(t, limit), "b")
			second.forwardInWindow(t, fromB, second.next(t, limit), "a")
			require.Zero(t, b.Stats().WaitingSends)
		}
	})
}

func TestCloseFreesWithheldReceipts(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
		app := attach(t, b)
		app.ackOne(t, "in", func() { app.sendInWindow(t, "1", 1000) })
		require.NoError(t, app.sess.Close(false))
		synctest.Wait()
		require.Zero(t, b.Stats().WaitingBytes)
	})
}

// Another producer always has a send waiting. The withheld receipts still get their turn.
func TestWithheldReceiptsTakeTheirTurn(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
		app := attach(t, b)
		app.ackOne(t, "in", func() { app.sendInWindow(t, "1", 1000) })
		other := attach(t, b)
		for range 50 {
			require.NoError(t, other.sess.Send(queueNamed("q"), jobMessage("other", 1000), "", ""))
		}
		for range 4 {
			c := attach(t, b)
			c.ackOne(t, "q", func() {})
			require.NoError(t, c.sess.Close(false))
		}
		require.Contains(t, app.outcomes(), "1")
		require.Positive(t, b.Stats().WaitingSends)
	})
}

// A client that opens a new window for each send, or a new connection, gets no more than the excess. Neither does it
// from a new leader.
func TestAllConnectionsShareTheExcess(t *testing.T) {
	const size = 1 << 20
	for name, limit := range fullLimits {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				for range 3 {
					log.Enqueue("q", jobMessage("old", size))
				}
				for leader := range 2 {
					b := log.Broker(t, limit)
					for i := range 10 {
						input := fmt.Sprint("in", leader, i)
						log.Enqueue(input, jobMessage("input", 1))
						app := attach(t, b)
						app.ackOne(t, input, func() { app.sendInWindow(t, "1", size) })
					}
					require.InDelta(t, 3*size+excessBytes, log.TotalLiveBytes(), 3.1*size)
					require.Positive(t, b.Stats().WaitingSends)
					b.Close()
				}
			})
		})
	}
}

// The consumer of a shared connection sends its results with another producer. A full queue must not keep that window shut.
func TestFullQueueWithholdsOnlyItsOwnReceipts(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		app := attach(t, b)
		app.subscribe(t, "in", broker.Individual, 1)
		app.sendInWindow(t, "job", 1000)
		app.sess.JMS.SetSource(consumerSession, false)
		require.NoError(t, app.sess.Send(queueNamed("results"), jobMessage("result", 1), "", "result"))
		synctest.Sleep(time.Second)
		purge(t, b, "results")
		synctest.Wait()
		require.Equal(t, map[string]error{"result": nil}, withoutEmptyReceipt(app.outcomes()))
	})
}

func withoutEmptyReceipt(outcomes map[string]error) map[string]error {
	delete(outcomes, "")
	return outcomes
}

func TestSendsThatBlockTheirOwnAcksCloseTheConnection(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		app := attach(t, b)
		app.ackOne(t, "q", func() {
			app.sendMany(queueNamed("q"), 5, 1000)
		})
		synctest.Sleep(29 * time.Second)
		require.Empty(t, app.evictions())
		synctest.Sleep(2 * time.Second)
		require.Contains(t, fmt.Sprint(app.evictions()), "its acknowledgements wait behind its own sends")
		require.NoError(t, app.sess.Close(true))

		next := attach(t, b)
		sub := next.subscribe(t, "q", broker.Individual, 1)
		for range 3 + 5 { // no send is discarded
			d := next.next(t, 1)[0]
			require.Zero(t, d.Redeliveries)
			require.NoError(t, next.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
			require.NoError(t, next.sess.Flush())
		}
	})
}

// A close would discard the sends that the broker has not read. Another worker can still make room for them.
func TestConnectionWithUnreadSendsKeepsWaiting(t *testing.T) {
	const sends = 20
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		log.Enqueue("q", jobMessage("old", 1))
		b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: policy.Unlimited}))
		app := attach(t, b)
		app.subscribe(t, "q", broker.Individual, 1)
		app.next(t, 1)
		var read atomic.Int32
		go func() {
			for range sends {
				if app.sess.Send(queueNamed("q"), jobMessage("job", 1<<20), "", "") != nil || app.awaitRoom() != nil {
					return
				}
				read.Add(1)
			}
		}()
		synctest.Sleep(time.Hour)
		require.Less(t, int(read.Load()), sends)
		require.Empty(t, app.evictions())

		for range sends {
			_, err := b.Admin().Remove(t.Context(), "q", nil, nil)
			require.NoError(t, err)
			synctest.Wait()
		}
		require.EqualValues(t, sends, read.Load())
	})
}

func TestWorkerBehindASlowStageKeepsWaiting(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		worker := attach(t, b)
		worker.ackOne(t, "in", func() { worker.sendMany(queueNamed("q"), 1, 1000) })
		synctest.Sleep(time.Hour)
		require.Empty(t, worker.evictions())
		require.Equal(t, map[string]uint64{"q": 3, "in": 1}, depths(b))
		purge(t, b, "q")
		require.Equal(t, map[string]uint64{"q": 1}, depths(b))
	})
}

// The first acknowledgement frees too little, but all acknowledgements together make room for all sends.
func TestAlternatingSendsAndAcksPassTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		for range 20 {
			log.Enqueue("q", jobMessage("old", 1000))
		}
		b := log.Broker(t, storeLimit(5000))
		app := attach(t, b)
		sub := app.subscribe(t, "q", broker.Individual, 10)
		deliveries := app.next(t, 10)
		app.sendMany(queueNamed("q"), 4, 900)
		for i, d := range deliveries[:6] {
			require.NoError(t, app.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
			if i < 2 {
				app.sendMany(queueNamed("q"), 1, 900)
			}
		}
		synctest.Wait()
		require.Zero(t, b.Stats().WaitingSends)
	})
}

func noWaitingMemory(c *broker.Config) { c.WaitingBytes = 1 }

// Scripts send without a receipt and exit. Their sends have no memory to wait in.
func TestSendsOfExitedScriptsUseTheExcess(t *testing.T) {
	const scripts, size = 12, 1 << 20
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		for i := range scripts {
			script := attach(t, b)
			require.NoError(t, script.sess.Send(queueNamed("q"), jobMessage(strconv.Itoa(i), size), "", ""))
			require.NoError(t, script.sess.Close(false))
			synctest.Wait()
		}
		require.GreaterOrEqual(t, log.TotalLiveBytes(), uint64(excessBytes))
		require.Less(t, log.Depth("q")-3, scripts)
		require.Zero(t, b.Stats().WaitingBytes)
	}, noWaitingMemory)
}

// A connection without a place is closed after a second. The broker must read and store all its sends before that.
func TestScriptWithoutAPlaceIsReadToItsEnd(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		script := attach(t, b)
		script.sess.SetTransport(noPlace{})
		began := time.Now()
		for range 10 {
			require.NoError(t, script.sess.Send(queueNamed("q"), kilobyteMessage, "", ""))
			require.NoError(t, script.awaitRoom())
		}
		require.Less(t, time.Since(began), time.Second)
		require.EqualValues(t, 13, depths(b)["q"])
	}, noWaitingMemory)
}

// In a large store, the sends of a consumer to its own queue first pass as retries, and fill half of the reserve.
func TestExcessFollowsTheReserve(t *testing.T) {
	batontest.Long(t, "it stores 200 MiB")
	const size, limit = 1 << 20, 200 << 20
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		for range limit / size {
			log.Enqueue("q", jobMessage("old", size))
		}
		b := log.Broker(t, storeLimit(limit))
		app := attach(t, b)
		app.ackOne(t, "q", func() {
			for i := 0; b.Stats().WaitingSends < 2; i++ {
				app.sendInWindow(t, strconv.Itoa(i), size)
			}
		})
		require.Zero(t, b.Stats().WaitingSends)
	})
}

// The excess neither uses up the reserve, nor renews it when its messages are consumed.
func TestExcessLeavesTheReserveAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 100_000
		log := brokertest.NewLog()
		for range 100 {
			log.Enqueue("backlog", jobMessage("old", limit/100))
		}
		b := log.Broker(t, storeLimit(limit))
		for i := range 20 {
			input := fmt.Sprint("in", i)
			log.Enqueue(input, jobMessage("input", 1))
			app := attach(t, b)
			app.sess.JMS.SetSource(producerSession, false)
			app.ackOne(t, input, func() {
				require.NoError(t, app.sess.Send(queueNamed("backlog"), jobMessage("1", limit/2), "", "1"))
			})
			producer := attach(t, b)
			producer.sendMany(queueNamed(fmt.Sprint("small", i)), 5, 1000)
			require.Positive(t, depths(b)["small0"])
			producer.sess.Abort()

			c := attach(t, b)
			sub := c.subscribe(t, "backlog", broker.Individual, 200)
			newest := c.next(t, 101)[100]
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: newest.Tag}, "", ""))
			require.NoError(t, c.sess.Close(false))
			synctest.Wait()
		}
		require.Less(t, log.TotalLiveBytes(), uint64(limit*12/10))
	})
}
