package openwireserver_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// dialWithLimits starts a server. It returns a connected client and the broker's log output.
func dialWithLimits(t *testing.T, server connector.Limits, limits broker.Limits) (*client, *logBuffer) {
	logs := &logBuffer{}
	log := brokertest.NewLog()
	_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) {
		c.Limits = server
		c.BodyMax = 1 << 20
		c.Broker = log.Broker(t, func(c *broker.Config) {
			c.Limits, c.Logger = limits, slog.New(slog.NewTextHandler(logs, nil))
		})
	})
	c := dialRaw(t, address)
	c.negotiateWireFormat("5.17.2")
	c.mustRequest(&openwire.ConnectionInfo{ConnectionID: c.id})
	return c, logs
}

func requireException(t *testing.T, response openwire.Command, text string) {
	t.Helper()
	require.IsType(t, &openwire.ExceptionResponse{}, response)
	require.Contains(t, response.(*openwire.ExceptionResponse).Exception.Message, text)
}

func TestLimitErrorsNameTheSettingAndAreLogged(t *testing.T) {
	send := func(c *client, size int, properties primitive.Map) openwire.Command {
		m := c.message(queue("q"), strings.Repeat("x", size))
		m.Properties = primitive.AppendMapUTF8(nil, properties)
		return c.request(m)
	}
	for name, exceed := range map[string]func(c *client) openwire.Command{
		"--max-body":       func(c *client) openwire.Command { return send(c, 1<<20, nil) },
		"--max-body frame": func(c *client) openwire.Command { return send(c, 3<<20, nil) },
		"--max-properties": func(c *client) openwire.Command {
			return send(c, 1, primitive.Map{{Name: "a", Value: true}, {Name: "b", Value: true}})
		},
		"--max-properties-size": func(c *client) openwire.Command {
			return send(c, 1, primitive.Map{{Name: "a", Value: strings.Repeat("x", 100)}})
		},
		"--max-subscriptions": func(c *client) openwire.Command {
			c.consume(queue("q"), nil)
			return c.request(&openwire.ConsumerInfo{
				ConsumerID:  openwire.ConsumerID{ConnectionID: "other"},
				Destination: queue("q"),
			})
		},
		"--max-temporary-destinations": func(c *client) openwire.Command {
			c.createTemporary()
			return c.request(&openwire.DestinationInfo{Destination: temporary(c, 2)})
		},
		"--max-transactions": func(c *client) openwire.Command {
			begin(c, 1)
			second := openwire.TransactionID{Kind: openwire.LocalTransactionID, ConnectionID: c.id, Value: 2}
			c.write(&openwire.TransactionInfo{TransactionID: second})
			return finish(c, second, 2)
		},
		"--max-transaction-size": func(c *client) openwire.Command {
			m := c.message(queue("q"), strings.Repeat("x", 2000))
			m.TransactionID = begin(c, 1)
			c.write(m) // the client sends asynchronously in a transaction, so the commit must repeat the error
			return finish(c, m.TransactionID, 2)
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c, logs := dialWithLimits(t, connector.Limits{
				MaxSubscriptions:  1,
				MaxProperties:     1,
				MaxPropertiesSize: 100,
			},
				broker.Limits{Temporaries: 1, Transactions: 1, TransactionBytes: 1000})
			setting := strings.Fields(name)[0]
			requireException(t, exceed(c), "the limit is set by "+setting)
			require.Contains(t, logs.String(), fmt.Sprintf(`msg="client exceeded a limit" setting=%s `, setting))
		})
	}
}

// The frame is larger than its body, so it needs more than the smallest valid body memory.
func TestLargestBodyFitsSmallestBodyMemory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, _ := dialWithLimits(t, connector.Limits{BodyMemory: 2 << 20}, broker.Limits{})
		c.send(queue("q"), strings.Repeat("x", 1<<20-4))
	})
}

func TestTransactionTimeoutReachesTheClient(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const text = "timed out after 1s; the limit is set by --transaction-timeout"
		c, logs := dialWithLimits(t, connector.Limits{}, broker.Limits{TransactionTimeout: time.Second})
		c.consume(queue("q"), nil)
		tx := begin(c, 1)
		c.stayIdle(time.Second)
		require.Contains(t, logs.String(), "transaction timed out and was rolled back")
		requireException(t, finish(c, tx, 2), text)

		begin(c, 2) // a consumer that never ends its transaction is disconnected
		c.stayIdle(time.Second + time.Minute)
		require.Contains(t, c.next().(*openwire.ConnectionError).Exception.Message, text)
		c.wantClosed()
	})
}

// stayIdle advances the clock, and keeps the connection alive with a request every second.
func (c *client) stayIdle(d time.Duration) {
	for range d / time.Second {
		c.mustRequest(&openwire.SessionInfo{})
		synctest.Sleep(time.Second)
	}
}

func TestTransactionWithoutTimeoutStaysOpen(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, _ := dialWithLimits(t, connector.Limits{}, broker.Limits{TransactionTimeout: broker.NoTimeout})
		tx := begin(c, 1)
		c.stayIdle(11 * time.Minute)
		require.IsType(t, &openwire.Response{}, finish(c, tx, 2))
	})
}

// A reconnected client replays XA branches that another connection has already committed. The
// transaction manager never completes them.
func TestReplayedBranchReleasesItsMemory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, _ := dialWithLimits(t, connector.Limits{}, broker.Limits{
			TransactionTimeout: broker.NoTimeout,
			TransactionMemory:  7000,
		})
		c.mustRequest(&openwire.RemoveInfo{ObjectID: &c.id})
		c.mustRequest(&openwire.ConnectionInfo{ConnectionID: c.id, FaultTolerant: true, FailoverReconnect: true})
		body := strings.Repeat("x", 2000)
		c.sendInXA(queue("q"), body)
		c.stayIdle(10 * time.Minute)

		m := c.message(queue("q"), body)
		m.TransactionID = begin(c, 1)
		c.mustRequest(m)
		require.IsType(t, &openwire.Response{}, finish(c, m.TransactionID, onePhase))
		requireException(t, finish(c, branch, prepare), "xaErrorCode:100")

		c.sendInXA(queue("q"), body) // a branch that ends long after the reconnection has no timeout
		c.stayIdle(11 * time.Minute)
		require.IsType(t, &openwire.IntegerResponse{}, finish(c, branch, onePhase))
	})
}

// A failed commit would count as a failed delivery in the client, which dead-letters a message after a few of them.
func TestConsumerIsDisconnectedIfItsTransactionLacksMemory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, logs := dialWithLimits(t, connector.Limits{}, broker.Limits{TransactionMemory: 7000})
		c.consume(queue("q"), nil)
		for number := range int64(8) { // the last transaction exceeds the 16 KiB that every connection may use
			begin(c, number)
		}
		require.IsType(t, &openwire.ConnectionError{}, c.next())
		refusedAt := time.Now()
		c.wantClosed()
		require.Less(t, time.Since(refusedAt), time.Second, "the connection was closed only because it was idle")
		require.Contains(t, logs.String(), "share transactions")
	})
}

// The advisories for the existing destinations exceed the output buffer. A failover client that was
// disconnected for that reason would reconnect forever.
func TestManyTemporaryDestinationsAreAnnounced(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const count = 900
		_, address := serve(t, brokertest.NewLog(), func(c *connector.Config, _ *connector.Listener) { c.MaxOutput = 1 })
		owner := dial(t, address, nil)
		for i := range count {
			owner.mustRequest(&openwire.DestinationInfo{Destination: openwire.Destination{
				Kind:         openwire.ActiveMQTempQueue,
				PhysicalName: fmt.Sprintf("%s:%d", owner.id.Value, i),
			}})
		}
		tracker := dial(t, address, nil).listen()
		for range count {
			tracker.dispatched()
		}
	})
}
