package stompserver_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stompserver"
)

func TestUncommittedMessagesAreNotDeliveredOrConfirmed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		var first atomic.Int64
		s, address := startServer(t, log, func(c *config) { c.OnFirstReceipt = func() { first.Add(1) } })
		consumer := dial(t, address, "1.2")
		consumer.subscribe("q", "auto")
		producer := dial(t, address, "1.2")
		log.Hold()
		producer.send("q", "1", "receipt:r1")
		synctest.Wait()
		require.EqualValues(t, 1, log.Waiting(), "the proposal")
		consumer.wantSilence()
		producer.wantSilence()
		require.Zero(t, first.Load())
		log.Release()
		producer.wantReceipt("r1")
		consumer.wantBodies("1")
		synctest.Wait()
		require.EqualValues(t, 1, first.Load(), "the first receipt is told of") // counted shortly after it is sent
		producer.publish("q", "2")
		producer.wantSilence() // the server has finished processing that receipt
		require.EqualValues(t, 1, first.Load(), "once")
		synctest.Wait()
		require.Zero(t, log.Depth("q"), "auto acks")
		eventually(t, "three receipts counted", func() bool { return s.Stats().Receipts >= 3 }) // counted shortly after they are sent
		require.Equal(t, uint64(3), s.Stats().Receipts)
	})
}

func TestReceiptsArriveInOrder(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		log.Hold()
		// Each send is proposed separately, because the server's response proves that it has read the
		// frame.
		for _, r := range numbers(1, 5) {
			c.send("q", r, "receipt:"+r)
			c.wantSilence()
		}
		c.frame("SUBSCRIBE", "id:1", "destination:/queue/q", "receipt:6", "ack:client")
		c.frame("UNSUBSCRIBE", "id:1", "receipt:7")
		c.frame("DISCONNECT", "receipt:8")
		synctest.Wait()
		require.EqualValues(t, 5, log.Waiting(), "all proposals")
		log.Release()
		for _, r := range numbers(1, 6) {
			c.wantReceipt(r)
		}
		for { // messages may arrive between the two receipts
			f, err := c.Next()
			require.NoError(t, err)
			if f.Command == "RECEIPT" {
				require.Equal(t, "7", f.Get("receipt-id"))
				break
			}
		}
		c.wantReceipt("8")
		c.wantClosed()
		require.Equal(t, 5, log.Depth("q"))
	})
}

// Pipelined sends are batched into few proposals, and the window bounds how far the server reads
// ahead.
func TestSendWindowBoundsReadAhead(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log, func(c *config) {
			c.Broker.Close()
			c.Broker = log.Broker(t, func(b *broker.Config) { b.InFlight, b.BatchRecords = 20, 10 })
		})
		c := dial(t, address, "1.2")
		log.Hold()
		all := ""
		for _, r := range numbers(1, 100) {
			all += "SEND\ndestination:/queue/q\nreceipt:" + r + "\n\n" + r + "\x00"
		}
		c.raw(all)
		synctest.Wait()
		require.EqualValues(t, 2, log.Waiting(), "two proposals")
		require.True(t, log.Commit(1))
		synctest.Wait()
		require.EqualValues(t, 2, log.Waiting(), "the next one")
		require.Equal(t, 3, log.Proposed())
		log.Release()
		for _, r := range numbers(1, 100) {
			c.wantReceipt(r)
		}
		require.LessOrEqual(t, log.Proposed(), 20)
	})
}

// A SEND without a receipt is stored even if the client disconnects immediately.
func TestSendBeforeDisconnectIsStored(t *testing.T) {
	for name, end := range map[string]string{
		"socket closed":              "",
		"disconnect":                 "DISCONNECT\n\n\x00",
		"malformed frame after SEND": ":\n\n\x00",
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			c := dial(t, address, "1.2")
			c.raw("SEND\ndestination:/queue/q\n\n1\x00" + end)
			c.Socket.Close()
			synctest.Wait()
			require.EqualValues(t, 1, log.Depth("q"), "the message")
		})
	}
}

func TestUnacknowledgedMessagesAreRequeuedInOrder(t *testing.T) {
	for name, leave := range map[string]func(*client){
		"disconnect":    func(c *client) { c.frame("DISCONNECT") },
		"socket closed": func(c *client) { c.Socket.Close() },
		"unsubscribe": func(c *client) {
			c.frame("UNSUBSCRIBE", "id:s-q", "receipt:u")
			c.wantReceipt("u")
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			var br *broker.Broker
			_, address := startServer(t, log, func(c *config) { br = c.Broker })
			dial(t, address, "1.2").publish("q", numbers(1, 10)...)
			a := dial(t, address, "1.2")
			a.subscribe("q", "client-individual", "activemq.prefetchSize:6")
			got := a.wantBodies(numbers(1, 6)...)
			for _, f := range got {
				require.Empty(t, f.Get("redelivered"))
			}
			a.ack(got[2], "receipt:a") // frees credit
			require.Equal(t, "7", string(a.wantBoth("a").Body))
			leave(a)
			synctest.Wait()
			require.Zero(t, br.Stats().Subscriptions, "it has gone")
			b := dial(t, address, "1.2")
			b.subscribe("q", "client-individual")
			again := b.wantBodies("1", "2", "4", "5", "6", "7", "8", "9", "10")
			for i, f := range again {
				require.Equal(t, map[bool]string{true: "true"}[i < 6], f.Get("redelivered"), string(f.Body))
			}
		})
	}
}

func TestAckModes(t *testing.T) {
	start := func(t *testing.T, mode string, headers ...string) (*brokertest.Log, *client, string) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		dial(t, address, "1.2").publish("q", numbers(1, 5)...)
		c := dial(t, address, "1.2")
		c.subscribe("q", mode, headers...)
		return log, c, address
	}
	memnet.Run(t, "ACK is cumulative in client mode", func(t *testing.T) {
		log, c, address := start(t, "client")
		got := c.wantBodies(numbers(1, 5)...)
		c.ack(got[2], "receipt:a")
		c.wantReceipt("a")
		require.Equal(t, 2, log.Depth("q"))
		c.ack(got[0])
		c.wantError("no unacknowledged message")
		c.Socket.Close()
		d := dial(t, address, "1.2")
		d.subscribe("q", "auto")
		d.wantBodies("4", "5")
	})
	memnet.Run(t, "client-individual", func(t *testing.T) {
		log, c, _ := start(t, "client-individual")
		got := c.wantBodies(numbers(1, 5)...)
		c.ack(got[3], "receipt:a")
		c.wantReceipt("a")
		require.Equal(t, 4, log.Depth("q"))
	})
	memnet.Run(t, "auto", func(t *testing.T) {
		log, c, _ := start(t, "auto")
		c.wantBodies(numbers(1, 5)...)
		synctest.Wait()
		require.Zero(t, log.Depth("q"), "acks")
	})
	memnet.Run(t, "ACK in auto mode", func(t *testing.T) {
		_, c, _ := start(t, "auto")
		c.wantBodies(numbers(1, 5)...)
		c.frame("ACK", "id:1-1", "receipt:x")
		require.Equal(t, "x", c.wantError("no unacknowledged message").Get("receipt-id"))
	})
	memnet.Run(t, "unknown ack IDs", func(t *testing.T) {
		_, c, _ := start(t, "client")
		c.wantBodies(numbers(1, 5)...)
		for _, id := range []string{"", "1", "1-", "-1", "1-0", "1-99", "9-1", "x-y", "1-1-1", "18446744073709551616-1"} {
			c.frame("ACK", "id:"+id)
			c.wantError("no unacknowledged message")
		}
		c.frame("ACK")
		c.wantError("requires an id")
	})
	memnet.Run(t, "nack requeues the message", func(t *testing.T) {
		log, c, _ := start(t, "client-individual", "activemq.prefetchSize:2")
		got := c.wantBodies("1", "2")
		c.frame("NACK", "id:"+got[0].Get("ack"), "receipt:n")
		f := c.wantBoth("n")
		require.Equal(t, "1", string(f.Body))
		require.Equal(t, "true", f.Get("redelivered"))
		require.NotEqual(t, got[0].Get("ack"), f.Get("ack"))
		require.Equal(t, got[0].Get("message-id"), f.Get("message-id"))
		c.ack(got[0])
		c.wantError("no unacknowledged message")
		require.Equal(t, 5, log.Depth("q"))
	})
	memnet.Run(t, "nack is cumulative in client mode", func(t *testing.T) {
		_, c, _ := start(t, "client", "activemq.prefetchSize:3")
		got := c.wantBodies("1", "2", "3")
		c.frame("NACK", "id:"+got[1].Get("ack"))
		c.wantBodies("1", "2")
	})
}

func TestPrefetch(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		dial(t, address, "1.2").publish("q", numbers(1, 9)...)
		a := dial(t, address, "1.2")
		a.subscribe("q", "client-individual", "activemq.prefetchSize:2")
		got := a.wantBodies("1", "2")
		a.wantSilence()
		b := dial(t, address, "1.2")
		b.subscribe("q", "client-individual", "activemq.prefetchSize:1")
		b.wantBodies("3")
		b.wantSilence()
		a.ack(got[1])
		a.wantBodies("4")
		a.wantSilence()
		b.wantSilence()
	})
}

func TestRoundRobin(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		a := dial(t, address, "1.2")
		b := dial(t, address, "1.2")
		a.subscribe("q", "client")
		b.subscribe("q", "client")
		a.wantSilence() // both subscriptions are now active
		b.wantSilence()
		dial(t, address, "1.2").publish("q", numbers(1, 6)...)
		a.wantBodies("1", "3", "5")
		b.wantBodies("2", "4", "6")
	})
}

func TestAckReceiptWaitsForCommit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		dial(t, address, "1.2").publish("q", "1", "2")
		a := dial(t, address, "1.2")
		a.subscribe("q", "client-individual")
		got := a.wantBodies("1", "2")
		log.Hold()
		a.ack(got[0], "receipt:a")
		synctest.Wait()
		require.EqualValues(t, 1, log.Waiting(), "the proposal")
		a.wantSilence()
		a.Socket.Close()
		b := dial(t, address, "1.2")
		b.frame("SUBSCRIBE", "id:s-q", "destination:/queue/q", "ack:client-individual")
		b.wantBodies("2") // 1 is being acknowledged
		b.wantSilence()

		// Failed commit redelivers the message.
		require.True(t, log.Fail(1, broker.ErrBusy))
		require.Equal(t, "true", b.wantBodies("1")[0].Get("redelivered"))
	})
}

func TestAckInDoubtThatCommitsLater(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		dial(t, address, "1.2").publish("q", "1")
		a := dial(t, address, "1.2")
		a.subscribe("q", "client-individual", "activemq.prefetchSize:1")
		got := a.wantBodies("1")
		log.Hold()
		a.ack(got[0], "receipt:a")
		synctest.Wait()
		require.EqualValues(t, 1, log.Waiting(), "the proposal")
		log.CommitLate(broker.ErrNoQuorum)
		// The message is not redelivered, because its acknowledgement is in the log and may still
		// commit. The commit frees its prefetch slot.
		require.Equal(t, "a", a.wantError("no quorum").Get("receipt-id"))
		require.Zero(t, log.Depth("q"))
		log.Release()
		a.send("q", "2")
		a.wantBodies("2")
	})
}

func TestNoQuorum(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		log.Hold()
		c.send("q", "1", "receipt:r1")
		c.send("q", "2")
		eventually(t, "a proposal", func() bool { return log.Waiting() > 0 })
		c.wantSilence()
		log.FailProposals(broker.ErrNoQuorum)
		for log.Waiting() > 0 {
			log.Fail(1, broker.ErrNoQuorum)
		}
		seen := map[string]bool{}
		for range 2 {
			f := c.wantError("no quorum")
			require.Equal(t, stompserver.OutcomeInDoubt, f.Get(stompserver.OutcomeHeader))
			seen[f.Get("receipt-id")] = true
		}
		require.Equal(t, map[string]bool{"r1": true, "": true}, seen)
		log.FailProposals(nil)
		log.Release()
		c.frame("SEND", "destination:/nowhere")
		_, doubtful := c.wantError("the prefix must be").Lookup(stompserver.OutcomeHeader)
		require.False(t, doubtful)
		c.publish("q", "3") // the connection is still usable
	})
}

// When the leadership ends, the connection closes without a response, because the outcome is in
// doubt.
func TestLeadershipEnds(t *testing.T) {
	memnet.Run(t, "proposal fails", func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		log.FailProposals(errors.New("not the leader any more"))
		c.send("q", "1", "receipt:r1")
		c.wantClosed()
	})
	memnet.Run(t, "server closes", func(t *testing.T) {
		log := brokertest.NewLog()
		s, address := startServer(t, log)
		c := dial(t, address, "1.2")
		idle := dial(t, address, "1.2")
		log.Hold()
		c.send("q", "1", "receipt:r1")
		synctest.Wait()
		require.EqualValues(t, 1, log.Waiting(), "the proposal")
		c.frame("DISCONNECT", "receipt:r2") // waits for the proposal
		s.Close("demoted")
		c.wantClosed()
		idle.wantClosed()
		log.Fail(1, errors.New("not the leader any more"))
		require.Zero(t, s.Stats().Connections)
	})
}

// A new leader delivers the messages that the previous one committed.
func TestNewLeaderDeliversCommittedMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		s, address := startServer(t, log)
		c := dial(t, address, "1.2")
		c.publish("q", numbers(1, 8)...)
		c.subscribe("q", "client-individual", "activemq.prefetchSize:4")
		got := c.wantBodies("1", "2", "3", "4")
		c.ack(got[1], "receipt:a")
		for f := got[0]; f.Command != "RECEIPT"; { // 5 may come first
			var err error
			f, err = c.Next()
			require.NoError(t, err)
		}
		s.Close("demoted")
		_, address = startServer(t, log)
		d := dial(t, address, "1.2")
		d.publish("q", "9")
		d.subscribe("q", "auto")
		d.wantBodies("1", "3", "4", "5", "6", "7", "8", "9")
	})
}

// While the disk is full, producers get an error and stay connected. They can send again
// afterwards.
func TestDiskFull(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		log.FailProposals(broker.ErrDiskFull)
		c.send("q", "1", "receipt:r1")
		require.Equal(t, "r1", c.wantError("disk full").Get("receipt-id"))
		log.FailProposals(nil)
		c.publish("q", "2")
		require.EqualValues(t, 1, log.Depth("q"), "what was refused is not there")
	})
}
