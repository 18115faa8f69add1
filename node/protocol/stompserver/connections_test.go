package stompserver_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

func TestConnectionsReportUnacknowledgedMessages(t *testing.T) {
	log := brokertest.NewLog()
	s, address := startServer(t, log)
	holder := dial(t, address, "1.2", "client-id:holder", "login:ann")
	other := dial(t, address, "1.2")
	dialRaw(t, address) // a client that has not logged in is not listed
	holder.subscribe("q", "client-individual", "selector:a IS NULL", "activemq.prefetchSize:3")
	other.frame("SUBSCRIBE", "id:w", "destination:/queue/w.>,/queue/r", "ack:client", "receipt:sub")
	other.wantReceipt("sub")
	other.publish("q", numbers(1, 5)...)
	got := holder.wantBodies("1", "2", "3")
	holder.ack(got[0], "receipt:a")
	var frames []string // the next message can overtake the receipt
	for range 2 {
		f, err := holder.Next()
		require.NoError(t, err)
		frames = append(frames, f.Command+" "+f.Get("receipt-id")+string(f.Body))
	}
	require.ElementsMatch(t, []string{"RECEIPT a", "MESSAGE 4"}, frames)
	other.publish("r", "x")
	other.wantBodies("x")

	list := s.Connections("")
	require.Len(t, list, 2)
	h := list[0]
	require.Equal(t, []any{"holder", "ann", "STOMP 1.2", 3, uint64(4), uint64(0)}, []any{h.ClientID, h.Login, h.Protocol, h.Unacked, h.Delivered, h.Sent})
	require.Len(t, h.Consumers, 1)
	require.Equal(t, []any{"s-q", "/queue/q", "a IS NULL", "individual", 3}, []any{h.Consumers[0].ID, h.Consumers[0].Destination, h.Consumers[0].Selector, h.Consumers[0].Ack, h.Consumers[0].Prefetch})
	require.Equal(t, []any{1, uint64(6), "/queue/w.>,/queue/r"}, []any{list[1].Unacked, list[1].Sent, list[1].Consumers[0].Destination})

	list = s.Connections("q")
	require.Len(t, list, 1)
	require.Equal(t, "holder", list[0].ClientID)
	require.Equal(t, 1, s.Connections("r")[0].Unacked)
	require.Empty(t, s.Connections("none"))
	holder.frame("UNSUBSCRIBE", "id:s-q", "receipt:u")
	holder.wantReceipt("u")
	require.Empty(t, s.Connections("q"))
}

// The messages of a disconnected client are requeued without counting as a failed delivery. Only
// that client is blocked, for the requested time.
func TestOperatorDisconnectsAndBlocksClient(t *testing.T) {
	log := brokertest.NewLog()
	s, address := startServer(t, log)
	holder, p := dial(t, address, "1.2", "client-id:holder"), dial(t, address, "1.2")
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
}
