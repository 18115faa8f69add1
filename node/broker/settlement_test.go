package broker_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A settlementTest has a consumer that has received the only message of the queue q.
type settlementTest struct {
	*consumer
	log    *brokertest.Log
	broker *broker.Broker
	sub    *broker.Subscription
	ref    broker.Ref
}

func runSettlementTest(t *testing.T, name string, mode broker.Mode, test func(*testing.T, settlementTest), change ...func(*broker.Config)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t, change...)
			c := attach(t, b)
			c.publish(t, "q", 1, 1)
			sub := c.subscribe(t, "q", mode, 1)
			test(t, settlementTest{c, log, b, sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}})
		})
	})
}

// begin starts the transaction tx with one send to the queue out.
func (s settlementTest) begin(t *testing.T) {
	require.NoError(t, s.sess.Begin("tx", ""))
	require.NoError(t, s.sess.Send(queueNamed("out"), record.Message{Priority: 4}, "tx", ""))
}

// requireState checks the depths of q and out, and the number of redeliveries to the consumer.
func (s settlementTest) requireState(t *testing.T, q, out, redelivered int) {
	t.Helper()
	require.NoError(t, s.sess.Flush())
	synctest.Wait()
	require.Equal(t, []int{q, out, redelivered}, []int{s.log.Depth("q"), s.log.Depth("out"), s.count()})
}

func TestNackInATransactionRequeuesAtTheCommit(t *testing.T) {
	runSettlementTest(t, "nack", broker.Individual, func(t *testing.T, s settlementTest) {
		s.begin(t)
		require.NoError(t, s.sess.Nack(s.sub, s.ref, "tx", ""))
		require.ErrorIs(t, s.sess.Ack(s.sub, s.ref, "", ""), broker.ErrUnknownMessage)
		s.requireState(t, 1, 0, 0)
		require.NoError(t, s.sess.Commit("tx", ""))
		s.requireState(t, 1, 1, 1)
	})
}

func TestTransactionWithALateAckCannotCommit(t *testing.T) {
	runSettlementTest(t, "late", broker.Individual, func(t *testing.T, s settlementTest) {
		s.begin(t)
		require.NoError(t, s.sess.Ack(s.sub, s.ref, "tx", ""))
		require.NoError(t, s.sess.IgnoreLateAck("", ""))
		require.NoError(t, s.sess.IgnoreLateAck("tx", ""))
		require.ErrorIs(t, s.sess.Commit("tx", ""), broker.ErrTransaction)
		s.requireState(t, 1, 0, 1)
	})
}

func TestRepeatedBeginKeepsTheTransaction(t *testing.T) {
	runSettlementTest(t, "begin", broker.Individual, func(t *testing.T, s settlementTest) {
		s.begin(t)
		require.ErrorIs(t, s.sess.Begin("", ""), broker.ErrTransaction)
		require.ErrorIs(t, s.sess.Begin("tx", ""), broker.ErrTransaction)
		require.NoError(t, s.sess.XA.Join("tx", ""))
		require.NoError(t, s.sess.Commit("tx", ""))
		s.requireState(t, 1, 1, 0)
	})
}

func TestOnlyARefusedAckRequeuesItsMessage(t *testing.T) {
	runSettlementTest(t, "refused", broker.Individual, func(t *testing.T, s settlementTest) {
		s.log.FailProposals(broker.ErrBusy)
		require.NoError(t, s.sess.Ack(s.sub, s.ref, "", "ack"))
		s.requireState(t, 1, 0, 1)
	})
	runSettlementTest(t, "in doubt", broker.Individual, func(t *testing.T, s settlementTest) {
		s.log.DelayApply(broker.ErrNoQuorum)
		require.NoError(t, s.sess.Ack(s.sub, s.ref, "", "ack"))
		s.requireState(t, 1, 0, 0)
		s.log.CatchUp()
	})
}

func TestOnlyAutoModeAcknowledgesAWrittenMessage(t *testing.T) {
	for mode, left := range map[broker.Mode]int{broker.Auto: 0, broker.Cumulative: 1, broker.Individual: 1} {
		runSettlementTest(t, "written", mode, func(t *testing.T, s settlementTest) {
			if mode == broker.Auto {
				require.ErrorIs(t, s.sess.Ack(s.sub, s.ref, "", ""), broker.ErrUnknownMessage)
			}
			s.sub.Written(s.ref.Tag)
			s.requireState(t, left, 0, 0)
		})
	}
}

func TestOnlyABrokenConnectionCountsAFailedDelivery(t *testing.T) {
	for name, test := range map[string]struct {
		mode                  broker.Mode
		broken, excused, dead bool
	}{
		"broken":    {mode: broker.Individual, broken: true, dead: true},
		"closed":    {mode: broker.Individual},
		"excused":   {mode: broker.Individual, broken: true, excused: true},
		"unwritten": {mode: broker.Auto, broken: true},
	} {
		runSettlementTest(t, name, test.mode, func(t *testing.T, s settlementTest) {
			if test.excused {
				s.sess.Excuse()
			}
			require.NoError(t, s.sess.Close(test.broken))
			synctest.Wait()
			require.Equal(t, test.dead, s.log.Depth("DLQ") == 1)
		}, with(func(p *policy.Policy) { p.Redelivery.Max = 0 }))
	}
}

// The broker rolls back a transaction on its own in three cases. Each depends on whether the transaction holds a message.
func TestWhichTransactionsTheBrokerRollsBack(t *testing.T) {
	const timeout = time.Minute
	for name, settle := range map[string]func(settlementTest) error{
		"send": nil,
		"ack":  func(s settlementTest) error { return s.sess.Ack(s.sub, s.ref, "tx", "") },
		"nack": func(s settlementTest) error { return s.sess.Nack(s.sub, s.ref, "tx", "") },
	} {
		holds := settle != nil
		begin := func(t *testing.T, s settlementTest) {
			s.begin(t)
			if holds {
				require.NoError(t, settle(s))
			}
		}
		runSettlementTest(t, name+" of a dismissed client", broker.Individual, func(t *testing.T, s settlementTest) {
			begin(t, s)
			s.sess.FailConsumingTransactions(errors.New("dismissed"))
			require.Equal(t, holds, s.sess.Commit("tx", "") != nil)
		})
		runSettlementTest(t, name+" of a replayed branch", broker.Individual, func(t *testing.T, s settlementTest) {
			begin(t, s)
			s.sess.XA.LimitReplayedBranch("unknown", timeout)
			s.sess.XA.LimitReplayedBranch("tx", timeout)
			synctest.Sleep(timeout)
			require.Equal(t, !holds, s.sess.Commit("tx", "") != nil)
		}, func(c *broker.Config) { c.TransactionTimeout = broker.NoTimeout })
		runSettlementTest(t, name+" after its timeout", broker.Individual, func(t *testing.T, s settlementTest) {
			disconnects := make(chan error, 2)
			s.sess.JMS.OnExpiry(func(why error) { disconnects <- why })
			begin(t, s)
			s.sess.XA.LimitReplayedBranch("tx", time.Second)
			synctest.Sleep(timeout - time.Second)
			require.True(t, s.sess.JMS.IsOpen("tx"))
			synctest.Sleep(time.Second)
			require.Equal(t, holds, len(disconnects) == 1)
			synctest.Sleep(time.Minute)
			require.NotEmpty(t, disconnects, "the client has a consumer, and has not ended the transaction")
			require.ErrorContains(t, s.sess.Commit("tx", ""), "timed out")
		}, func(c *broker.Config) { c.TransactionTimeout = timeout })
	}
}

func TestCommitBatchStoresAllMessagesOrNone(t *testing.T) {
	for second, stored := range map[string]int{"/queue/other": 1, "/queue/q": 0, "/topic/t": 0} {
		runSettlementTest(t, second, broker.Individual, func(t *testing.T, s settlementTest) {
			attach(t, s.broker).subscribeTo(t, "/topic/t", 1)
			s.begin(t)
			s.post(t, second, "x", "tx")
			require.Equal(t, stored == 1, s.sess.CommitBatch("tx", "commit") == nil)
			s.requireState(t, 1, stored, 0)
		}, limited(policy.Limits{Messages: 1, Wait: time.Hour}))
	}
}

func TestClientCannotDeleteSeveralQueuesAtOnce(t *testing.T) {
	runSettlementTest(t, "composite", broker.Individual, func(t *testing.T, s settlementTest) {
		s.sess.Unsubscribe(s.sub)
		for _, to := range []string{"/queue/q,/queue/out", "/queue/>"} {
			require.NoError(t, s.sess.JMS.DeleteDestination(destinations(t, to)))
		}
		s.requireState(t, 1, 0, 0)
	})
}

func TestOperatorCannotDecideAnAmbiguousTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		for _, user := range []string{"ann", "bob"} {
			c := attach(t, b)
			c.sess.Identity.SetUser(user, "", nil)
			c.send(t, user, "x")
			c.prepare(t, "tx", user)
		}
		require.ErrorContains(t, b.Admin().DecidePrepared(t.Context(), "tx", true), "several users")
		require.ErrorIs(t, b.Admin().DecidePrepared(t.Context(), "other", true), broker.ErrTransaction)
		for _, prepared := range b.Admin().Prepared() {
			require.NoError(t, b.Admin().DecidePrepared(t.Context(), prepared.ID, prepared.Login == "ann"))
		}
		require.Equal(t, map[string]uint64{"bob": 1, "out": 1}, depths(b))
	})
}

func TestBatchDoesNotOvertakeAWaitingSend(t *testing.T) {
	runSettlementTest(t, "waiting", broker.Individual, func(t *testing.T, s settlementTest) {
		producer := attach(t, s.broker)
		producer.post(t, "/queue/q", "waits", "")
		require.NoError(t, producer.sess.Begin("tx", ""))
		producer.post(t, "/queue/out", "x", "tx")
		require.ErrorIs(t, producer.sess.CommitBatch("tx", "commit"), broker.ErrTransaction)
		producer.sess.Abort()
	}, limited(policy.Limits{Messages: 1, Wait: time.Hour}))
}

func TestRefusedCommitKeepsTheMessageOfATemporaryQueue(t *testing.T) {
	runSettlementTest(t, "temporary", broker.Individual, func(t *testing.T, s settlementTest) {
		sub := s.subscribeTo(t, "/temp-queue/t", 1)
		s.post(t, "/temp-queue/t", "x", "")
		s.begin(t)
		require.NoError(t, s.sess.Ack(sub, broker.Ref{Tag: s.next(t, 1)[0].Tag}, "tx", ""))
		s.log.FailProposals(broker.ErrBusy)
		require.NoError(t, s.sess.Commit("tx", "commit"))
		s.requireState(t, 1, 0, 1)
	})
}

func TestInactiveTimeoutKeepsAPausedQueueStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, inactiveRule))
		attach(t, b).useQueue(t, "q")
		require.NoError(t, b.Admin().PauseQueue(t.Context(), "q", true))
		synctest.Sleep(time.Hour)
		require.Len(t, log.Queues(), 1)
	})
}
