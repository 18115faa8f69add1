package broker_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

func limited(l policy.Limits) func(*broker.Config) {
	return with(func(p *policy.Policy) { p.Limits, p.Redelivery.Delay = l, 0 })
}

func (c *consumer) send(t testing.TB, queue, body string) {
	t.Helper()
	receipt := body[:min(len(body), 64)] // a long receipt ID counts against the limits
	require.NoError(t, c.sess.Send(queueNamed(queue), record.Message{Priority: 4, Body: []byte(body)}, "", receipt))
	require.NoError(t, c.sess.Flush())
}

// awaitRoom pauses like a server between two frames.
func (c *consumer) awaitRoom() error { return c.sess.AwaitRoom(func() {}) }

func (c *consumer) outcomes() map[string]error {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := map[string]error{}
	for i, r := range c.settled {
		m[r] = c.errs[i]
	}
	return m
}

func row(b *broker.Broker, name string) (found adminapi.Queue) {
	for _, q := range b.Admin().Snapshot() {
		if q.Name == name {
			found = q
		}
	}
	return found
}

// A full queue blocks its producers, which resume in order. Other queues are not affected.
func TestFullQueueBlocksProducers(t *testing.T) {
	for name, limits := range map[string]policy.Limits{
		"message limit": {Messages: 5, Wait: time.Minute},
		"byte limit":    {Bytes: 300, Wait: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t, limited(limits))
				p := attach(t, b)
				other := attach(t, b)
				c := attach(t, b)
				for i := range 20 {
					p.send(t, "q", fmt.Sprintf("m%02d", i))
				}
				synctest.Wait()
				held := log.Depth("q")
				require.LessOrEqual(t, held, 6)
				require.GreaterOrEqual(t, held, 4)
				require.Len(t, p.outcomes(), held)
				q := row(b, "q")
				require.Equal(t, 1, q.BlockedProducers)
				require.True(t, strings.HasPrefix(q.Blocked, `queue "q" is full`), "they wait, nothing was refused yet: %s", q.Blocked)
				other.send(t, "r", "x")
				require.Equal(t, 1, log.Depth("r"))

				sub := c.subscribe(t, "q", broker.Individual, 1)
				for i := range 20 {
					d := c.next(t, 1)[0]
					require.Equal(t, fmt.Sprintf("m%02d", i), string(d.Message.Body))
					require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
					require.NoError(t, c.sess.Flush())
					synctest.Wait()
					require.LessOrEqual(t, log.Depth("q"), held)
				}
				for receipt, err := range p.outcomes() {
					require.NoError(t, err, receipt)
				}
				require.Len(t, p.outcomes(), 20)
				require.Empty(t, row(b, "q").Blocked)
				b.Close()
			})
		})
	}
}

// A connection can send to a full queue that it consumes from.
func TestSendsToOwnFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, limited(policy.Limits{Messages: 3, Wait: time.Minute}))
		c := attach(t, b)
		sub := c.subscribe(t, "q", broker.Individual, 1)
		for i := range 3 {
			c.send(t, "q", fmt.Sprint(i))
		}
		for i := range 200 { // each message is forwarded while the queue is full
			c.send(t, "q", fmt.Sprint(3+i))
			d := c.next(t, 1)[0]
			require.Equal(t, fmt.Sprint(i), string(d.Message.Body))
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
			require.NoError(t, c.sess.Flush())
		}
		synctest.Wait()
		require.Equal(t, 3, log.Depth("q"))
		b.Close()
	})
}

func TestSendToFullQueueTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: 10 * time.Second}))
		p := attach(t, b)
		p.send(t, "q", "first")
		began := time.Now()
		p.send(t, "q", "second")
		p.send(t, "r", "third")
		require.NoError(t, p.sess.Finish())
		require.Equal(t, 10*time.Second, time.Since(began))
		out := p.outcomes()
		require.NoError(t, out["first"])
		require.ErrorIs(t, out["second"], broker.ErrFull)
		require.ErrorContains(t, out["second"], `queue "q" is full (1 messages, limit 1)`)
		require.NoError(t, out["third"])
		require.Equal(t, 1, log.Depth("q"))
		require.Empty(t, row(b, "q").Blocked)
		b.Close()
	})
}

// An empty queue accepts a message that is larger than its limit.
func TestEmptyQueueAcceptsOversizedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, limited(policy.Limits{Bytes: 100, Wait: time.Second}))
		p := attach(t, b)
		p.send(t, "q", strings.Repeat("x", 1000))
		p.send(t, "q", "y")
		require.NoError(t, p.sess.Finish())
		require.Equal(t, 1, log.Depth("q"))
		b.Close()
	})
}

// Blocked sends of a disconnected client are stored if room appears in time. Only the end of the
// leadership cancels them.
func TestBlockedSendsSurviveDisconnect(t *testing.T) {
	for _, leads := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: time.Hour}))
			p, c := attach(t, b), attach(t, b)
			p.send(t, "q", "0")
			require.NoError(t, p.sess.Begin("t", ""))
			require.NoError(t, p.sess.Send(queueNamed("q"), record.Message{Priority: 4, Body: []byte("1")}, "t", ""))
			require.NoError(t, p.sess.Commit("t", ""))
			p.send(t, "q", "2")
			synctest.Wait()
			require.Equal(t, 1, row(b, "q").BlockedProducers)
			require.NoError(t, p.sess.Leave(true))
			require.NoError(t, p.sess.Close(true))
			synctest.Wait()
			require.Equal(t, 1, row(b, "q").BlockedProducers)
			if leads {
				sub := c.subscribe(t, "q", broker.Individual, 1)
				for i := range 3 {
					d := c.next(t, 1)[0]
					require.Equal(t, fmt.Sprint(i), string(d.Message.Body))
					require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
					require.NoError(t, c.sess.Flush())
				}
			} else {
				p.sess.Abort()
			}
			synctest.Wait()
			require.Zero(t, row(b, "q").BlockedProducers)
			require.Zero(t, b.Stats().TransactionBytes)
			b.Close()
		})
	}
}

// Memory is bounded when a client pipelines sends to a full queue.
func TestBlockedSendsAreBoundedPerSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) {
			limited(policy.Limits{Messages: 1, Wait: time.Minute})(c)
			c.InFlightBytes = 30_000
		})
		p := attach(t, b)
		sent := 0
		var reader sync.WaitGroup
		reader.Go(func() {
			for range 100 {
				err := p.sess.Send(queueNamed("q"), record.Message{Priority: 4, Body: make([]byte, 1000)}, "", "")
				if err != nil || p.awaitRoom() != nil {
					return
				}
				sent++
			}
		})
		synctest.Wait()
		require.Greater(t, sent, 5)
		require.Less(t, sent, 15)
		p.sess.Abort()
		reader.Wait()
		b.Close()
	})
}

// The uncommitted bytes of all sessions are bounded, but acks still proceed.
func TestProposalsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) { c.ProposalBytes = 100_000 })
		c := attach(t, b)
		sub := c.subscribe(t, "q", broker.Individual, 10)
		c.send(t, "q", "x")
		d := c.next(t, 1)[0]
		log.Hold()
		var producers sync.WaitGroup
		for range 10 {
			p := attach(t, b)
			producers.Go(func() { p.send(t, "r", strings.Repeat("x", 40_000)) })
		}
		synctest.Wait()
		require.Equal(t, 2, log.Waiting())
		require.Equal(t, 8, b.Stats().BlockedProposals)
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
		require.Equal(t, 3, log.Waiting())
		log.Release()
		producers.Wait()
		synctest.Wait()
		require.Equal(t, 10, log.Depth("r"))
		require.Zero(t, b.Stats().ProposalBytes)
		b.Close()
	})
}

func TestFullStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) { c.StoreBytes = 5000 })
		p, c := attach(t, b), attach(t, b)
		p.send(t, "a", strings.Repeat("x", 3000))
		p.send(t, "b", strings.Repeat("x", 3000))
		synctest.Sleep(time.Second)
		to, err := destination.Append(nil, "/topic/t")
		require.NoError(t, err)
		require.NoError(t, p.sess.Send(to, record.Message{}, "", "published"))
		require.NoError(t, p.sess.Flush())
		require.Contains(t, p.outcomes(), "published", "what is not stored needs no room")
		p.send(t, "b", "waits")
		synctest.Sleep(time.Second)
		require.Equal(t, 1, log.Depth("b"))
		require.Contains(t, b.Stats().StoreFull, "limit 5000")
		sub := c.subscribe(t, "a", broker.Individual, 1)
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
		synctest.Sleep(time.Second)
		require.Equal(t, 2, log.Depth("b"))
		require.Empty(t, b.Stats().StoreFull)
		b.Close()
	})
}

// Operations that were not yet flushed are proposed before a blocked send.
func TestBlockedSendFollowsUnflushedSends(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: time.Minute}))
	p, c := attach(t, b), attach(t, b)
	sub := c.subscribe(t, "q", broker.Individual, 1)
	const n = 300
	for i := range n {
		require.NoError(t, p.sess.Send(queueNamed("q"), record.Message{Priority: 4, Body: []byte(fmt.Sprint(i))}, "", ""))
	}
	require.NoError(t, p.sess.Flush())
	for i := range n {
		d := c.next(t, 1)[0]
		require.Equal(t, fmt.Sprint(i), string(d.Message.Body))
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
	}
}

// A consumer that does not ack, or does not read, does not delay other consumers.
func TestSlowConsumersDoNotBlockOthers(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	lazy := attach(t, b)
	deaf := attach(t, b)
	busy := attach(t, b)
	deaf.room = 1
	lazy.subscribe(t, "q", broker.Individual, 5)
	deaf.subscribe(t, "q", broker.Individual, 1000)
	sub := busy.subscribe(t, "q", broker.Individual, 3)
	attach(t, b).publish(t, "q", 1, 500)
	for range 500 - 5 - 1 {
		d := busy.next(t, 1)[0]
		require.NoError(t, busy.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, busy.sess.Flush())
	}
	require.Equal(t, 6, log.Depth("q"))
	require.Equal(t, []int{5, 1}, []int{lazy.count(), deaf.count()})
}

// Rejected or rolled-back sends do not create queues.
func TestRejectedSendCreatesNoQueue(t *testing.T) {
	for name, limits := range map[string]policy.Limits{"bounded queue": {Messages: 5}, "unbounded queue": {}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t, limited(limits))
				p := attach(t, b)
				for i := range 20 {
					require.NoError(t, p.sess.Begin("t", ""))
					require.NoError(t, p.sess.Send(queueNamed(fmt.Sprint("rolled-back-", i)), record.Message{Priority: 4}, "t", ""))
					require.NoError(t, p.sess.Rollback("t", ""))
					log.FailProposals(broker.ErrDiskFull)
					p.send(t, fmt.Sprint("refused-", i), "x")
					synctest.Wait()
					log.FailProposals(nil)
				}
				p.send(t, "q", "x")
				synctest.Wait()
				rows := b.Admin().Snapshot()
				require.Len(t, rows, 1)
				require.Equal(t, "q", rows[0].Name)
				b.Close()
			})
		})
	}
}
