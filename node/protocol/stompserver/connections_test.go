package stompserver_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

func TestConnectionsReportUnacknowledgedMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		s, address := startServer(t, log)
		holder := dial(t, address, "1.2", "client-id:holder", "login:ann:password")
		other := dial(t, address, "1.2")
		dialRaw(t, address) // a client that has not logged in is not listed
		holder.subscribe("q", "client-individual", "selector:a IS NULL", "activemq.prefetchSize:3")
		other.frame("SUBSCRIBE", "id:w", "destination:/queue/w.>,/queue/r", "ack:client", "receipt:sub")
		other.wantReceipt("sub")
		other.publish("q", numbers(1, 5)...)
		got := holder.wantBodies("1", "2", "3")
		holder.ack(got[0], "receipt:a")
		nextTwo := func(c *client) (frames []string) { // a message can overtake a receipt
			for range 2 {
				f, err := c.Next()
				require.NoError(t, err)
				frames = append(frames, f.Command+" "+f.Get("receipt-id")+string(f.Body))
			}
			return frames
		}
		require.ElementsMatch(t, []string{"RECEIPT a", "MESSAGE 4"}, nextTwo(holder))
		other.send("r", "x", "receipt:b")
		require.ElementsMatch(t, []string{"RECEIPT b", "MESSAGE x"}, nextTwo(other))

		list := s.Connections("")
		require.Len(t, list, 2)
		h := list[0]
		require.Equal(t, []any{"holder", "ann", "STOMP 1.2", 3, uint64(4), uint64(0)},
			[]any{h.ClientID, h.Login, h.Protocol, h.Unacked, h.Delivered, h.Sent})
		require.Len(t, h.Consumers, 1)
		require.Equal(t, []any{"s-q", "/queue/q", "a IS NULL", "individual", 3}, []any{
			h.Consumers[0].ID,
			h.Consumers[0].Destination,
			h.Consumers[0].Selector,
			h.Consumers[0].Ack,
			h.Consumers[0].Prefetch,
		})
		require.Equal(t, []any{1, uint64(6), "/queue/w.>,/queue/r"}, []any{list[1].Unacked, list[1].Sent, list[1].Consumers[0].Destination})

		list = s.Connections("q")
		require.Len(t, list, 1)
		require.Equal(t, "holder", list[0].ClientID)
		require.Equal(t, 1, s.Connections("r")[0].Unacked)
		require.Empty(t, s.Connections("none"))
		holder.frame("UNSUBSCRIBE", "id:s-q", "receipt:u")
		holder.wantReceipt("u")
		require.Empty(t, s.Connections("q"))
	})
}

// The messages of a disconnected client are requeued without counting as a failed delivery. Only
// that client is blocked, for the requested time.
func TestOperatorDisconnectsAndBlocksClient(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		s, address := startServer(t, log)
		holder := dial(t, address, "1.2", "client-id:holder")
		p := dial(t, address, "1.2")
		holder.subscribe("q", "client-individual")
		p.publish("q", "1", "2")
		holder.wantBodies("1", "2")
		require.ErrorIs(t, s.Disconnect(1000, 0), connector.ErrNoClient)
		id := s.Connections("q")[0].ID
		require.NoError(t, s.Disconnect(id, time.Hour))
		holder.wantError("disconnected by an operator")
		holder.wantClosed()
		p.subscribe("q", "client-individual")
		for _, m := range p.wantBodies("1", "2") {
			require.Empty(t, m.Get("redelivery-count"), "it was not the message's fault")
		}
		again := dialRaw(t, address)
		again.frame("CONNECT", "accept-version:1.2", "host:test", "client-id:holder")
		again.wantError("blocked this client; try again in 1h0m0s")
		dial(t, address, "1.2", "client-id:somebody")

		require.NoError(t, s.Disconnect(s.Connections("q")[0].ID, 0))
		p.wantError("disconnected")
		dial(t, address, "1.2").subscribe("q", "auto")
	})
}

func TestBlockIsListedUntilItEnds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startServer(t, brokertest.NewLog())
		for range 4 {
			dial(t, address, "1.2", "login:app")
		}
		list := s.Connections("")
		require.NoError(t, s.Disconnect(list[0].ID, time.Minute))
		require.NoError(t, s.Disconnect(list[1].ID, time.Hour))
		require.NoError(t, s.Disconnect(list[2].ID, 0), "a disconnection without a block does not lift one")
		again := dialRaw(t, address)
		again.frame("CONNECT", "accept-version:1.2", "host:test", "login:app")
		again.wantError("blocked this client; try again in 1h0m0s")
		dial(t, address, "1.2", "login:app", "client-name:other")

		blocks := s.Blocks()
		require.Len(t, blocks, 1)
		b := blocks[0]
		require.Equal(t, []any{list[0].ID, list[3].BlockScope(), time.Hour, uint64(1)}, []any{b.ID, b.Scope(), b.Remaining(), b.Refused})
		require.Len(t, s.Symptoms(), 1)
		_, err := s.Unblock(b.ID)
		require.NoError(t, err)
		require.Empty(t, s.Symptoms())
		dial(t, address, "1.2", "login:app")

		require.NoError(t, s.Disconnect(list[3].ID, time.Second))
		batontest.AdvanceClock(time.Second)
		_, err = s.Unblock(list[3].ID)
		require.ErrorIs(t, err, connector.ErrNoBlock)
		require.Empty(t, s.Blocks())
		dial(t, address, "1.2", "login:app")
	})
}

func TestConnectionsReportRisks(t *testing.T) {
	const send, subscribe = "SEND destination:/queue/q ", "SUBSCRIBE id:1 "
	for name, x := range map[string]struct {
		heartbeat string
		frames    []string
		want      []string
	}{
		"safe client": {
			"9000,9000",
			[]string{"BEGIN transaction:t", send + "transaction:t baton-dedup-id:1", subscribe + "destination:/queue/q ack:client"},
			nil,
		},
		"no heartbeats":   {"9000,0", nil, []string{"no-heartbeats"}},
		"silent consumer": {"0,9000", []string{subscribe + "destination:/queue/q ack:client"}, []string{"one-way-heartbeats"}},
		"plain send":      {"9000,9000", []string{send}, []string{"unconfirmed-sends", "no-dedup-id"}},
		"commit without receipt": {
			"9000,9000",
			[]string{"BEGIN transaction:t", send + "transaction:t baton-dedup-id:1", "COMMIT transaction:t"},
			[]string{"unconfirmed-sends"},
		},
		"auto mode on a queue": {"9000,9000", []string{subscribe + "destination:/queue/q"}, []string{"auto-ack"}},
		"auto mode on a topic": {"9000,9000", []string{subscribe + "destination:/topic/t"}, nil},
		"auto mode while durable": {
			"9000,9000",
			[]string{subscribe + "destination:/topic/t activemq.subscriptionName:d"},
			[]string{"auto-ack"},
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s, address := startServer(t, brokertest.NewLog())
			c := dial(t, address, "1.2", "client-id:c", "heart-beat:"+x.heartbeat)
			for _, f := range x.frames {
				words := strings.Fields(f)
				c.frame(words[0], words[1:]...)
			}
			c.frame("BEGIN", "transaction:last", "receipt:done")
			c.wantReceipt("done")
			require.Equal(t, x.want, s.Connections("")[0].RiskCodes())
		})
	}
}

func TestTransactedWorkerNeedsNoDedupID(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startServer(t, brokertest.NewLog())
		c := dial(t, address, "1.2", "heart-beat:9000,9000")
		c.frame("SEND", "destination:/queue/in", "baton-dedup-id:1", "receipt:job")
		c.wantReceipt("job")
		c.frame("SUBSCRIBE", "id:1", "destination:/queue/in", "ack:client-individual")
		job := c.want("MESSAGE")
		for _, name := range []string{"worker", "producer"} {
			c.frame("BEGIN", "transaction:"+name)
			c.frame("SEND", "destination:/queue/out", "transaction:"+name)
		}
		c.frame("ACK", "id:"+job.Get("ack"), "transaction:worker")
		c.frame("COMMIT", "transaction:worker", "receipt:worker")
		c.wantReceipt("worker")
		require.Empty(t, s.Connections("")[0].RiskCodes())

		c.frame("COMMIT", "transaction:producer", "receipt:producer")
		c.wantReceipt("producer")
		require.Equal(t, []string{"no-dedup-id"}, s.Connections("")[0].RiskCodes())
	})
}

func TestConnectionChanges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startServer(t, brokertest.NewLog())
		var revision uint64
		changes := func() adminapi.ConnectionChanges {
			c, err := s.ConnectionChanges(revision)
			require.NoError(t, err)
			revision = c.Revision
			return c
		}
		send := func(c *client, id string) {
			c.frame("SEND", "destination:/queue/a,/queue/b", "baton-dedup-id:"+id, "receipt:r")
			c.wantReceipt("r")
		}
		first := dial(t, address, "1.2", "client-name:first")
		send(first, "1")
		all := changes()
		require.True(t, all.Complete)
		require.Equal(t, []string{"/queue/a", "/queue/b"}, all.Connections[0].Activity.SendsTo)

		send(first, "2")
		require.Equal(t, revision, s.Stats().Revision, "ordinary traffic is not a change")
		require.Empty(t, changes().Connections)

		second := dial(t, address, "1.2", "client-name:second")
		send(second, "2")
		send(second, "3")
		second.frame("DISCONNECT")
		second.wantClosed()
		require.Eventually(t, func() bool { return s.Stats().Connections == 1 }, time.Minute, time.Millisecond)
		delta := changes()
		require.False(t, delta.Complete)
		require.Len(t, delta.Connections, 1, "a connection that opened and closed between two requests is reported")
		got := delta.Connections[0]
		require.Equal(t, []any{"second", false, uint64(1)}, []any{got.Name, got.Closed.IsZero(), got.Activity.Duplicates})

		s.Abort("test")
		_, err := s.ConnectionChanges(revision)
		require.ErrorIs(t, err, connector.ErrClosed)
	})
}

func TestConnectionIDsOfAnEarlierServerAreUnknown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		earlier, address := startServer(t, brokertest.NewLog())
		dial(t, address, "1.2")
		batontest.AdvanceClock(time.Millisecond)
		id := earlier.Connections("")[0].ID
		later, address := startServer(t, brokertest.NewLog())
		dial(t, address, "1.2")
		require.ErrorIs(t, later.Disconnect(id, 0), connector.ErrNoClient)
		require.Less(t, later.Connections("")[0].ID, uint64(1<<53))
	})
}

func TestShovelHasLimitedUnacknowledgedBytes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		body := strings.Repeat("x", 8<<20)
		producer := dial(t, address, "1.2")
		for range 3 {
			producer.send("q", body)
		}
		producer.publish("q", "small", "last")
		shovel := dial(t, address, "1.2", "baton-shovel:true")
		shovel.subscribe("q", "client-individual", "activemq.prefetchSize:128")
		first, second := shovel.want("MESSAGE"), shovel.want("MESSAGE")
		shovel.wantSilence()
		shovel.ack(second)
		shovel.want("MESSAGE")
		shovel.wantSilence()
		shovel.ack(first)
		shovel.wantBodies("small", "last")
	})
}

func TestConnectionsReportTheIdleTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startServer(t, brokertest.NewLog())
		consumer := dial(t, address, "1.2")
		producer := dial(t, address, "1.2")
		wantAfterMinute := func(want ...string) {
			t.Helper()
			s.MessageCounts()
			batontest.AdvanceClock(time.Minute)
			list := s.Connections("")
			require.Equal(t, want, []string{list[0].Idle().String(), list[1].Idle().String()})
		}
		consumer.subscribe("q", "client-individual")
		wantAfterMinute("at least 1m00s", "at least 1m00s")

		producer.publish("q", "1")
		got := consumer.wantBodies("1")
		wantAfterMinute("1m00s", "1m00s")

		consumer.ack(got[0], "receipt:a")
		consumer.wantReceipt("a")
		producer.frame("BEGIN", "transaction:t", "receipt:b")
		producer.wantReceipt("b")
		wantAfterMinute("1m00s", "2m00s")

		producer.frame("COMMIT", "transaction:t", "receipt:c")
		producer.wantReceipt("c")
		wantAfterMinute("2m00s", "1m00s")
	})
}
