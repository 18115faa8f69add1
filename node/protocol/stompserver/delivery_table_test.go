package stompserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stomp"
)

// A producer can choose a message ID, and STOMP 1.0 and 1.1 acknowledge by that ID.
func TestAckByIDRemovesOnlyTheNamedMessage(t *testing.T) {
	for name, x := range map[string]struct{ version, from, firstQueue string }{
		"1.0":                   {"1.0", "q", "q"},
		"1.1":                   {"1.1", "q", "q"},
		"1.1 composite":         {"1.1", "q,/queue/other", "q"},
		"1.0 two subscriptions": {"1.0", "q", "other"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			producer := dial(t, address, "1.2", stomp.HeaderShovel+":true")
			c := dial(t, address, x.version)
			if x.firstQueue != "q" {
				c.subscribe(x.firstQueue, "client-individual")
			}
			c.subscribe(x.from, "client-individual")
			deliver := func(queue, body string) string {
				producer.send(queue, body, "message-id:same", "receipt:p")
				producer.wantReceipt("p")
				return c.wantBodies(body)[0].Get("message-id")
			}
			require.Equal(t, "ID:same", deliver(x.firstQueue, "unprocessed"))
			headers := []string{"message-id:" + deliver("q", "processed"), "receipt:a"}
			if x.version == "1.1" {
				headers = append(headers, "subscription:s-"+x.from)
			}
			c.frame("ACK", headers...)
			c.wantReceipt("a")
			c.frame("ACK", headers...)
			c.wantReceipt("a") // the repeated ACK has no effect
			c.Socket.Close()

			next := dial(t, address, "1.2")
			next.subscribe(x.firstQueue, "client")
			next.wantBodies("unprocessed")
		})
	}
}
