package broker_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
)

// countedPlaces is the transport of a server that lets every connection wait.
type countedPlaces struct{ used atomic.Int32 }

func (p *countedPlaces) BeginWait() error {
	p.used.Add(1)
	return nil
}
func (p *countedPlaces) EndWait()                  { p.used.Add(-1) }
func (p *countedPlaces) CheckClient(time.Duration) {}

// withoutWaitingMemory runs a test on a broker whose queue "q" is full, and that has no memory for waiting sends.
func withoutWaitingMemory(t *testing.T, test func(*testing.T, *brokertest.Log, *broker.Broker)) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: time.Minute}), func(c *broker.Config) { c.WaitingBytes = 1 })
		attach(t, b).send(t, "q", "fills the queue")
		test(t, log, b)
	})
}

func TestRefusalForLackOfMemoryKeepsTheProducerConnected(t *testing.T) {
	withoutWaitingMemory(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
		p := attach(t, b)
		places := &countedPlaces{}
		p.sess.SetTransport(places)
		require.NoError(t, p.sess.Send(queueNamed("q"), kilobyteMessage, "", "r"))
		synctest.Wait()
		require.ErrorIs(t, p.outcomes()["r"], broker.ErrFull)
		require.Empty(t, p.evictions())
		require.Zero(t, places.used.Load())
	})
}

// A refusal would close the connection of a consumer.
func TestConfirmedSendOfAConsumerWaitsWithoutMemory(t *testing.T) {
	withoutWaitingMemory(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
		w := attach(t, b)
		w.subscribe(t, "in", broker.Individual, 1)
		require.NoError(t, w.sess.Send(queueNamed("q"), kilobyteMessage, "", "r"))
		synctest.Wait()
		require.Equal(t, 1, b.Stats().WaitingSends)
		require.Empty(t, w.evictions())
	})
}

func TestSendOfAnOpenConnectionDoesNotExceedTheLimit(t *testing.T) {
	withoutWaitingMemory(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		p := attach(t, b)
		p.sess.SetTransport(&countedPlaces{})
		require.NoError(t, p.sess.Send(queueNamed("q"), kilobyteMessage, "", ""))
		synctest.Sleep(2 * time.Second)
		require.Equal(t, 1, log.Depth("q"))
		require.Equal(t, 1, b.Stats().WaitingSends)
	})
}

func TestConfirmedSendWithoutAPlaceIsRefusedAtOnce(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		p := attach(f, f.b)
		p.sess.SetTransport(noPlace{})
		require.NoError(f, p.sess.Send(queueNamed("q"), kilobyteMessage, "", "r"))
		synctest.Wait()
		require.ErrorIs(f, p.outcomes()["r"], broker.ErrNoPlace)
		require.Len(f, p.evictions(), 1)
	})
}

func TestConnectionWithoutAPlaceStaysIfItsWaitEndsInTime(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		p := attach(f, f.b)
		p.sess.SetTransport(noPlace{})
		require.NoError(f, unansweredSends["send"](p.sess))
		synctest.Wait()
		require.Equal(f, 1, f.b.Stats().WaitingSends)
		f.free()
		synctest.Sleep(time.Minute)
		require.Equal(f, 1, f.log.Depth("q"))
		require.Empty(f, p.evictions())
	})
}

func TestWaitingSendsOfAConnectionShareOnePlace(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		p := attach(f, f.b)
		places := &countedPlaces{}
		p.sess.SetTransport(places)
		for range 3 {
			require.NoError(f, unansweredSends["send"](p.sess))
		}
		require.EqualValues(f, 1, places.used.Load())
		f.requireWaits(3)
		require.Zero(f, places.used.Load())
		require.Empty(f, p.evictions())
	})
}

// The exception tells the sender, and no acknowledgement of its JMS session waits behind the send.
func TestFailedSynchronousSendKeepsTheConnection(t *testing.T) {
	for name, later := range map[string]func(*fullOutput){
		"send of the same session": func(f *fullOutput) { f.worker.send(f, "out", "later") },
		"commit of another session": func(f *fullOutput) {
			f.worker.sess.JMS.SetSource(2, true)
			f.commit(1, "out")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFullOutput(t, "10s")
				f.worker.sess.JMS.SetSource(1, true)
				f.worker.send(t, "out", "blocked")
				synctest.Sleep(5 * time.Second)
				later(f)
				synctest.Sleep(6 * time.Second)
				require.ErrorIs(t, f.worker.outcomes()["blocked"], broker.ErrFull)
				require.Empty(t, f.worker.evictions())
				require.Equal(t, 1, f.b.Stats().WaitingSends)
			})
		})
	}
}

// The consumer's acknowledgements are not read meanwhile, and they might free the disk.
func TestLargeBodyOfAConsumerWaitsWithATimeLimit(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		w := attach(f, f.b)
		w.subscribe(f, "in", broker.Individual, 1)
		time.AfterFunc(time.Hour, f.free)
		began := time.Now()
		require.NoError(f, w.sess.AwaitSpace(queueNamed("q"), 1<<20, "", false))
		require.InDelta(f, 30*time.Second, time.Since(began), float64(time.Second))
		synctest.Sleep(2 * time.Hour)
	}, func(c *broker.Config) { c.WaitingBytes = 1 << 10 })
}

// The connection is closed only if it consumes the full queue, and if its wait hides the acknowledgements.
func TestConsumerThatDoesNotBlockItselfStaysConnected(t *testing.T) {
	for name, wait := range map[string]func(*testing.T, *consumer){
		"no acknowledgement waits": func(t *testing.T, c *consumer) {
			c.subscribe(t, "q", broker.Individual, 1)
			c.next(t, 1)
			c.sendMany(queueNamed("q"), 5, 1000)
		},
		"a confirmation waits, and the consumer has another queue": func(t *testing.T, c *consumer) {
			c.subscribe(t, "in", broker.Individual, 1)
			c.next(t, 1)
			c.sendMany(queueNamed("q"), 1, 1000)
			c.send(t, "other", "behind")
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachFullLimit(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
				c := attach(t, b)
				wait(t, c)
				synctest.Sleep(2 * time.Minute)
				require.Positive(t, b.Stats().WaitingSends)
				require.Empty(t, c.evictions())
			})
		})
	}
}

// A worker acknowledges only after the confirmation of its result.
func TestConsumerWhoseConfirmationWaitsBehindItsSendsIsDisconnected(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
		c := attach(t, b)
		c.subscribe(t, "q", broker.Individual, 1)
		c.next(t, 1)
		c.sendMany(queueNamed("q"), 5, 1000)
		c.send(t, "other", "behind")
		synctest.Sleep(time.Minute)
		require.Contains(t, fmt.Sprint(c.evictions()), "wait behind its own sends")
	})
}

func TestSelfBlockedSendWithATimeLimitGetsAllOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		log.Enqueue("q", jobMessage("old", 1000))
		b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: 5 * time.Minute}))
		c := attach(t, b)
		c.ackOne(t, "q", func() { c.sendMany(queueNamed("q"), 5, 1000) })
		synctest.Sleep(4 * time.Minute)
		require.Positive(t, b.Stats().WaitingSends)
		require.Empty(t, c.evictions())
	})
}

// Only the full queue counts, although the connection does not consume the other destination.
func TestSelfBlockedSendToTwoQueuesClosesTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		for range 3 {
			log.Enqueue("q", jobMessage("old", 1000))
		}
		c := attach(t, log.Broker(t, limited(policy.Limits{Messages: 3, Wait: policy.Unlimited})))
		c.ackOne(t, "q", func() { c.sendMany(append(queueNamed("q"), queueNamed("other")...), 5, 1000) })
		synctest.Sleep(time.Minute)
		require.Contains(t, fmt.Sprint(c.evictions()), "wait behind its own sends")
	})
}

// The producer has not learned that the send was accepted, and sends it again.
func TestConfirmedSendWithoutMemoryEndsWithItsConnection(t *testing.T) {
	withoutWaitingMemory(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		w := attach(t, b)
		w.subscribe(t, "in", broker.Individual, 1)
		require.NoError(t, w.sess.Send(queueNamed("q"), kilobyteMessage, "", "r"))
		require.NoError(t, w.sess.Close(false))
		synctest.Wait()
		require.Zero(t, b.Stats().WaitingSends)
		require.Equal(t, 1, log.Depth("q"))
	})
}

func TestRefusedSendClosesAConsumerUnlessItsThreadGetsTheError(t *testing.T) {
	for synchronous, evictions := range map[bool]int{true: 0, false: 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFullOutput(t, "10s")
			f.worker.sess.JMS.SetSource(1, synchronous)
			f.worker.sess.SendFailed(broker.ErrBusy)
			f.worker.sess.SendFailed(broker.ErrBusy)
			require.Len(t, f.worker.evictions(), evictions)
		})
	}
}

func TestFinishFailsIfASendOfADepartedClientStillWaits(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		p := attach(f, f.b)
		require.NoError(f, unansweredSends["send"](p.sess))
		p.sess.Depart()
		require.ErrorIs(f, p.sess.Finish(), broker.ErrClosed)
		f.requireWaits(1)
	})
}
