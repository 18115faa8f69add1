package openwireserver_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/openwire"
)

// closeAfterReceiving receives the message "job" n times, each time with a new consumer that closes in order. It returns
// the redelivery counter of the last delivery.
func (c *client) closeAfterReceiving(from openwire.Destination, n int) (counter int) {
	c.t.Helper()
	for range n {
		co := c.consume(from, nil)
		d := co.want("job")[0]
		co.closeConsumer(d.Message.MessageID.BrokerSequenceID)
		counter = int(d.RedeliveryCounter)
	}
	synctest.Wait()
	return counter
}

// crashWorkers receives the message "job" n times, each time on a connection that then breaks.
func crashWorkers(t *testing.T, address string, n int) {
	t.Helper()
	for range n {
		c := dial(t, address, nil)
		c.consume(queue("q"), nil).want("job")
		c.nc.Close()
		synctest.Wait()
	}
}

func (c *client) sendNonPersistentJob() {
	m := c.message(queue("q"), "job")
	m.Persistent = false
	c.mustRequest(m)
}

func TestDefaultLimitCountsOnlyCrashes(t *testing.T) {
	for name, test := range map[string]struct {
		closes, crashes int
		failover        bool
		crashesLeft     int
	}{
		"few closes":                   {3, 2, false, 5},
		"many closes":                  {12, 2, false, 5},
		"failover without closes":      {0, 2, true, 5},
		"failover after a few closes":  {3, 2, true, 5},
		"failover after six closes":    {6, 0, true, 7},
		"failover after many closes":   {12, 0, true, 7},
		"failover with a higher total": {12, 2, true, 5},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			server, address := serve(t, log)
			c := dial(t, address, nil)
			c.sendNonPersistentJob()
			require.Equal(t, max(test.closes-1, 0), c.closeAfterReceiving(queue("q"), test.closes))
			crashWorkers(t, address, test.crashes)
			if test.failover {
				server.Close("failover")
				_, address = serve(t, log)
			}
			if test.closes > 6 && (!test.failover || test.crashes == 0) {
				require.Equal(t, test.closes+test.crashes, dial(t, address, nil).closeAfterReceiving(queue("q"), 1))
			}

			crashWorkers(t, address, test.crashesLeft-1)
			require.Zero(t, log.Depth("DLQ"))
			crashWorkers(t, address, 1)
			require.Equal(t, []int{0, 1}, []int{log.Depth("q"), log.Depth("DLQ")})
		})
	}
}

func TestCrashesCountAcrossFailovers(t *testing.T) {
	for name, closes := range map[string]int{"no closes": 0, "few closes": 3, "many closes": 12} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			server, address := serve(t, log)
			c := dial(t, address, nil)
			c.sendNonPersistentJob()
			c.closeAfterReceiving(queue("q"), closes)
			for range 7 {
				server.Close("failover")
				server, address = serve(t, log)
				dial(t, address, nil).closeAfterReceiving(queue("q"), closes)
				require.Zero(t, log.Depth("DLQ"))
				crashWorkers(t, address, 1)
			}
			require.Equal(t, []int{0, 1}, []int{log.Depth("q"), log.Depth("DLQ")})
		})
	}
}

func TestDeadLetterKeepsItsCount(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		server, address := serve(t, log)
		c := dial(t, address, nil)
		c.sendNonPersistentJob()
		crashWorkers(t, address, 7)
		c.closeAfterReceiving(queue("DLQ"), 3)
		server.Close("failover")
		_, address = serve(t, log)
		require.Equal(t, 3, dial(t, address, nil).closeAfterReceiving(queue("DLQ"), 1))
	})
}

func TestExplicitLimitCountsCloses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := dialWithRules(t, "[{match: /queue/q, redelivery: {max: 6}}]")
		c.sendNonPersistentJob()
		c.closeAfterReceiving(queue("q"), 7)
		c.consume(queue("DLQ"), nil).want("job")
	})
}

func TestPoisonAckKeepsNonPersistentMessage(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := serveAndDial(t)
		c.sendNonPersistentJob()
		co := c.consume(queue("q"), nil)
		co.ack(poison, nil, co.want("job")[0], nil)
		c.consume(queue("DLQ"), nil).want("job")
	})
}
