package stompserver

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/node/broker/selector"
	"baton/node/protocol/stomp"
	"baton/store/record"
)

// In ActiveMQ, the selector of a STOMP subscription also converts the properties of JMS producers.
func TestSelectorConvertsPropertiesInActiveMQMode(t *testing.T) {
	properties := primitive.AppendMap(nil, primitive.Map{{Name: "text", Value: "5"}, {Name: "number", Value: int32(7)}}, false)
	m := &record.Message{Headers: jms.Envelope{Kind: jms.Message, Properties: properties}.AppendHeaders(nil)}
	f := &stomp.Frame{Command: stomp.CmdSubscribe}
	f.Set("selector", "text > 3 AND number = '7'")
	f.Set("activemq.subscriptionName", "durable")
	adaptFrame(f)
	s, err := selector.Parse(f.Get("selector"))
	require.NoError(t, err)
	require.True(t, s.Matches(&jms.Properties{Message: m}))
}
