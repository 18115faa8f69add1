package broker_test

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/policy"
	"baton/store/index"
	"baton/store/record"
)

// addDurablesTo creates n durable subscriptions with one batch.
func addDurablesTo(t *testing.T, log *brokertest.Log, topic string, n int) {
	b := record.NewBatch(0)
	for i := range n {
		b.Add(record.TypeSubscribe, record.Subscribe{ClientID: topic, Name: fmt.Sprint(i), Destination: topic}.AppendTo)
	}
	log.Propose(b, func(o broker.Outcome) { require.NoError(t, o.Err()) })
}

func storedCopies(log *brokertest.Log) (n int) {
	for _, q := range log.UnsortedQueues() {
		n += int(q.Depth)
	}
	return n
}

func TestSendIsDeduplicatedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		addDurablesTo(t, log, "orders.>", 3)
		appendRecord(t, log, record.TypeSubscribe, record.Subscribe{
			Name:        "Consumer.g.VirtualTopic.v",
			Destination: "VirtualTopic.v",
		}.AppendTo)
		route := withRoutes(t, "from: /queue/in, to: [/topic/orders.a, /topic/orders.b], forward-only: true")
		copies := map[string]int{
			"/topic/orders.created":            3,
			"/topic/orders.paid":               3,
			"/topic/VirtualTopic.v":            1,
			"/queue/Consumer.g.VirtualTopic.v": 1,
			"/queue/in":                        6,
			"/queue/a,/queue/b":                2,
			"/queue/a":                         1,
			"/topic/orders.a,/topic/orders.b":  6,
		}
		total := 0
		for leader := range 2 { // the second leader gets the resends, with another priority
			b := log.Broker(t, route)
			c := attach(t, b)
			m := record.Message{DedupID: "order-1", Priority: uint8(leader)}
			for to, n := range copies {
				require.NoError(t, c.sess.Send(destinations(t, to), m, "", ""))
				require.NoError(t, c.sess.Drain())
				total += n * (1 - leader)
				require.Equal(t, total, storedCopies(log), to)
			}
			require.NoError(t, c.sess.Schedules.Send(destinations(t, "/topic/orders.later"), m, deliverytime.Plan{Delay: 1000}, "", ""))
			require.NoError(t, c.sess.Drain())
			synctest.Sleep(2 * time.Second)
			total += 3 * (1 - leader)
			require.Equal(t, total, storedCopies(log))
			require.EqualValues(t, len(copies)+1, log.DedupIDs(), "each send uses one ID")
			b.Close()
		}
	})
}

func TestTransactionLimitCountsCopies(t *testing.T) {
	const subscribers = 100
	for name, subscribe := range map[string]func(*testing.T, *brokertest.Log, *broker.Broker){
		"durable": func(t *testing.T, log *brokertest.Log, _ *broker.Broker) {
			addDurablesTo(t, log, "t", subscribers)
		},
		"non-durable": func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
			for range subscribers {
				attach(t, b).subscribeTo(t, "/topic/t", 1)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t, func(c *broker.Config) { c.TransactionBytes = 1 << 20 })
			subscribe(t, log, b)
			c := attach(t, b)
			commit := func(messages int) error {
				require.NoError(t, c.sess.Begin("tx", ""))
				for range messages {
					_ = c.sess.Send(destinations(t, "/topic/t"), record.Message{Priority: 4}, "tx", "") // Commit repeats the error
				}
				return c.sess.Commit("tx", "")
			}
			err := commit(50)
			require.ErrorIs(t, err, broker.ErrTransaction)
			require.ErrorContains(t, err, "each copy of a message")
			require.Zero(t, int64(storedCopies(log))+b.Stats().MemoryBytes+b.Stats().TransactionBytes)
			require.NoError(t, commit(30))
		})
	}
}

func TestSendWithTooManyCopiesIsRefused(t *testing.T) {
	log := brokertest.NewLog()
	addDurablesTo(t, log, "t.>", 3200)
	var to []string
	for i := range 64 {
		to = append(to, fmt.Sprint("/topic/t.", i))
	}
	c := attach(t, log.Broker(t))
	err := c.sess.Send(destinations(t, strings.Join(to, ",")), record.Message{Priority: 4}, "", "")
	require.ErrorIs(t, err, broker.ErrMessageSize)
	require.ErrorContains(t, err, "limit for one send")
	c.send(t, "q", "the session is still usable")
	require.Equal(t, 1, storedCopies(log))
}

// Pipelined sends to a wide topic form short batches, so that other clients' batches can come between.
func TestBatchOfFanOutSendsIsShort(t *testing.T) {
	log := brokertest.NewLog()
	addDurablesTo(t, log, "t", 500)
	c := attach(t, log.Broker(t))
	before := log.Proposed()
	for range 20 {
		require.NoError(t, c.sess.Send(destinations(t, "/topic/t"), record.Message{Priority: 4}, "", ""))
	}
	require.GreaterOrEqual(t, log.Proposed()-before, 4)
}

// A wide send that waits for the log is encoded, so only a few may wait at a time.
func TestFewWideSendsAreEncodedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		topic := strings.Repeat("t", 500)
		addDurablesTo(t, log, topic, 200)
		slow := &waitingProposer{log, make(chan struct{}, 100), make(chan struct{})}
		b := log.Broker(t, func(c *broker.Config) { c.Proposer = slow })
		for range 20 {
			c := attach(t, b)
			go func() {
				if err := c.sess.Send(destinations(t, "/topic/"+topic), record.Message{Priority: 4}, "", ""); err == nil {
					_ = c.sess.Flush() // the test checks the stored copies
				}
			}()
		}
		synctest.Wait()
		waiting := len(slow.arrived)
		close(slow.proceed)
		synctest.Wait()
		require.LessOrEqual(t, waiting, 4)
		require.Equal(t, 20*200, storedCopies(log))
	})
}

// waitingProposer blocks each proposal until proceed is closed.
type waitingProposer struct {
	*brokertest.Log
	arrived, proceed chan struct{}
}

func (p *waitingProposer) Propose(b *record.Batch, done func(broker.Outcome)) {
	p.arrived <- struct{}{}
	<-p.proceed
	p.Log.Propose(b, done)
}

// The memory that a send allocates must not be the product of its headers and its copies.
func TestHeadersAreNotCopiedForEachReference(t *testing.T) {
	const subscriptions, headers = 1000, 900
	log := brokertest.NewLog()
	addDurablesTo(t, log, "VirtualTopic.v", subscriptions)
	appendRecord(t, log, record.TypeSubscribe, record.Subscribe{
		Name:        "Consumer.g.VirtualTopic.v",
		Destination: "VirtualTopic.v",
	}.AppendTo)
	c := attach(t, log.Broker(t))
	m := record.Message{Priority: 4}
	for i := range headers {
		m.Headers = append(m.Headers, record.HeaderField{Name: fmt.Sprint("h", i), Value: "v"})
	}
	allocated := func() uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		require.NoError(t, c.sess.Send(destinations(t, "/topic/VirtualTopic.v"), m, "", ""))
		require.NoError(t, c.sess.Drain())
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	allocated() // creates the queues and fills the cache
	require.Less(t, min(allocated(), allocated(), allocated()), uint64(subscriptions*headers*4))
}

func TestTopicMemoryCountsEachSubscriber(t *testing.T) {
	const subscribers, messages = 50, 10
	b := brokertest.NewLog().Broker(t)
	var all []*consumer
	for range subscribers {
		all = append(all, attach(t, b))
		all[len(all)-1].subscribeTo(t, "/topic/t", 1)
	}
	p := attach(t, b)
	for range messages {
		p.sendSized(t, "/topic/t", 1)
	}
	require.Greater(t, b.Stats().MemoryBytes, int64(subscribers*messages*150))
	for _, c := range all {
		require.NoError(t, c.sess.Close(false))
	}
	require.Zero(t, b.Stats().MemoryBytes)
}

// The goroutine that commits the batches of all clients must not add messages to many backlogs.
func TestCommitDoesNotWaitForManySubscribers(t *testing.T) {
	const subscribers, messages = 100, 100
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		for range subscribers {
			attach(t, b).subscribeTo(t, "/topic/t", 1)
		}
		p := &waitingClient{proceed: make(chan struct{})}
		s := b.NewSession(p)
		log.Hold()
		for range messages {
			require.NoError(t, s.Send(destinations(t, "/queue/q,/topic/t"), record.Message{Priority: 4}, "", ""))
		}
		require.NoError(t, s.Flush())
		committed := make(chan struct{}, 1)
		go func() {
			log.Release()
			committed <- struct{}{}
		}()
		synctest.Wait()
		returned := len(committed) == 1
		close(p.proceed)
		require.NoError(t, s.Drain())
		require.True(t, returned, "the commit waited for the publication and its answer")
		require.NoError(t, s.Close(false))
	})
}

// waitingClient blocks each answer until proceed is closed.
type waitingClient struct {
	broker.Client
	proceed chan struct{}
}

func (c *waitingClient) Answer([]broker.Op, broker.Outcome) { <-c.proceed }

func TestDeadLettersOfWideFanOutShareOneBody(t *testing.T) {
	for name, x := range map[string]struct {
		subscriptions, messages int
		ttl                     time.Duration
		long                    bool
	}{
		"expired on arrival":      {1500, 3, -time.Second, false},
		"same deadline":           {300, 3, time.Second, false},
		"same deadline, too many": {100, 400, time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			if x.long {
				batontest.Long(t, "dead-letters 40,000 copies")
			}
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				addDurablesTo(t, log, "t", x.subscriptions)
				c := attach(t, log.Broker(t, with(func(p *policy.Policy) { p.DeadLetter.Expired = true })))
				m := sharedMessage()
				c.sendSized(t, "/topic/t", 1) // creates the queues
				m.Deadline = time.Now().Add(x.ttl).UnixMilli()
				for range x.messages {
					require.NoError(t, c.sess.Send(destinations(t, "/topic/t"), m, "", ""))
				}
				require.NoError(t, c.sess.Finish())
				synctest.Sleep(2 * time.Second)
				require.Equal(t, x.subscriptions*x.messages, log.Depth("DLQ"))
				require.Equal(t, 2*x.messages, storedBodies(log))
			})
		})
	}
}

// pausingSink lets all other goroutines run after each enqueued message.
type pausingSink struct {
	*broker.Broker
	afterPause func()
}

func (s pausingSink) Enqueued(queue string, seq record.Sequence, at record.Position, size int, stored int64, e *record.Enqueue) {
	s.Broker.Enqueued(queue, seq, at, size, stored, e)
	synctest.Wait()
	s.afterPause()
}

// If each copy woke its consumer, a thousand consumers would take the CPU from the applier, and messages
// for other queues would wait until all copies were delivered.
func TestDeliveryStartsAfterApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		batch := record.NewBatch(0)
		c.subscribe(t, "q", broker.Individual, 10)
		synctest.Wait()
		for range 3 {
			batch.Add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: record.Message{Priority: 4}}.AppendTo)
		}
		end, _ := log.Applied()
		sink := pausingSink{b, func() { require.Zero(t, c.count()) }}
		require.NoError(t, log.Apply(batch.Seal(1, end, end, time.Now(), batch.BodyChecksum()), sink))
		c.next(t, 3)
	})
}

// slowExpiryIndex delays the expiry scan until proceed is closed.
type slowExpiryIndex struct {
	*brokertest.Log
	proceed chan struct{}
}

func (x slowExpiryIndex) DueBefore(t int64, after index.Due, limit int, match func(string) bool) ([]index.Due, error) {
	<-x.proceed
	return x.Log.DueBefore(t, after, limit, match)
}

// Consumers reach an expired message at different times, and can be ahead of the expiry scan.
func TestCopiesThatConsumersSkipShareOneDeadLetterBody(t *testing.T) {
	const groups, messages = 5, 3
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		slow := slowExpiryIndex{log, make(chan struct{})}
		resume := sync.OnceFunc(func() { close(slow.proceed) })
		defer resume()
		b := log.Broker(t, with(func(p *policy.Policy) { p.DeadLetter.Expired = true }),
			func(c *broker.Config) { c.Index = func() broker.Index { return slow } })
		c := attach(t, b)
		to := destinations(t, "/queue/0,/queue/1,/queue/2,/queue/3,/queue/4")
		m := record.Message{
			Priority: 4,
			Body:     append(make([]byte, 2000), sharedBody...),
			Deadline: time.Now().Add(time.Second).UnixMilli(),
		}
		for range messages {
			require.NoError(t, c.sess.Send(to, m, "", ""))
		}
		require.NoError(t, c.sess.Send(to, record.Message{Priority: 4}, "", ""))
		require.NoError(t, c.sess.Drain())
		synctest.Sleep(2 * time.Second)
		for i := range groups {
			c.subscribe(t, fmt.Sprint(i), broker.Individual, 1)
			require.Empty(t, c.next(t, 1)[0].Message.Body, "delivery does not wait for the scan")
			synctest.Wait()
		}
		resume()
		synctest.Wait()
		require.Equal(t, groups*messages, log.Depth("DLQ"))
		require.Equal(t, 2*messages, storedBodies(log))
		require.Zero(t, broker.SkippedBytes(b))
	})
}

// Subscribers reject a message a few milliseconds apart. Its body must not be stored once for each of them.
func TestCopiesRejectedInQuickSuccessionShareBodies(t *testing.T) {
	const queues = 60
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		var to []string
		for i := range queues {
			to = append(to, fmt.Sprint("q", i))
		}
		c := attach(t, b)
		require.NoError(t, c.sess.Send(destinations(t, strings.Join(to, ",")), sharedMessage(), "", ""))
		require.NoError(t, c.sess.Drain())
		for _, name := range to {
			sub := c.subscribe(t, name, broker.Individual, 1)
			require.NoError(t, c.sess.JMS.Reject(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "test", ""))
			synctest.Sleep(5 * time.Millisecond)
		}
		synctest.Sleep(time.Second)
		require.Equal(t, queues, log.Depth("DLQ"))
		require.LessOrEqual(t, storedBodies(log), 4)
	})
}
