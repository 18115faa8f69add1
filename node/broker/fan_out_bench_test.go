package broker_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
)

// An instantSubscriber takes each delivery at once.
type instantSubscriber struct {
	consumer
	delivered *sync.WaitGroup
}

func (*instantSubscriber) Reserve(*broker.Subscription, int) bool { return true }

func (c *instantSubscriber) Deliver(d broker.Delivery) {
	d.Subscription.Written(d.Tag)
	c.delivered.Done()
}

// BenchmarkTopicFanOut delivers bursts of 50 messages to 100 non-durable subscribers, under the default policy.
func BenchmarkTopicFanOut(b *testing.B) {
	const subscribers, burst = 100, 50
	x := brokertest.NewLog().Broker(b)
	var delivered sync.WaitGroup
	for range subscribers {
		session := x.NewSession(&instantSubscriber{delivered: &delivered})
		b.Cleanup(func() { session.Close(false) })
		sub, err := session.Subscribe(broker.SubscribeOptions{From: destinations(b, "/topic/t"), Prefetch: 1000, Pending: -1})
		require.NoError(b, err)
		session.Start(sub)
		sub.Resume()
	}
	producer := attach(b, x)
	for b.Loop() {
		delivered.Add(subscribers * burst)
		for range burst {
			producer.sendSized(b, "/topic/t", 100)
		}
		delivered.Wait()
	}
}
