package openwireserver_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
)

func TestDeadLetterProperties(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		c := dial(t, s.openwire, nil)
		co := c.consume(queue("q"), nil)
		for _, expiration := range []int64{0, 1 << 60} {
			m := c.message(queue("q"), "1")
			m.Expiration = expiration
			c.mustRequest(m)
			co.ack(poison, nil, co.want("1")[0], nil)
			dead := c.consume(queue("DLQ"), func(x *openwire.ConsumerInfo) {
				x.Selector = fmt.Sprint("originalExpiration = ", expiration)
			})
			require.Equal(t, expiration, propertyOf(dead.want("1")[0].Message, "originalExpiration"))
		}
	})
}

// The Java client fails to read all properties if a name or a nested string is not in modified UTF-8.
func TestAddedPropertiesKeepTheEncodingOfOthers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := dial(t, serveBoth(t, 0).openwire, nil)
		co := c.consume(queue("q,DLQ"), nil)
		properties := primitive.Map{{Name: "🚀", Value: []any{"🚀", primitive.Map{{Name: "k", Value: "🚀"}}}}}
		body{kind: openwire.ActiveMQTextMessage, content: content("1")}.sendTo(c, "q", properties...)
		co.ack(poison, nil, co.want("1")[0], nil)
		require.Contains(t, string(co.want("1")[0].Message.Properties), string(primitive.AppendMap(nil, properties)[4:]))
	})
}

func TestPropertiesReplaceNumericSTOMPHeaders(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		properties := primitive.Map{
			{Name: "timestamp", Value: "today"},
			{Name: "priority", Value: "high"},
			{Name: "expires", Value: int32(1)},
		}
		body{kind: openwire.ActiveMQMessage}.sendTo(dial(t, s.openwire, nil), "a,b", properties...)
		f := receiveSTOMP(t, s.dialSTOMP(), "a")
		require.Equal(t, []string{"today", "high", "1"}, []string{f.Get("timestamp"), f.Get("priority"), f.Get("expires")})
		f = receiveSTOMP(t, s.dialSTOMP("baton-shovel:true"), "b")
		require.Equal(t, []string{"1", "4", "0"}, []string{f.Get("timestamp"), f.Get("priority"), f.Get("expires")},
			"a forwarded copy keeps its fields")
	})
}
