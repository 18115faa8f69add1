package broker_test

import (
	"fmt"
	"strings"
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
	"baton/store/space"
)

// A fullDisk is a broker with default policies whose disk is full until free is called.
type fullDisk struct {
	*testing.T
	log    *brokertest.Log
	b      *broker.Broker
	isFull atomic.Bool
}

// withFullDisk runs a test. The topic "t" has a durable subscription.
func withFullDisk(t *testing.T, test func(*fullDisk), change ...func(*broker.Config)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fullDisk{T: t, log: brokertest.NewLog()}
		f.b = f.log.Broker(t, append(change, func(c *broker.Config) {
			c.Space = func() space.State { return space.State{Exhausted: f.isFull.Load()} }
		})...)
		c := attach(t, f.b)
		c.sess.Identity.SetClientID("app")
		c.start(t, broker.SubscribeOptions{From: destinations(t, "/topic/t"), Durable: "s"})
		f.isFull.Store(true)
		f.b.CheckDisk()
		test(f)
	})
}

func (f *fullDisk) free() {
	f.isFull.Store(false)
	f.log.FailProposals(nil)
	f.b.CheckDisk()
	synctest.Sleep(time.Second)
}

// requireWaits checks that n sends still wait after an hour, and are stored when there is space.
func (f *fullDisk) requireWaits(n int) {
	f.Helper()
	synctest.Sleep(time.Hour)
	require.Equal(f, n, f.b.Stats().WaitingSends)
	before := f.log.TotalLiveBytes()
	f.free()
	require.Zero(f, f.b.Stats().WaitingSends)
	require.GreaterOrEqual(f, int(f.log.TotalLiveBytes()-before), n*len(kilobyteMessage.Body))
}

func commitTo(s *broker.Session, to []destination.Destination) error {
	if err := s.Begin("t", ""); err != nil {
		return err
	}
	if err := s.Send(to, kilobyteMessage, "t", "a receipt in the transaction confirms nothing"); err != nil {
		return err
	}
	return s.Commit("t", "")
}

var durableTopic = []destination.Destination{{Kind: destination.Topic, Name: "t"}}

// unansweredSends holds each way to store a message without requesting the outcome.
var unansweredSends = map[string]func(*broker.Session) error{
	"send":              func(s *broker.Session) error { return s.Send(queueNamed("q"), kilobyteMessage, "", "") },
	"durable topic":     func(s *broker.Session) error { return s.Send(durableTopic, kilobyteMessage, "", "") },
	"commit":            func(s *broker.Session) error { return commitTo(s, queueNamed("q")) },
	"commit to a topic": func(s *broker.Session) error { return commitTo(s, durableTopic) },
	"scheduled send": func(s *broker.Session) error {
		return s.Schedules.Send(queueNamed("q"), kilobyteMessage, deliverytime.Plan{Delay: 1e9}, "", "")
	},
	"asynchronous JMS send with a producer window": func(s *broker.Session) error {
		s.JMS.SetSource(0, false)
		return s.Send(queueNamed("q"), kilobyteMessage, "", "frees the window")
	},
}

func TestUnansweredSendOfAClosedClientWaitsForTheDisk(t *testing.T) {
	for name, send := range unansweredSends {
		t.Run(name, func(t *testing.T) {
			withFullDisk(t, func(f *fullDisk) {
				p := attach(f, f.b)
				require.NoError(f, send(p.sess))
				require.NoError(f, p.sess.Close(false))
				f.requireWaits(1)
			})
		})
	}
}

func TestUnansweredSendWaitsWithoutMemory(t *testing.T) {
	noMemory := func(c *broker.Config) {
		c.WaitingBytes = 1
		c.TransactionMemory = 10_000
	}
	for name, send := range unansweredSends {
		t.Run(name, func(t *testing.T) {
			withFullDisk(t, func(f *fullDisk) {
				other := attach(f, f.b)
				for _, tx := range sequence(3) {
					require.NoError(f, other.sess.Begin(tx, ""))
				}
				require.NoError(f, send(attach(f, f.b).sess))
				f.requireWaits(1)
			}, noMemory)
		})
	}
}

func TestUnansweredSendOutlastsRefusalsOfTheLog(t *testing.T) {
	for _, refusal := range []error{broker.ErrDiskFull, broker.ErrBusy} {
		for name, send := range unansweredSends {
			t.Run(name, func(t *testing.T) {
				withFullDisk(t, func(f *fullDisk) {
					f.free()
					f.log.FailProposals(refusal)
					p := attach(f, f.b)
					go func() {
						require.NoError(f, send(p.sess))
						require.NoError(f, p.sess.Flush())
					}()
					synctest.Wait()
					require.False(f, f.b.SendWaits().Waiting, "the leader must not count as stalled")
					f.requireWaits(1)
				})
			})
		}
	}
}

func TestExplicitWaitAppliesToUnansweredSends(t *testing.T) {
	explicit := func(p *policy.Policy) { p.Limits.Wait = 30 * time.Second }
	for name, send := range unansweredSends {
		t.Run(name, func(t *testing.T) {
			withFullDisk(t, func(f *fullDisk) {
				require.NoError(f, send(attach(f, f.b).sess))
				synctest.Sleep(time.Hour)
				require.Zero(f, f.b.Stats().WaitingSends)
			}, with(explicit))
		})
	}
	t.Run("after a reload", func(t *testing.T) {
		withFullDisk(t, func(f *fullDisk) {
			p := attach(f, f.b)
			require.NoError(f, unansweredSends["send"](p.sess))
			synctest.Sleep(time.Hour)
			f.b.SetLimits(0, brokertest.Policies(explicit))
			requireRefusalAfter(f, p, "", 30*time.Second)
		})
	})
}

func requireRefusalAfter(f *fullDisk, c *consumer, receipt string, wait time.Duration) {
	f.Helper()
	synctest.Sleep(wait - time.Second)
	require.NoError(f, c.outcomes()[receipt])
	synctest.Sleep(2 * time.Second)
	require.ErrorIs(f, c.outcomes()[receipt], broker.ErrFull)
}

func TestSendWithAReceiptFailsOnlyIfItIsFirstInLine(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		p := attach(f, f.b)
		for _, receipt := range []string{"first", "", "behind"} {
			require.NoError(f, p.sess.Send(queueNamed("q"), kilobyteMessage, "", receipt))
		}
		requireRefusalAfter(f, p, "first", 30*time.Second)
		f.requireWaits(2)
		require.Contains(f, p.outcomes(), "behind")
	})
}

// Each way to pause the reader starts the time limit, also if the connection consumes only since the send.
func TestWaitThatHidesAcknowledgementsEnds(t *testing.T) {
	const listMax, largeBytes = 4, 1 << 20
	small := func(c *broker.Config) {
		c.InFlight = listMax
		c.BatchRecords = listMax
		c.WaitingBytes = largeBytes
	}
	for name, pause := range map[string]func(*broker.Session){
		"full list": func(s *broker.Session) {
			for range listMax {
				_ = unansweredSends["send"](s)
			}
		},
		"large body": func(s *broker.Session) { _ = s.AwaitSpace(queueNamed("q"), largeBytes, "", false) },
	} {
		t.Run(name, func(t *testing.T) {
			withFullDisk(t, func(f *fullDisk) {
				w := attach(f, f.b)
				require.NoError(f, unansweredSends["send"](w.sess))
				synctest.Wait()
				w.subscribe(f, "in", broker.Individual, 1)
				synctest.Sleep(time.Hour)
				go pause(w.sess)
				requireRefusalAfter(f, w, "", 30*time.Second)
				require.Len(f, w.evictions(), 1)
				f.free()
			}, small)
		})
	}
}

func TestLargeBodyIsReadOnlyWhenItCanBeAnsweredOrStored(t *testing.T) {
	for hasReceipt, want := range map[bool]time.Duration{true: 30 * time.Second, false: time.Hour} {
		withFullDisk(t, func(f *fullDisk) {
			time.AfterFunc(time.Hour, f.free)
			began := time.Now()
			require.NoError(f, attach(f, f.b).sess.AwaitSpace(queueNamed("q"), 1<<20, "", hasReceipt))
			require.InDelta(f, want, time.Since(began), float64(time.Second))
			synctest.Sleep(2 * time.Hour)
		}, func(c *broker.Config) { c.WaitingBytes = 1 << 10 })
	}
}

// noPlace is the transport of a server in which too many connections wait.
type noPlace struct{}

func (noPlace) BeginWait() error          { return fmt.Errorf("%w (test)", broker.ErrNoPlace) }
func (noPlace) EndWait()                  { panic("the connection has no place") }
func (noPlace) CheckClient(time.Duration) {}

func TestUnansweredSendWaitsWithoutAPlace(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		script, application := attach(f, f.b), attach(f, f.b)
		for _, p := range []*consumer{script, application} {
			p.sess.SetTransport(noPlace{})
			for range 3 {
				require.NoError(f, unansweredSends["send"](p.sess))
			}
		}
		require.NoError(f, script.sess.Close(false))
		synctest.Sleep(2 * time.Second)
		require.Empty(f, script.evictions())
		require.Contains(f, strings.Join(application.evictions(), ""), "too many connections")
		f.requireWaits(6)
	})
}

// A connection whose consumers have ended has no acknowledgement to hide, unless a transaction or the wait list holds one.
func TestUnansweredSendOfAFormerConsumer(t *testing.T) {
	const listMax = 4
	small := func(c *broker.Config) {
		c.InFlight = listMax
		c.BatchRecords = listMax
	}
	// receive returns a connection that has received a message before the disk became full.
	receive := func(f *fullDisk) (*consumer, broker.Delivery) {
		f.free()
		w := attach(f, f.b)
		w.subscribe(f, "in", broker.Individual, 1)
		w.publish(f, "in", 1, 1)
		d := w.next(f, 1)[0]
		f.isFull.Store(true)
		f.b.CheckDisk()
		return w, d
	}
	fillList := func(f *fullDisk, w *consumer, send func(*broker.Session) error) {
		for range listMax + 1 {
			require.NoError(f, send(w.sess))
		}
	}
	for name, send := range unansweredSends {
		t.Run(name, func(t *testing.T) {
			withFullDisk(t, func(f *fullDisk) {
				w, d := receive(f)
				w.sess.Unsubscribe(d.Subscription)
				w.subscribeTo(f, "/topic/events", 1)
				fillList(f, w, send)
				f.requireWaits(listMax + 1)
				require.Empty(f, w.evictions())
			}, small)
		})
	}
	for name, tx := range map[string]string{"waiting acknowledgement": "", "acknowledgement in an open transaction": "tx"} {
		t.Run(name, func(t *testing.T) {
			withFullDisk(t, func(f *fullDisk) {
				w, d := receive(f)
				if tx != "" {
					require.NoError(f, w.sess.Begin(tx, ""))
				}
				require.NoError(f, unansweredSends["send"](w.sess))
				require.NoError(f, w.sess.Ack(d.Subscription, broker.Ref{Tag: d.Tag}, tx, ""))
				w.sess.Unsubscribe(d.Subscription)
				fillList(f, w, unansweredSends["send"])
				synctest.Sleep(31 * time.Second)
				require.Len(f, w.evictions(), 1)
				f.free()
			}, small)
		})
	}
}

func TestLargeBodyOfAFormerConsumerWaits(t *testing.T) {
	for name, end := range map[string]func(*broker.Session, *broker.Subscription){
		"unsubscribed": (*broker.Session).Unsubscribe,
		"gone":         func(s *broker.Session, _ *broker.Subscription) { s.Depart() },
	} {
		t.Run(name, func(t *testing.T) {
			withFullDisk(t, func(f *fullDisk) {
				w := attach(f, f.b)
				end(w.sess, w.subscribe(f, "in", broker.Individual, 1))
				time.AfterFunc(time.Hour, f.free)
				began := time.Now()
				require.NoError(f, w.sess.AwaitSpace(queueNamed("q"), 1<<20, "", false))
				require.InDelta(f, time.Hour, time.Since(began), float64(time.Second))
				synctest.Sleep(2 * time.Hour)
			}, func(c *broker.Config) { c.WaitingBytes = 1 << 10 })
		})
	}
}

// The wait for the disk has no time limit, so it must not count toward that of a backlog.
func TestWaitForABacklogStartsAfterTheWaitForTheDisk(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		f.free()
		slow := attach(f, f.b)
		slow.subscribeTo(f, "/topic/t", 1)
		attach(f, f.b).sendMany(durableTopic, 2, 10)
		f.isFull.Store(true)
		f.b.CheckDisk()
		attach(f, f.b).sendMany(durableTopic, 1, 10)
		synctest.Sleep(time.Hour)
		f.free()
		require.Equal(f, 1, f.b.Stats().WaitingSends)
		require.Len(f, slow.drain(f.T), 3)
	}, with(func(p *policy.Policy) {
		p.SlowSubscriber = policy.SlowSubscriber{Action: policy.Block, Messages: 1, Timeout: time.Minute}
	}))
}
