package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
)

func TestConsumersAreListedWhileTheBrokerIsStuck(t *testing.T) {
	for _, stuck := range []string{"session", "queue"} {
		t.Run(stuck, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t)
			c := attach(t, b)
			c.publish(t, "q", 1, 3)
			sub := c.subscribe(t, "q", broker.Individual, 10)
			first := c.next(t, 3)[0]
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: first.Tag}, "", ""))
			c.listen(t, broker.SubscribeOptions{From: destinations(t, "/queue/q,/queue/r")})
			if stuck == "session" {
				defer broker.LockSession(c.sess)()
			} else {
				defer broker.LockQueue(b, "q")()
			}
			listed := make(chan []adminapi.Consumer, 1)
			go func() {
				list, _ := c.sess.Consumers("")
				listed <- list
			}()
			select {
			case list := <-listed:
				require.Len(t, list, 2)
				require.EqualValues(t, 3, list[0].Delivered)
				require.Equal(t, 2, list[0].Unacked)
			case <-time.After(waitTimeout):
				t.Fatal("the list waits for the lock")
			}
		})
	}
}
