package openwireserver_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// consumeBacklog starts a server whose queue has n messages, and adds a consumer to it.
func consumeBacklog(t *testing.T, n int, prefetch int32, change func(*broker.Config)) *consumer {
	log := brokertest.NewLog()
	_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) { c.Broker = log.Broker(t, change) })
	c := dial(t, address, nil)
	for range n - 1 {
		c.write(c.message(queue("q"), "m"))
	}
	c.send(queue("q"), "m")
	return c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = prefetch })
}

// receiveBatch receives up to n messages like the Java client, without acknowledging them. It ends at an error.
func (co *consumer) receiveBatch(n int) (batch []*openwire.MessageDispatch, failure *openwire.ConnectionError) {
	half := int(co.info.PrefetchSize+1) / 2
	for len(batch) < n {
		if half == 0 {
			co.c.write(&openwire.MessagePull{ConsumerID: co.info.ConsumerID})
		}
		cmd := co.c.next()
		if failure, failed := cmd.(*openwire.ConnectionError); failed {
			return batch, failure
		}
		batch = append(batch, cmd.(*openwire.MessageDispatch))
		if half > 0 && len(batch)%half == 0 {
			co.ack(delivered, batch[len(batch)-half], batch[len(batch)-1], nil)
		}
	}
	return batch, nil
}

func TestBatchExceedsMaxPrefetch(t *testing.T) {
	for name, test := range map[string]struct {
		prefetch              int32
		prefetchMax, messages int
	}{
		"pull":                    {0, 10, 50},
		"prefetch of one":         {1, 10, 50},
		"prefetch at the limit":   {10, 10, 50},
		"twice the default limit": {66000, 0, 33100},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			co := consumeBacklog(t, test.messages, test.prefetch, func(c *broker.Config) { c.PrefetchMax = test.prefetchMax })
			_, failure := co.receiveBatch(test.messages)
			require.Nil(t, failure)
		})
	}
}

func TestRepeatedDeliveryReportsDoNotLiftMaxPrefetch(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		co := consumeBacklog(t, 20, 2, func(c *broker.Config) { c.PrefetchMax = 2 })
		first := co.want("m", "m")[0]
		co.ack(delivered, nil, first, func(a *openwire.MessageAck) { a.MessageCount = 1000 })
		co.want("m", "m")
		co.c.wantNoFrames()
	})
}

func littleMemory(c *broker.Config) { c.ConnectionBytes, c.BatchReserve = 32<<10, 16<<10 }

func TestBatchAtTheMemoryLimitGetsAnError(t *testing.T) {
	for name, prefetch := range map[string]int32{"pull": 0, "push": 10} {
		memnet.Run(t, name, func(t *testing.T) {
			const messages = 400
			co := consumeBacklog(t, messages, prefetch, littleMemory)
			for range 2 {
				batch, failure := co.receiveBatch(messages)
				require.NotNil(t, failure)
				require.Equal(t, "javax.jms.ResourceAllocationException", failure.Exception.Class)
				require.Contains(t, failure.Exception.Message, "share batches")
				co.c.wantNoFrames()
				co.ack(standard, batch[0], batch[len(batch)-1], nil)
			}
		})
	}
}

func TestPrefetchAtTheMemoryLimitGetsNoError(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const messages = 400
		co := consumeBacklog(t, messages, 1000, littleMemory)
		for range messages {
			synctest.Wait()
			co.ack(standard, nil, co.dispatched(), nil)
		}
	})
}
