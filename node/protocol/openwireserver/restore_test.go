package openwireserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/openwire"
)

// awaitKeepAliveRequest waits until the broker requests a keep-alive.
func (c *client) awaitKeepAliveRequest() {
	for {
		cmd, err := c.dec.Next()
		require.NoError(c.t, err)
		if x, is := cmd.(*openwire.KeepAliveInfo); is && x.ResponseRequired {
			return
		}
	}
}

func TestRefusalReachesListenerOnlyIfRestored(t *testing.T) {
	session := func(c *client, n int64) {
		c.write(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: c.id.Value, Value: n}})
	}
	consumer := func(c *client) openwire.Command {
		id := openwire.ConsumerID{ConnectionID: c.id.Value, SessionID: 1, Value: 100}
		return &openwire.ConsumerInfo{ConsumerID: id, Destination: queue("q"), Selector: "("}
	}
	producer := func(c *client) openwire.Command {
		id := openwire.ProducerID{ConnectionID: c.id.Value, SessionID: 1}
		return &openwire.ProducerInfo{ProducerID: id, Destination: queue("topic://a")}
	}
	foreignTemporary := func(*client) openwire.Command {
		return &openwire.DestinationInfo{Destination: openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: "ID:other:1"}}
	}
	for name, test := range map[string]struct {
		before   func(*client)
		refused  func(*client) openwire.Command
		restored bool
	}{
		"consumer":              {func(c *client) { session(c, 1) }, consumer, true},
		"producer":              {func(c *client) { session(c, 1) }, producer, true},
		"temporary destination": {func(*client) {}, foreignTemporary, true},
		"delayed consumer":      {func(c *client) { session(c, 1); c.awaitKeepAliveRequest() }, consumer, true},
		"keep-alive without a pause": {func(c *client) {
			c.awaitKeepAliveRequest()
			session(c, 1)
			c.write(&openwire.KeepAliveInfo{})
		}, consumer, true},

		"after a pause": {func(c *client) {
			session(c, 1)
			c.awaitKeepAliveRequest()
			c.write(&openwire.KeepAliveInfo{})
		}, consumer, false},
		"after a send":                          {func(c *client) { session(c, 1); c.send(queue("a"), "1") }, consumer, false},
		"after another session":                 {func(c *client) { session(c, 1); session(c, 2) }, consumer, false},
		"producer after a consumer":             {func(c *client) { session(c, 1); c.consume(queue("a"), nil) }, producer, false},
		"temporary destination after a session": {func(c *client) { session(c, 1) }, foreignTemporary, false},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, address := serve(t, brokertest.NewLog())
			c := dial(t, address, func(x *openwire.ConnectionInfo) { x.FaultTolerant, x.FailoverReconnect = true, true })
			test.before(c)
			response, refused := c.request(test.refused(c)).(*openwire.ExceptionResponse)
			require.True(t, refused)
			if test.restored {
				reported := c.next().(*openwire.ConnectionError).Exception
				require.Equal(t, response.Exception.Class, reported.Class)
				require.Contains(t, reported.Message, "cannot restore")
				require.Contains(t, reported.Message, response.Exception.Message)
			}
			c.wantNoFrames()
		})
	}
}
