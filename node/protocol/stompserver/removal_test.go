package stompserver_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stomp"
)

func TestDeletingOneSubscriptionKeepsTheConsumerOfAnother(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2", "client-id:me")
		c.listen("old", "/topic/t", "durable-subscription-name:old")
		c.frame("UNSUBSCRIBE", "id:old", "receipt:r")
		c.wantReceipt("r")
		c.subscribeDurable("/topic/t")
		require.Len(t, log.UnsortedSubscriptions(), 2)

		c.frame("UNSUBSCRIBE", "id:d", "durable-subscription-name:old", "receipt:r")
		c.wantReceipt("r")
		require.Len(t, log.UnsortedSubscriptions(), 1)
		c.post("/topic/t", "x")
		c.wantBodies("x")
	})
}

func TestOnlyAShovelReturnsMessagesUnseen(t *testing.T) {
	for _, headers := range [][2]string{{"true", "true"}, {"true", "false"}, {"false", "true"}} {
		memnet.Test(t, func(t *testing.T) {
			_, address := startServer(t, brokertest.NewLog())
			c := dial(t, address, "1.2", stomp.HeaderShovel+":"+headers[0])
			c.post("/queue/q", "x")
			c.subscribe("q", "client")
			c.wantBodies("x")
			c.frame("UNSUBSCRIBE", "id:s-q", stomp.HeaderUnseen+":"+headers[1], "receipt:r")
			c.wantReceipt("r")
			next := dial(t, address, "1.2")
			next.subscribe("q", "client")
			require.Equal(t, headers == [2]string{"true", "true"}, next.wantBodies("x")[0].Get("redelivered") != "true", headers)
		})
	}
}

// A subscriber would receive the messages again when the client repeats a refused batch.
func TestOnlyABatchIsRefusedForATopicSubscriber(t *testing.T) {
	for _, batch := range []string{"true", "false"} {
		memnet.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			dial(t, address, "1.2").listen("s", "/topic/t")
			c := dialRaw(t, address)
			require.Equal(t, batch == "true", c.connect("1.2", stomp.HeaderBatch+":"+batch).Get(stomp.HeaderBatch) == "true")
			c.frame("BEGIN", "transaction:tx")
			c.post("/queue/q,/topic/t", "x", "transaction:tx")
			c.frame("COMMIT", "transaction:tx", stomp.HeaderBatch+":"+batch, "receipt:r")
			synctest.Wait()
			require.Equal(t, batch == "true", log.Depth("q") == 0)
		})
	}
}
