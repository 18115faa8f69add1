package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
)

// removals lists the operations that end the subscription of an offlineTest.
var removals = map[string]func(*offlineTest) error{
	"operator": func(x *offlineTest) error { return x.b.Admin().RemoveDurable(x.Context(), "app", "s", 0) },
	"client": func(x *offlineTest) error {
		c := attach(x, x.b)
		c.sess.Identity.SetClientID("app")
		return c.sess.Durables.Delete("s")
	},
	"replacement": func(x *offlineTest) error {
		c := attach(x, x.b)
		c.sess.Identity.SetClientID("app")
		_, err := c.sess.Subscribe(broker.SubscribeOptions{From: destinations(x, "/topic/other"), Durable: "s"})
		return err
	},
}

// A client that attached to the old subscription would receive nothing after the removal.
func TestClientWaitsForRequestedRemovalInDoubt(t *testing.T) {
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			runOfflineTest(t, func(x *offlineTest) {
				x.log.DelayApply(broker.ErrNoQuorum)
				require.ErrorIs(x, remove(x), broker.ErrNoQuorum)
				connected := make(chan *consumer, 1)
				go func() { connected <- x.connect() }()
				synctest.Wait()
				retried := removals["operator"](x)
				x.log.CatchUp()
				c := <-connected
				attach(x, x.b).post(x, "/topic/t", "new", "")
				require.Equal(x, []string{"new"}, c.drain(x))
				require.ErrorContains(x, retried, "is already being removed")
				require.Empty(x, x.expired)
			})
		})
	}
}

func TestRefusedRequestKeepsSubscriptionUsable(t *testing.T) {
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			runOfflineTest(t, func(x *offlineTest) {
				x.log.FailProposals(broker.ErrBusy)
				require.ErrorIs(x, remove(x), broker.ErrBusy)
				x.log.FailProposals(nil)
				require.Equal(x, []string{"1", "2"}, x.connect().drain(x))
			})
		})
	}
}

// A second record would replace the subscription, and delete the messages that it has collected.
func TestClientWaitsForCreationInDoubt(t *testing.T) {
	runOfflineTest(t, func(x *offlineTest) {
		require.NoError(x, removals["operator"](x))
		synctest.Wait() // for the purge of its queue
		x.log.DelayApply(broker.ErrNoQuorum)
		c := attach(x, x.b)
		c.sess.Identity.SetClientID("app")
		_, err := c.sess.Subscribe(broker.SubscribeOptions{From: destinations(x, "/topic/t"), Durable: "s"})
		require.ErrorIs(x, err, broker.ErrNoQuorum)

		retried := make(chan error, 1)
		go func() {
			sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: destinations(x, "/topic/t"), Durable: "s"})
			if err == nil {
				c.sess.Start(sub)
				c.sess.Unsubscribe(sub)
			}
			retried <- err
		}()
		synctest.Wait()
		require.Empty(x, retried, "the retry did not wait for the first record")
		x.log.CatchUp()
		require.NoError(x, <-retried)
		attach(x, x.b).post(x, "/topic/t", "new", "")
		require.Equal(x, []string{"new"}, x.connect().drain(x))
	})
}
