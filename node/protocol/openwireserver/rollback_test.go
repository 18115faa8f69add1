package openwireserver_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// A worker is an XA consumer that has received the messages "0", "1" and "2".
type worker struct {
	*consumer
	t       *testing.T
	log     *brokertest.Log
	broker  *broker.Broker
	address string
	got     []*openwire.MessageDispatch
}

// inProcess gives a connection an ID in the format of the Java client.
func inProcess(port int) func(*openwire.ConnectionInfo) {
	return func(x *openwire.ConnectionInfo) {
		x.ConnectionID.Value = fmt.Sprintf("ID:host-%d-1700000000000-%d:1", port, connections.Add(1))
	}
}

const workerProcess, otherProcess = 40001, 40002

func newWorker(t *testing.T, from, to openwire.Destination) *worker {
	w := &worker{t: t, log: brokertest.NewLog()}
	w.broker = w.log.Broker(t)
	_, w.address = serve(t, w.log, func(c *connector.Config, _ *connector.Listener) { c.Broker = w.broker })
	c := dial(t, w.address, inProcess(workerProcess))
	w.consumer = c.consume(from, nil)
	c.send(to, "0", "1", "2")
	w.got = w.want("0", "1", "2")
	return w
}

// forEachSource runs a test with a consumer of the queue "in", and with a consumer of several queues.
func forEachSource(t *testing.T, name string, test func(t *testing.T, w *worker)) {
	for _, from := range []string{"in", "in,other"} {
		memnet.Run(t, name+"/"+from, func(t *testing.T) { test(t, newWorker(t, queue(from), queue("in"))) })
	}
}

func xid(n int32) openwire.TransactionID {
	id := branch
	id.FormatID = n
	return id
}

func (w *worker) start(n int32) {
	w.c.mustRequest(&openwire.TransactionInfo{TransactionID: xid(n)})
}

// end acknowledges a range of deliveries in a started transaction, and ends the branch.
func (w *worker) end(n int32, first, last int) {
	w.ack(standard, w.got[first], w.got[last], inTransaction(xid(n), int32(last-first+1)))
	finish(w.c, xid(n), end)
}

func (w *worker) work(n int32, first, last int) {
	w.start(n)
	w.end(n, first, last)
}

// succeeds reports whether a transaction operation succeeds on a connection.
func succeeds(c *client, n int32, operation int8) bool {
	_, failed := finish(c, xid(n), operation).(*openwire.ExceptionResponse)
	return !failed
}

func (w *worker) must(c *client, n int32, operation int8) {
	w.t.Helper()
	require.True(w.t, succeeds(c, n, operation))
}

func (w *worker) rollBackAsOperator() {
	admin := w.broker.Admin()
	require.NoError(w.t, admin.DecidePrepared(w.t.Context(), admin.Prepared()[0].ID, false))
}

// The Java client keeps a message in its ranges until one of its own transactions is complete.
func TestOutsideRollbackRequeuesMessages(t *testing.T) {
	for name, rollBack := range map[string]func(w *worker){
		"operator": func(w *worker) {
			w.must(w.c, 1, prepare)
			w.rollBackAsOperator()
		},
		"another process, prepared": func(w *worker) {
			w.must(w.c, 1, prepare)
			w.must(dial(w.t, w.address, inProcess(otherProcess)), 1, rollback)
		},
		"another process, not prepared": func(w *worker) {
			w.must(dial(w.t, w.address, inProcess(otherProcess)), 1, rollback)
		},
		"same process, after an empty transaction": func(w *worker) {
			w.must(w.c, 1, prepare)
			w.start(9)
			w.must(w.c, 9, onePhase)
			w.must(dial(w.t, w.address, inProcess(workerProcess)), 1, rollback)
		},
	} {
		forEachSource(t, name, func(t *testing.T, w *worker) {
			w.work(1, 0, 0)
			rollBack(w)
			w.work(2, 0, 1)
			w.must(w.c, 2, onePhase)
			require.Equal(t, 2, w.log.Depth("in"))
			require.Positive(t, w.want("0")[0].RedeliveryCounter)
		})
	}
}

// A commit makes the client forget all messages that it has consumed.
func TestRollbackAfterLaterAckRequeuesMessages(t *testing.T) {
	forEachSource(t, "commit", func(t *testing.T, w *worker) {
		w.work(1, 0, 0)
		w.must(w.c, 1, prepare)
		w.work(2, 0, 1)
		w.must(w.c, 2, onePhase)
		w.must(w.c, 1, rollback)
		w.want("0")
	})
	forEachSource(t, "no transaction", func(t *testing.T, w *worker) {
		w.work(1, 0, 0)
		w.ack(standard, w.got[0], w.got[1], nil)
		require.Equal(t, 2, w.log.Depth("in"))
		w.must(w.c, 1, rollback)
		w.want("0")
	})
}

// In these cases the broker cannot know whether the client has redelivered message 0.
func TestRangeDoesNotCoverUnnoticedRollback(t *testing.T) {
	failTransaction := func(w *worker) {
		w.c.request(&openwire.MessageAck{ConsumerID: w.info.ConsumerID, TransactionID: xid(1), AckType: 99})
	}
	for name, rollBack := range map[string]func(w *worker){
		"rollback after the next start": func(w *worker) {
			w.work(1, 0, 0)
			w.must(w.c, 1, prepare)
			w.start(2)
			w.must(w.c, 1, rollback)
		},
		"rollback after a resume": func(w *worker) {
			w.work(1, 0, 0)
			w.start(1)
			w.must(w.c, 1, rollback)
		},
		"failure after the acknowledgement": func(w *worker) {
			w.work(1, 0, 0)
			failTransaction(w)
		},
		"failure before the acknowledgement": func(w *worker) {
			w.start(1)
			failTransaction(w)
			w.ackRefused(1)
		},
		"outside rollback before the acknowledgement": func(w *worker) {
			w.start(1)
			w.must(dial(w.t, w.address, nil), 1, rollback)
			w.ackRefused(1)
		},
	} {
		forEachSource(t, name, func(t *testing.T, w *worker) {
			rollBack(w)
			w.work(2, 0, 1)
			require.False(t, succeeds(w.c, 2, onePhase))
			require.Equal(t, 3, w.log.Depth("in"))

			w.work(3, 0, 2) // the failed commit has made the client redeliver both messages
			w.must(w.c, 3, onePhase)
			require.Zero(t, w.log.Depth("in"))
		})
		forEachSource(t, name+", then no transaction", func(t *testing.T, w *worker) {
			rollBack(w)
			w.ack(standard, w.got[0], w.got[1], nil)
			require.Equal(t, 2, w.log.Depth("in"))
			w.want("0")
		})
		forEachSource(t, name+", then only an expired message", func(t *testing.T, w *worker) {
			rollBack(w)
			const expired = 6
			w.ack(expired, w.got[1], w.got[1], nil)
			w.work(2, 0, 0)
			require.False(t, succeeds(w.c, 2, onePhase))
		})
		forEachSource(t, name+", then a retry", func(t *testing.T, w *worker) {
			rollBack(w)
			w.work(2, 0, 0)
			w.must(w.c, 2, onePhase)
			require.Equal(t, 2, w.log.Depth("in"))
		})
	}
}

// ackRefused acknowledges the first delivery in a transaction that the broker has rolled back.
func (w *worker) ackRefused(n int32) {
	id := w.got[0].Message.MessageID
	ack := &openwire.MessageAck{
		ConsumerID:     w.info.ConsumerID,
		TransactionID:  xid(n),
		AckType:        standard,
		FirstMessageID: id,
		LastMessageID:  id,
		MessageCount:   1,
	}
	require.IsType(w.t, &openwire.ExceptionResponse{}, w.c.request(ack))
}

// The client redelivers from its own memory if any connection of its process requests the rollback.
func TestNoticedRollbackLeavesMessagesWithTheConsumer(t *testing.T) {
	for _, prepared := range []bool{false, true} {
		for _, sameConnection := range []bool{false, true} {
			name := fmt.Sprintf("prepared=%t, same connection=%t", prepared, sameConnection)
			forEachSource(t, name, func(t *testing.T, w *worker) {
				w.work(1, 0, 0)
				if prepared {
					w.must(w.c, 1, prepare)
				}
				c := w.c
				if !sameConnection {
					c = dial(t, w.address, inProcess(workerProcess))
				}
				w.must(c, 1, rollback)
				w.work(2, 0, 2)
				w.must(w.c, 2, onePhase)
				require.Zero(t, w.log.Depth("in"))
			})
		}
	}
}

// The broker has no copy of a message that it has delivered to a non-durable subscriber.
func TestOutsideRollbackMakesTopicSubscriberRedeliver(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newWorker(t, topic("t"), topic("t"))
		w.work(1, 0, 0)
		w.must(w.c, 1, prepare)
		w.rollBackAsOperator()
		w.work(2, 0, 1)
		require.False(t, succeeds(w.c, 2, onePhase))
		w.work(3, 0, 0)
		w.must(w.c, 3, onePhase)
	})
}

// With nonBlockingRedelivery, a range can enclose a message that still waits for its redelivery.
func TestRangeWithTooManyMessagesIsRefused(t *testing.T) {
	forEachSource(t, "local", func(t *testing.T, w *worker) {
		tx := begin(w.c, 1)
		w.ack(standard, w.got[0], w.got[2], inTransaction(tx, 2))
		require.IsType(t, &openwire.ExceptionResponse{}, finish(w.c, tx, onePhase))
	})
	forEachSource(t, "XA", func(t *testing.T, w *worker) {
		w.start(1)
		w.ack(standard, w.got[0], w.got[2], inTransaction(xid(1), 2))
		require.False(t, succeeds(w.c, 1, onePhase))
	})
}

// A later rollback makes the client redeliver its copy of a message that the broker has requeued.
func TestRetryWithRequeuedCopyIsRefused(t *testing.T) {
	forEachSource(t, "batch", func(t *testing.T, w *worker) {
		w.work(1, 0, 0)
		w.must(w.c, 1, prepare)
		w.rollBackAsOperator()
		w.want("0")
		w.work(2, 0, 1)
		w.must(w.c, 2, rollback)

		w.work(3, 0, 1)
		require.False(t, succeeds(w.c, 3, onePhase), "message 0 would be processed twice")
		w.ack(poison, w.got[0], w.got[1], nil) // the client has reached its redelivery limit
		w.want("1")
	})
}

// A later rollback also makes the client redeliver its copy of a message that an earlier transaction has taken.
func TestRetryWithCopyOfEarlierTransactionIsRefused(t *testing.T) {
	for name, decide := range map[string]func(w *worker){
		"undecided": func(*worker) {},
		"committed by another process": func(w *worker) {
			w.must(dial(w.t, w.address, inProcess(otherProcess)), 1, commit)
		},
	} {
		forEachSource(t, name, func(t *testing.T, w *worker) {
			w.work(1, 0, 0)
			w.must(w.c, 1, prepare)
			decide(w)
			w.work(2, 0, 1)
			w.must(w.c, 2, rollback)

			w.work(3, 0, 1)
			require.False(t, succeeds(w.c, 3, onePhase), "message 0 would be processed twice")
			w.ack(poison, w.got[0], w.got[1], nil) // the client has reached its redelivery limit
			w.want("1")
		})
	}
}

// The client's range also includes a message that expired before its retry.
func TestRetryMayStartWithExpiredMessage(t *testing.T) {
	forEachSource(t, "batch", func(t *testing.T, w *worker) {
		w.work(1, 0, 1)
		w.must(w.c, 1, rollback)
		w.ack(expired, w.got[0], w.got[0], nil)
		w.work(2, 0, 1)
		w.must(w.c, 2, onePhase)
	})
}

// The Java client applies the rollback of an earlier transaction to the consumers of its latest one.
func TestRangeMayNotEndInAnotherTransaction(t *testing.T) {
	forEachSource(t, "prepared", func(t *testing.T, w *worker) {
		w.work(1, 0, 0)
		w.must(w.c, 1, prepare)
		w.work(2, 0, 1)
		w.must(w.c, 2, prepare)
		w.must(dial(t, w.address, inProcess(workerProcess)), 1, rollback)
		w.want("0")

		w.work(3, 0, 1)
		require.False(t, succeeds(w.c, 3, onePhase), "both messages would be processed twice")
	})
}
