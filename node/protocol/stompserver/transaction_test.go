package stompserver_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stomp"
	"baton/store/record"
)

// A responder finishes a request although its requester has left.
func TestTransactionSurvivesAReplyToADeletedQueue(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startUnbuffered(t)
		requester := dialRaw(t, address)
		requester.connect("1.2")
		responder := dialRaw(t, address)
		responder.connect("1.2")
		replyTo := openRequest(requester, responder)
		requester.Socket.Close()
		synctest.Sleep(time.Minute)

		responder.frame("BEGIN", "transaction:t")
		responder.frame("SEND", "transaction:t", "destination:"+replyTo)
		responder.frame("SEND", "transaction:t", "destination:"+replyTo, "AMQ_SCHEDULED_DELAY:1")
		responder.frame("SEND", "transaction:t", "destination:"+replyTo, "receipt:reply")
		responder.wantReceipt("reply")
		responder.frame("SEND", "transaction:t", "destination:"+replyTo+",/queue/audit")
		responder.frame("COMMIT", "transaction:t", "receipt:r")
		responder.wantReceipt("r")
		requester = dialRaw(t, address)
		requester.connect("1.2")
		requester.listen("audit", "/queue/audit")
		requester.wantBodies("")
	})
}

// startSmall starts a server with small transaction limits.
func startSmall(t *testing.T, log *brokertest.Log) string {
	_, address := startServer(t, log, func(c *config) {
		c.Broker.Close()
		c.Broker = log.Broker(t, func(b *broker.Config) {
			b.Transactions = 2
			b.TransactionBytes = 4000
		})
	})
	return address
}

func TestTransactionIsOneBatch(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		dial(t, address, "1.2").publish("in", "a", "b", "c")
		c := dial(t, address, "1.2")
		other := dial(t, address, "1.2")
		c.subscribe("in", "client-individual")
		got := c.wantBodies("a", "b", "c")
		before := log.Proposed()
		c.frame("BEGIN", "transaction:t", "receipt:begun")
		c.wantReceipt("begun")
		c.send("out1", "1", "transaction:t", "receipt:s1")
		c.send("out2", "2", "transaction:t")
		c.send("out1", "3", "transaction:t")
		c.ack(got[0], "transaction:t")
		c.ack(got[2], "transaction:t", "receipt:acked")
		c.wantReceipt("s1")
		c.wantReceipt("acked")
		require.Equal(t, before, log.Proposed(), "nothing of an open transaction is in the log")
		require.Zero(t, log.Depth("out1"))

		log.Hold()
		c.frame("COMMIT", "transaction:t", "receipt:done")
		synctest.Wait()
		require.EqualValues(t, 1, log.Waiting(), "the proposal")
		c.wantSilence()
		other.subscribe("out1", "auto")
		other.wantSilence()
		require.Equal(t, before+1, log.Proposed(), "one batch")
		log.Release()
		c.wantReceipt("done")
		other.wantBodies("1", "3")
		require.Equal(t, 1, log.Depth("out2"))
		require.Equal(t, 1, log.Depth("in"))
		c.frame("COMMIT", "transaction:t")
		c.wantError("not open")
		c.frame("BEGIN", "transaction:t", "receipt:again")
		c.wantReceipt("again")
	})
}

// After ABORT, the acknowledged messages are unacknowledged again. They keep their IDs and are not
// redelivered.
func TestAbortRestoresUnacknowledgedMessages(t *testing.T) {
	for _, mode := range []string{"client", "client-individual"} {
		memnet.Run(t, mode, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			dial(t, address, "1.2").publish("in", numbers(1, 4)...)
			c := dial(t, address, "1.2")
			c.subscribe("in", mode, "activemq.prefetchSize:2")
			got := c.wantBodies("1", "2")
			c.frame("BEGIN", "transaction:t")
			c.send("out", "x", "transaction:t")
			c.ack(got[0], "transaction:t")
			got = append(got, c.wantBodies("3")...) // a transacted acknowledgement frees its prefetch slot
			c.frame("NACK", "id:"+got[1].Get("ack"), "transaction:t")
			got = append(got, c.wantBodies("4")...)
			c.frame("NACK", "id:"+got[0].Get("ack"))
			c.wantError("no unacknowledged message")
			c.frame("ABORT", "transaction:t", "receipt:gone")
			c.wantReceipt("gone")
			require.Zero(t, log.Depth("out"))
			require.Equal(t, 4, log.Depth("in"))
			c.ack(got[0], "receipt:a")
			c.wantReceipt("a")
			c.ack(got[1], "receipt:b")
			c.wantReceipt("b")
			require.Equal(t, 2, log.Depth("in"))
		})
	}
}

func TestTransactedNack(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		dial(t, address, "1.2").publish("in", "1")
		c := dial(t, address, "1.1")
		c.subscribe("in", "client-individual")
		f := c.wantBodies("1")[0]
		c.frame("BEGIN", "transaction:t")
		c.frame("NACK", "subscription:s-in", "message-id:"+f.Get("message-id"), "transaction:t")
		c.wantSilence()
		c.frame("COMMIT", "transaction:t", "receipt:c")
		f = c.wantBoth("c")
		require.Equal(t, "true", f.Get("redelivered"))
		require.Equal(t, 1, log.Depth("in"))
	})
}

func TestConcurrentTransactions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.0")
		for _, name := range []string{"a", "b", "c"} {
			c.frame("BEGIN", "transaction:"+name)
			c.send("q", name+"1", "transaction:"+name)
		}
		c.send("q", "plain")
		c.send("q", "a2", "transaction:a")
		c.frame("COMMIT", "transaction:b")
		c.frame("ABORT", "transaction:c")
		c.frame("COMMIT", "transaction:a", "receipt:r")
		c.wantReceipt("r")
		d := dial(t, address, "1.2")
		d.subscribe("q", "auto")
		d.wantBodies("plain", "b1", "a1", "a2")
	})
}

// A STOMP 1.0 ACK names no subscription. The transaction survives if the message does not belong to
// the first subscription tried.
func TestTransactedAckInVersion10(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.0")
		for _, q := range []string{"q1", "q2", "q3", "q4"} {
			c.subscribe(q, "client")
		}
		dial(t, address, "1.2").publish("q3", "x")
		f := c.wantBodies("x")[0]
		c.frame("BEGIN", "transaction:t")
		c.frame("ACK", "message-id:"+f.Get("message-id"), "transaction:t")
		c.frame("COMMIT", "transaction:t", "receipt:r")
		c.wantReceipt("r")
		require.Zero(t, log.Depth("q3"))
	})
}

// A refused frame fails its transaction, which could no longer be atomic.
func TestRefusedFrameFailsTransaction(t *testing.T) {
	for _, x := range []struct{ name, frame, want string }{
		{"bad header", "SEND\ndestination:/queue/q\npriority:x\ntransaction:t\n\n\x00", "priority"},
		{"bad destination", "SEND\ndestination:/q\ntransaction:t\n\n\x00", "the prefix must be"},
		{"unknown message", "ACK\nid:1-99\ntransaction:t\n\n\x00", "no unacknowledged message"},
		{"too large", "SEND\ndestination:/queue/q\ntransaction:t\n\n" + strings.Repeat("x", 4000) + "\x00", "limit 4000"},
	} {
		memnet.Run(t, x.name, func(t *testing.T) {
			log := brokertest.NewLog()
			c := dial(t, startSmall(t, log), "1.2")
			c.publish("in", "1")
			c.subscribe("in", "client-individual")
			f := c.wantBodies("1")[0]
			c.frame("BEGIN", "transaction:t")
			c.send("q", "1", "transaction:t")
			c.ack(f, "transaction:t")
			c.raw(x.frame)
			c.wantError(x.want)
			c.send("q", "2", "transaction:t") // no second error is sent
			c.send("q", "2", "transaction:t", "receipt:s")
			require.Equal(t, "s", c.wantError("rolled back").Get("receipt-id"))
			c.frame("COMMIT", "transaction:t", "receipt:r")
			require.Equal(t, "r", c.wantError(x.want).Get("receipt-id"))
			require.Zero(t, log.Depth("q"))
			c.ack(f, "receipt:a") // the message is unacknowledged again
			c.wantReceipt("a")
			c.frame("BEGIN", "transaction:t", "receipt:b") // the transaction name can be reused
			c.wantReceipt("b")
		})
	}
}

func TestTransactionLimits(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		address := startSmall(t, log)
		c := dial(t, address, "1.2")
		c.frame("BEGIN", "transaction:a")
		c.frame("BEGIN", "transaction:a")
		c.wantError("already open")
		c.frame("BEGIN", "transaction:b")
		c.frame("BEGIN", "transaction:c")
		c.wantError("the maximum of 2 open transactions")
		c.send("q", strings.Repeat("x", 3500), "transaction:a", "receipt:1")
		c.wantReceipt("1")
		c.send("q", strings.Repeat("x", 4500), "transaction:b")
		c.wantError("the transaction is too large")
		c.frame("COMMIT", "transaction:a", "receipt:2")
		c.wantReceipt("2")
		c.frame("ABORT", "transaction:b", "receipt:3") // a failed transaction can be aborted
		c.wantReceipt("3")
		c.frame("BEGIN", "transaction:a")
		c.send("q", "uncommitted", "transaction:a")
		c.frame("DISCONNECT", "receipt:4")
		c.wantReceipt("4")
		c.wantClosed()
		require.Equal(t, 1, log.Depth("q"), "a connection that ends aborts")
	})
}

// A client disconnects or unsubscribes while a transaction holds its acknowledgements.
func TestTransactionAfterConsumerCloses(t *testing.T) {
	start := func(t *testing.T) (*brokertest.Log, string, *client) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		dial(t, address, "1.2").publish("in", "1", "2")
		c := dial(t, address, "1.2")
		c.subscribe("in", "client-individual")
		got := c.wantBodies("1", "2")
		c.frame("BEGIN", "transaction:t")
		c.send("out", "x", "transaction:t")
		c.ack(got[0], "transaction:t", "receipt:a")
		c.wantReceipt("a")
		return log, address, c
	}
	others := func(t *testing.T, address string, want ...string) {
		d := dial(t, address, "1.2")
		d.subscribe("in", "auto")
		d.wantBodies(want...)
		d.wantSilence()
	}
	memnet.Run(t, "consumer disconnects", func(t *testing.T) {
		log, address, c := start(t)
		c.Socket.Close()
		others(t, address, "1", "2")
		require.Zero(t, log.Depth("out"))
	})
	memnet.Run(t, "consumer unsubscribes and commits", func(t *testing.T) {
		log, address, c := start(t)
		c.frame("UNSUBSCRIBE", "id:s-in", "receipt:u")
		c.wantReceipt("u")
		others(t, address, "2")
		c.frame("COMMIT", "transaction:t", "receipt:c")
		c.wantReceipt("c")
		require.Equal(t, 1, log.Depth("out"))
		synctest.Wait()
		require.Zero(t, log.Depth("in"), "acks")
	})
	memnet.Run(t, "consumer unsubscribes and aborts", func(t *testing.T) {
		_, address, c := start(t)
		c.frame("UNSUBSCRIBE", "id:s-in", "receipt:u")
		c.wantReceipt("u")
		c.frame("ABORT", "transaction:t", "receipt:c")
		c.wantReceipt("c")
		others(t, address, "1", "2")
	})
}

// A COMMIT without a quorum is in doubt as a whole.
func TestTransactionInDoubt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, late := range []bool{false, true} {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			dial(t, address, "1.2").publish("in", "1")
			c := dial(t, address, "1.2")
			c.subscribe("in", "client-individual", "activemq.prefetchSize:1")
			f := c.wantBodies("1")[0]
			c.frame("BEGIN", "transaction:t")
			c.send("out", "x", "transaction:t")
			c.ack(f, "transaction:t", "receipt:a")
			c.wantReceipt("a")
			log.Hold()
			c.frame("COMMIT", "transaction:t", "receipt:c")
			synctest.Wait()
			require.EqualValues(t, 1, log.Waiting(), "the proposal")
			if late {
				log.CommitLate(broker.ErrNoQuorum)
			} else {
				log.Fail(1, broker.ErrNoQuorum)
			}
			require.Equal(t, "c", c.wantError("no quorum").Get("receipt-id"))
			c.wantSilence() // a message that may be acknowledged is not redelivered
			want := map[bool][2]int{false: {1, 0}, true: {0, 1}}[late]
			require.Equal(t, want, [2]int{log.Depth("in"), log.Depth("out")}, "both or none")
		}
	})
}

// An abandoned transaction times out and releases its messages.
func TestTransactionTimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startUnbuffered(t, func(c *config) { c.Broker = log.Broker(t) })
		c := dialRaw(t, address)
		c.connect("1.2")
		c.publish("in", "1")
		c.subscribe("in", "client-individual")
		f := c.wantBodies("1")[0]
		c.frame("BEGIN", "transaction:t")
		c.ack(f, "transaction:t", "receipt:a")
		c.wantReceipt("a")
		synctest.Sleep(10*time.Minute + time.Second)
		c.wantBodies("1")
		c.frame("COMMIT", "transaction:t")
		c.wantError("timed out after 10m")
	})
}

// A transaction cannot acknowledge a message that an operator has moved, because the message would
// be processed twice.
func TestTransactionFailsIfMessageWasMoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		dial(t, address, "1.2").publish("in", "1", "2")
		c := dial(t, address, "1.2")
		c.subscribe("in", "client-individual")
		got := c.wantBodies("1", "2")
		c.frame("BEGIN", "transaction:t")
		c.send("out", "x", "transaction:t")
		c.ack(got[0], "transaction:t")
		c.ack(got[1], "transaction:t", "receipt:a")
		c.wantReceipt("a")
		batch := record.NewBatch(64)
		batch.Add(record.TypeAck, record.Ack{Queue: "in", Sequences: []record.Sequence{2}}.AppendTo)
		log.Propose(batch, func(o broker.Outcome) { require.NoError(t, o.Err()) })
		c.frame("COMMIT", "transaction:t", "receipt:c")
		for range 2 { // the other message is redelivered
			f, err := c.Next()
			require.NoError(t, err)
			if f.Command == "ERROR" {
				require.Contains(t, f.Get("message"), "acknowledged messages that are no longer in their queues (count: 1)")
				continue
			}
			require.Equal(t, "1", string(f.Body))
		}
		require.Zero(t, log.Depth("out"))
		require.Equal(t, 1, log.Depth("in"))
	})
}

// STOMP 1.1 acknowledges by message ID. The retry of a timed-out transaction must not name the
// redelivery, which follows the prefetched messages.
func TestRetryAfterTimeoutDoesNotCoverPrefetchedMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startUnbuffered(t, func(c *config) { c.Broker = log.Broker(t) })
		c := dialRaw(t, address)
		c.connect("1.1")
		c.publish("in", "1", "2", "3")
		c.subscribe("in", "client")
		got := c.wantBodies("1", "2", "3")
		ack := func(f *stomp.Frame, headers ...string) {
			c.frame("ACK", append(headers, "subscription:"+f.Get("subscription"), "message-id:"+f.Get("message-id"))...)
		}
		c.frame("BEGIN", "transaction:t")
		ack(got[0], "transaction:t", "receipt:a")
		c.wantReceipt("a")
		synctest.Sleep(10*time.Minute + time.Second)
		redelivery := c.wantBodies("1")[0]
		c.frame("COMMIT", "transaction:t")
		c.wantError("timed out")

		c.frame("BEGIN", "transaction:retry")
		ack(got[0], "transaction:retry")
		c.frame("COMMIT", "transaction:retry", "receipt:c")
		c.wantError("does not hold")
		require.Equal(t, 3, log.Depth("in"))

		ack(redelivery, "receipt:rest")
		c.wantReceipt("rest")
		require.Zero(t, log.Depth("in"))
	})
}

// A client that acknowledges until its queue is empty must be able to commit, or it would never make progress.
func TestFullTransactionPausesDeliveries(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const fitting = 13 // the last of these acknowledgements fills the transaction
		log := brokertest.NewLog()
		address := startSmall(t, log)
		dial(t, address, "1.2").publish("in", strings.Split(strings.Repeat("m", 100), "")...)
		c := dial(t, address, "1.2")
		c.subscribe("in", "client-individual", "activemq.prefetchSize:20")
		pending := c.wantBodies(strings.Split(strings.Repeat("m", 20), "")...)
		c.frame("BEGIN", "transaction:t")
		acked := 0
		for ; len(pending) > 0; acked++ {
			c.ack(pending[0], "transaction:t")
			pending = pending[1:]
			synctest.Wait()
			c.frame("BEGIN", "transaction:probe")
			c.frame("ABORT", "transaction:probe", "receipt:idle")
			for {
				f, err := c.Next()
				require.NoError(t, err)
				if f.Command == "RECEIPT" {
					break
				}
				require.Equal(t, "MESSAGE", f.Command)
				pending = append(pending, f)
			}
		}
		require.InDelta(t, 20+fitting, acked, 1)
		c.frame("COMMIT", "transaction:t")
		c.wantBodies("m")
		synctest.Wait()
		require.Equal(t, 100-acked, log.Depth("in"))
	})
}
