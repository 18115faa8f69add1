package stompserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/advisory"
	"baton/node/broker/brokertest"
)

// The headers and the body are those of ActiveMQ 5.17, except for the body's connectionId.
func TestAdvisoryFrame(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log, func(c *config) {
			c.Broker.Close()
			c.Broker = log.Broker(t, func(c *broker.Config) {
				c.Origin = advisory.Origin{Name: "amq", ID: "id", URL: "stomp://n1:61613"}
			})
		})
		c := dial(t, address, "1.2")
		p := dial(t, address, "1.2")
		c.listen("1", "/topic/ActiveMQ.Advisory.Queue")
		p.post(`/queue/or/d"ers`, "x")
		f := c.wantBodies(`{"DestinationInfo":{"commandId":0,"responseRequired":false,` +
			`"destination":{"@class":"ActiveMQQueue","string":"or/d\"ers","null":""},"operationType":0,"timeout":0}}`)[0]
		for name, want := range map[string]string{
			"destination":      "/topic/ActiveMQ.Advisory.Queue",
			"type":             "Advisory",
			"transformation":   "jms-advisory-json",
			"originBrokerName": "amq",
			"originBrokerId":   "id",
			"originBrokerURL":  "stomp://n1:61613",
			"priority":         "0",
			"expires":          "0",
			"content-length":   "",
		} {
			require.Equal(t, want, f.Get(name), name)
		}

		p.frame("SEND", "destination:/topic/ActiveMQ.Advisory.Queue", "receipt:r")
		p.wantError("only the broker can send")
	})
}
