package broker_test

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// fullStore returns a broker with ActiveMQ's policy and the given rules. The queue "filler" has
// filled its store, and many small queues have used up the reserve.
func fullStore(t *testing.T, rules string, change func(*broker.Config)) *broker.Broker {
	like, err := policy.Like("activemq")
	require.NoError(t, err)
	table, err := policy.Parse([]byte("destinations: ["+rules+"]"), like)
	require.NoError(t, err)
	b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
		c.Policies = table.WithFallback(like)
		c.StoreBytes = 1 << 20
		change(c)
	})
	t.Cleanup(b.Close)
	attach(t, b).send(t, "filler", strings.Repeat("x", 1<<20))
	hostile := attach(t, b)
	for i := 0; b.Stats().WaitingSends == 0; i++ {
		hostile.send(t, fmt.Sprint("small", i), strings.Repeat("x", 900))
	}
	hostile.sess.Abort()
	synctest.Sleep(time.Second)
	return b
}

// freeStore consumes the message that has filled the store.
func freeStore(t *testing.T, b *broker.Broker) {
	c := attach(t, b)
	sub := c.subscribe(t, "filler", broker.Individual, 1)
	d := c.next(t, 1)[0]
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
	require.NoError(t, c.sess.Flush())
	synctest.Sleep(time.Second)
}

var kilobyteMessage = record.Message{Priority: 4, Body: make([]byte, 1000)}

// sendAndEnd sends one message in a transaction, and ends the transaction.
func sendAndEnd(s *broker.Session, name string, end func() error) error {
	err := s.Begin(name, "")
	if err != nil {
		return err
	}
	err = s.Send(queueNamed("q"), kilobyteMessage, name, "")
	if err != nil {
		return err
	}
	return end()
}

func prepareOne(s *broker.Session, name string) error {
	return sendAndEnd(s, name, func() error {
		_, err := s.XA.Prepare(name, name)
		return err
	})
}

// storingOperations holds each way in which a producer adds to the store.
var storingOperations = map[string]func(s *broker.Session, receipt string) error{
	"send": func(s *broker.Session, receipt string) error {
		return s.Send(queueNamed("q"), kilobyteMessage, "", receipt)
	},
	"virtual topic": func(s *broker.Session, receipt string) error {
		to := []destination.Destination{{Kind: destination.Topic, Name: "VirtualTopic.t"}}
		return s.Send(to, kilobyteMessage, "", receipt)
	},
	"scheduled send": func(s *broker.Session, receipt string) error {
		plan := deliverytime.Plan{Delay: time.Hour.Milliseconds()}
		return s.Schedules.Send(queueNamed("q"), kilobyteMessage, plan, "", receipt)
	},
	"commit": func(s *broker.Session, receipt string) error {
		return sendAndEnd(s, receipt, func() error { return s.Commit(receipt, receipt) })
	},
	"XA prepare": prepareOne,
}

// withGroup declares a consumer queue of the virtual topic in storingOperations.
func withGroup(t *testing.T, b *broker.Broker) {
	attach(t, b).subscribe(t, "Consumer.a.VirtualTopic.t", broker.Individual, 1)
	synctest.Wait()
}

// With an unlimited wait, no budget makes a send fail, and the waiting sends stay within the budgets.
func TestUnlimitedWaitRefusesNoSend(t *testing.T) {
	const sends = 50
	budgets := map[string]func(*broker.Config){
		"connection's count": func(c *broker.Config) { c.InFlight = 3 },
		"connection's bytes": func(c *broker.Config) { c.InFlightBytes = 8000 },
		"all connections":    func(c *broker.Config) { c.WaitingBytes = 8000 },
	}
	for kind, operation := range storingOperations {
		for budget, change := range budgets {
			t.Run(kind+"/"+budget, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := fullStore(t, "", change)
					withGroup(t, b)
					p := attach(t, b)
					p.subscribe(t, "replies", broker.Individual, 1)
					done := make(chan error, 1)
					go func() {
						var err error
						for i := 0; i < sends && err == nil; i++ {
							err = cmp.Or(operation(p.sess, strconv.Itoa(i)), p.awaitRoom())
						}
						done <- err
					}()
					synctest.Sleep(2 * time.Minute)
					require.Empty(t, done, "the session accepted all operations")
					require.Less(t, b.Stats().WaitingBytes, int64(20_000))
					freeStore(t, b)
					require.NoError(t, <-done)
					require.NoError(t, p.sess.Finish())
					outcomes := p.outcomes()
					for i := range sends {
						require.Contains(t, outcomes, strconv.Itoa(i))
						require.NoError(t, outcomes[strconv.Itoa(i)])
					}
					require.Zero(t, b.Stats().WaitingBytes)
				})
			})
		}
	}
}

// The wait of a destination applies to a full store, even if the destination has no limit of its own.
func TestWaitOfDestinationAppliesToFullStore(t *testing.T) {
	for kind, operation := range storingOperations {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := fullStore(t, "{match: /queue/>, limits: {wait: 3s}}", func(*broker.Config) {})
				withGroup(t, b)
				p := attach(t, b)
				began := time.Now()
				require.NoError(t, operation(p.sess, "r"))
				require.NoError(t, p.sess.Finish())
				require.ErrorIs(t, p.outcomes()["r"], broker.ErrFull)
				require.Equal(t, 3*time.Second, time.Since(began))
			})
		})
	}
}

// Waiting commits count as waiting sends, and leave the transaction memory to other clients.
func TestWaitingCommitsFreeTransactionMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := fullStore(t, "", func(c *broker.Config) { c.TransactionMemory = 32 << 10 })
		p := attach(t, b)
		for i := range 100 {
			require.NoError(t, storingOperations["commit"](p.sess, fmt.Sprint(i)))
		}
		require.Zero(t, b.Stats().TransactionBytes)
		freeStore(t, b)
		require.EqualValues(t, 100, row(b, "q").Depth)
		require.Zero(t, b.Stats().TransactionBytes)
	})
}

// A transaction manager can give up a prepare that waits. The transaction must not be prepared later.
func TestWaitingPrepareIsCanceled(t *testing.T) {
	for name, giveUp := range map[string]func(*testing.T, *broker.Broker, *consumer){
		"rollback on another connection": func(t *testing.T, b *broker.Broker, _ *consumer) {
			require.True(t, attach(t, b).sess.XA.CancelPrepare("x"))
		},
		"disconnect": func(t *testing.T, _ *broker.Broker, p *consumer) {
			require.NoError(t, p.sess.Close(true))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := fullStore(t, "", func(*broker.Config) {})
				p := attach(t, b)
				require.NoError(t, prepareOne(p.sess, "x"))
				giveUp(t, b, p)
				freeStore(t, b)
				require.ErrorIs(t, p.outcomes()["x"], broker.ErrTransaction)
				require.Empty(t, attach(t, b).sess.XA.Prepared())
				require.Zero(t, b.Stats().TransactionBytes)
			})
		})
	}
}
