package broker_test

import (
	"fmt"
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

// reservationTest is a broker in which a send reserves room in a bounded queue, in the backlog of
// a topic subscriber and in a temporary queue.
type reservationTest struct {
	*testing.T
	log        *brokertest.Log
	b          *broker.Broker
	producer   *consumer
	subscriber *consumer
	to         string                 // composite of the three destinations
	inMemory   []*broker.Subscription // the topic and the temporary queue
	input      *broker.Subscription   // the producer's consumer of the queue "in"
}

const reservationLimit = 3 // messages in each queue and backlog

func reservationConfig(c *broker.Config) {
	with(func(p *policy.Policy) {
		p.Limits = policy.Limits{Messages: reservationLimit, Wait: time.Minute}
		p.Redelivery.Delay = 0
		p.SlowSubscriber = policy.SlowSubscriber{Action: policy.Block, Messages: reservationLimit, Timeout: time.Minute}
	})(c)
	c.TransactionBytes, c.WaitingBytes = 64<<10, 16<<10
}

// runReservationTest runs scenario and then requires that nothing is reserved.
func runReservationTest(t *testing.T, name string, scenario func(*reservationTest)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &reservationTest{T: t, log: brokertest.NewLog()}
			r.b = r.log.Broker(t, reservationConfig)
			r.producer, r.subscriber = attach(t, r.b), attach(t, r.b)
			r.inMemory = []*broker.Subscription{r.subscriber.subscribeTo(t, "/topic/t", 1), r.subscriber.subscribeTo(t, "/temp-queue/x", 1)}
			temp, err := r.subscriber.sess.Temporaries.Resolve(destinations(t, "/temp-queue/x")[0])
			require.NoError(t, err)
			r.to = temp.String() + ",/topic/t,/queue/q"

			scenario(r)
			r.subscriber.drain(t)
			require.Empty(t, broker.Reservations(r.b, r.inMemory...))
			s := r.b.Stats()
			require.Zero(t, s.TransactionBytes)
			require.Zero(t, s.ProposalBytes)
			requireNoBacklog(t, r.b)
		})
	})
}

func (r *reservationTest) send(to, tx string, size int) error {
	return r.producer.sess.Send(destinations(r, to), record.Message{Priority: 4, Body: make([]byte, size)}, tx, "send")
}

// fill brings a queue, or the backlog of the topic subscriber, to its limit.
func (r *reservationTest) fill(to string) {
	c := attach(r, r.b)
	for i := range reservationLimit {
		c.post(r, to, fmt.Sprint(i), "")
	}
	if to == "/topic/t" {
		synctest.Wait()
		c.post(r, to, "fills the prefetch", "")
	}
}

// begin opens the transaction "tx". It acknowledges the first of two messages and sends one.
func (r *reservationTest) begin() {
	r.producer.publish(r, "in", 1, 2)
	r.input = r.producer.subscribe(r, "in", broker.Cumulative, 2)
	r.producer.next(r, 2)
	require.NoError(r, r.producer.sess.Begin("tx", ""))
	require.NoError(r, r.producer.sess.Ack(r.input, broker.Ref{Tag: 1}, "tx", ""))
	require.NoError(r, r.send(r.to, "tx", 1))
	require.NoError(r, r.producer.sess.Flush())
}

// loseAck takes the acknowledged message from the transaction, by a cumulative
// acknowledgement that the log refuses.
func (r *reservationTest) loseAck() {
	r.log.FailProposals(broker.ErrBusy)
	require.NoError(r, r.producer.sess.Ack(r.input, broker.Ref{Tag: 2}, "", ""))
	require.NoError(r, r.producer.sess.Drain())
	r.log.FailProposals(nil)
}

func (r *reservationTest) commit() error { return r.producer.sess.Commit("tx", "commit") }

func (r *reservationTest) prepare() error {
	_, err := r.producer.sess.XA.Prepare("tx", "prepare")
	synctest.Wait()
	return err
}

func (r *reservationTest) decide(commit bool) {
	require.NoError(r, r.producer.sess.XA.Decide("tx", commit, "decide"))
}

// requireBlockedWithoutRoom requires that a send is blocked and holds no room in persistent queues.
func (r *reservationTest) requireBlockedWithoutRoom() {
	synctest.Wait()
	require.Positive(r, r.b.Stats().WaitingBytes)
	require.Empty(r, broker.Reservations(r.b))
}

// requireRefused waits for all timeouts and requires that an operation failed with err.
func (r *reservationTest) requireRefused(receipt string, err error) {
	synctest.Sleep(time.Hour)
	require.ErrorIs(r, r.producer.outcomes()[receipt], err)
}

func TestFailedSendReleasesReservations(t *testing.T) {
	for name, scenario := range map[string]func(*reservationTest){
		"invalid destination": func(r *reservationTest) {
			require.ErrorIs(r, r.send(r.to+",/queue/>", "", 1), broker.ErrDestination)
		},
		"unknown transaction": func(r *reservationTest) {
			require.ErrorIs(r, r.send(r.to, "tx", 1), broker.ErrTransaction)
		},
		"invalid record": func(r *reservationTest) {
			m := record.Message{Priority: 4, DedupID: string(make([]byte, record.MaxStringSize+1))}
			require.ErrorIs(r, r.producer.sess.Send(destinations(r, r.to), m, "", ""), broker.ErrMessageSize)
		},
		"log rejects the batch": func(r *reservationTest) {
			r.log.FailProposals(broker.ErrBusy)
			r.producer.post(r, r.to, "send", "")
			r.requireRefused("send", broker.ErrBusy)
		},
		"batch outcome is in doubt": func(r *reservationTest) {
			r.log.Hold()
			r.producer.post(r, r.to, "send", "")
			r.log.CommitLate(broker.ErrNoQuorum)
			r.requireRefused("send", broker.ErrNoQuorum)
		},
		"session aborted before the flush": func(r *reservationTest) {
			require.NoError(r, r.send(r.to, "", 1))
			require.NoError(r, r.send("/topic/t", "", 1))
			r.producer.sess.Abort()
			require.ErrorIs(r, r.producer.sess.Flush(), broker.ErrClosed)
		},
		"second queue is full": func(r *reservationTest) {
			r.fill("/queue/full")
			require.NoError(r, r.send(r.to+",/queue/full", "", 1))
			r.requireBlockedWithoutRoom()
			r.requireRefused("send", broker.ErrFull)
		},
		"subscriber backlog is full": func(r *reservationTest) {
			r.fill("/topic/t")
			require.NoError(r, r.send(r.to, "", 1))
			r.requireBlockedWithoutRoom()
			r.requireRefused("send", broker.ErrFull)
		},
		"blocked sends exceed the memory limit": func(r *reservationTest) {
			r.fill("/queue/q")
			require.NoError(r, r.send(r.to, "", 32<<10))
			r.requireRefused("send", broker.ErrFull)
		},
		"session aborted before the send blocks": func(r *reservationTest) {
			r.fill("/queue/q")
			require.NoError(r, r.send("/queue/other", "", 1))
			r.producer.sess.Abort()
			require.ErrorIs(r, r.send(r.to, "", 1), broker.ErrClosed)
			require.ErrorIs(r, r.send(r.to, "", 1), broker.ErrClosed)
		},
		"log rejects a scheduled delivery": func(r *reservationTest) {
			require.NoError(r, r.producer.sess.Schedules.Send(destinations(r, "/topic/t,/queue/q"),
				record.Message{Priority: 4}, deliverytime.Plan{Delay: 1000}, "", ""))
			require.NoError(r, r.producer.sess.Drain())
			r.log.FailProposals(broker.ErrBusy)
			synctest.Sleep(10500 * time.Millisecond)
			r.log.FailProposals(nil)
			synctest.Sleep(time.Minute)
			require.Equal(r, 1, r.log.Depth("q"))
		},
	} {
		runReservationTest(t, name, scenario)
	}
}

func TestFailedTransactionReleasesReservations(t *testing.T) {
	for name, scenario := range map[string]func(*reservationTest){
		"rollback":       func(r *reservationTest) { require.NoError(r, r.producer.sess.Rollback("tx", "")) },
		"session closed": func(*reservationTest) {},
		"transaction timeout": func(r *reservationTest) {
			synctest.Sleep(time.Hour)
			require.Less(r, r.b.Stats().TransactionBytes, int64(2100), "only the empty transaction remains")
			require.ErrorIs(r, r.commit(), broker.ErrTransaction)
			require.Zero(r, r.b.Stats().TransactionBytes)
		},
		"rollback of an oversized transaction": func(r *reservationTest) {
			require.ErrorIs(r, r.send(r.to, "tx", 64<<10), broker.ErrTransaction)
			require.ErrorIs(r, r.send(r.to, "tx", 1), broker.ErrTransaction)
			require.NoError(r, r.producer.sess.Rollback("tx", ""))
		},
		"commit fails to flush earlier operations": func(r *reservationTest) {
			require.NoError(r, r.send(r.to, "tx", 1))
			r.producer.sess.Abort()
			require.ErrorIs(r, r.commit(), broker.ErrClosed)
		},
		"commit after session abort": func(r *reservationTest) {
			r.producer.sess.Abort()
			require.ErrorIs(r, r.commit(), broker.ErrClosed)
		},
		"log rejects the commit": func(r *reservationTest) {
			r.log.FailProposals(broker.ErrBusy)
			require.NoError(r, r.commit())
			r.requireRefused("commit", broker.ErrBusy)
		},
		"commit after an acknowledged message was requeued": func(r *reservationTest) {
			r.loseAck()
			require.ErrorContains(r, r.commit(), "no longer in their queues")
		},
		"blocked commit loses its client": func(r *reservationTest) {
			r.fill("/topic/t")
			require.NoError(r, r.commit())
			synctest.Sleep(2 * time.Minute)
			require.NotContains(r, r.producer.outcomes(), "commit", "a commit that acknowledges has no time limit")
			r.producer.sess.Depart()
			require.ErrorIs(r, r.producer.outcomes()["commit"], broker.ErrTransaction)
		},
		"blocked commit is aborted": func(r *reservationTest) {
			r.fill("/topic/t")
			require.NoError(r, r.commit())
			synctest.Wait()
			r.producer.sess.Abort()
		},
		"blocked commit after an acknowledged message was requeued": func(r *reservationTest) {
			r.fill("/topic/t")
			r.producer.sess.JMS.SetSource(0, true) // the acknowledgement overtakes the commit
			require.NoError(r, r.commit())
			r.loseAck()
			r.subscriber.drain(r)
			r.requireRefused("commit", broker.ErrTransaction)
		},
		"prepare after session abort": func(r *reservationTest) {
			r.producer.sess.Abort()
			require.ErrorIs(r, r.prepare(), broker.ErrClosed)
		},
		"blocked prepare is canceled": func(r *reservationTest) {
			r.fill("/topic/t")
			require.NoError(r, r.prepare())
			require.True(r, r.producer.sess.XA.CancelPrepare("tx"))
			r.requireRefused("prepare", broker.ErrTransaction)
		},
		"prepare after an acknowledged message was requeued": func(r *reservationTest) {
			r.loseAck()
			require.ErrorContains(r, r.prepare(), "no longer in their queues")
		},
		"rollback of an ID that another user has also prepared": func(r *reservationTest) {
			other := attach(r, r.b)
			other.sess.Identity.SetUser("other", "", nil)
			other.publish(r, "other", 1, 1)
			other.prepare(r.T, "tx", "other")
			require.NoError(r, r.prepare())
			r.decide(false)
			require.NoError(r, other.sess.XA.Decide("tx", true, ""))
		},
		"log rejects the prepare": func(r *reservationTest) {
			r.log.FailProposals(broker.ErrBusy)
			require.NoError(r, r.prepare())
			r.requireRefused("prepare", broker.ErrBusy)
		},
		"rollback after the log rejects an XA commit": func(r *reservationTest) {
			require.NoError(r, r.prepare())
			r.log.FailProposals(broker.ErrBusy)
			r.decide(true)
			r.log.FailProposals(nil)
			require.Len(r, broker.Reservations(r.b, r.inMemory...), 3, "a prepared transaction keeps its room")
			r.decide(false)
		},
	} {
		runReservationTest(t, name, func(r *reservationTest) {
			r.begin()
			scenario(r)
			r.producer.sess.Close(false) // fails if the scenario aborted the session
			synctest.Wait()
			require.Zero(r, r.log.Depth("q"))
			require.Equal(r, []string{"1", "2"}, contents(r.T, r.b, r.log, "in", 0), "the acknowledgement is undone")
		})
	}
}

func TestStoredTransactionReleasesReservations(t *testing.T) {
	for _, x := range []struct{ xa, inDoubt bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		runReservationTest(t, fmt.Sprintf("XA=%t, outcome in doubt=%t", x.xa, x.inDoubt), func(r *reservationTest) {
			r.begin()
			if x.xa {
				require.NoError(r, r.prepare())
			}
			r.log.Hold()
			if x.xa {
				r.decide(true)
			} else {
				require.NoError(r, r.commit())
			}
			published := 2
			if x.inDoubt {
				published = 0
				r.log.CommitLate(broker.ErrNoQuorum)
			}
			r.log.Release()
			require.Len(r, r.subscriber.drain(r), published)
			require.Equal(r, []int{1, 1}, []int{r.log.Depth("in"), r.log.Depth("q")})
		})
	}
}

func TestFailedCommitOfRecoveredTransactionReleasesReservations(t *testing.T) {
	log := brokertest.NewLog()
	body := &record.Batch{}
	body.Add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: record.Message{ID: "m"}}.AppendTo)
	body.Add(record.TypePause, record.Pause{Queue: "q"}.AppendTo) // invalid in a transaction
	batch := &record.Batch{}
	batch.Add(record.TypeEnqueue, record.Enqueue{
		Queue:   destination.Prepared,
		Message: record.Message{ID: "tx", Body: body.Seal(0, 0, 0, time.Now(), body.BodyChecksum())},
	}.AppendTo)
	log.Propose(batch, func(broker.Outcome) {})

	b := log.Broker(t, reservationConfig)
	require.ErrorContains(t, b.Admin().DecidePrepared(t.Context(), "tx", true), "can only be rolled back")
	require.Empty(t, broker.Reservations(b))
	require.NoError(t, b.Admin().DecidePrepared(t.Context(), "tx", false))
}
