package openwireserver_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
)

// ActiveMQ 5.17.2 with XStream 1.4.21 produced these texts from the map of mapBody.
const (
	mapJSON = `{"map":{"entry":[{"string":"p","int":999},{"string":["c",12]}]}}`
	mapXML  = "<map>\n  <entry>\n    <string>p</string>\n    <int>999</int>\n  </entry>\n  <entry>\n    <string>c</string>\n    <string>12</string>\n  </entry>\n</map>"
)

var mapBody = body{
	kind:    openwire.ActiveMQMapMessage,
	content: primitive.AppendMap(nil, primitive.Map{{Name: "p", Value: int32(999)}, {Name: "c", Value: "12"}}),
}

func propertyOf(m *openwire.Message, name string) any {
	properties, _ := primitive.ParseMap(m.Properties) // nil if the message has no properties
	return properties.Get(name)
}

func TestSubscriptionTransformsMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		text := body{kind: openwire.ActiveMQTextMessage, content: content("x")}
		object := body{kind: openwire.ActiveMQObjectMessage, content: []byte("\xac\xed\x00\x05t\x00\x01x")}
		s := serveBoth(t, 0)
		producer := dial(t, s.openwire, nil)
		consumer := s.dialSTOMP()
		for i, c := range []struct {
			sent                    body
			requested, header, body string
		}{
			{mapBody, "jms-map-json", "jms-map-json", mapJSON},
			{mapBody, "jms-json", "jms-map-json", mapJSON},
			{mapBody, "jms-map-xml", "jms-map-xml", mapXML},
			{mapBody, "jms-xml", "jms-map-xml", mapXML},
			{mapBody, "jms-byte", "jms-byte", mapXML},
			{mapBody, "unknown", "unknown", `{"p":999,"c":"12"}`},
			{text, "jms-json", "jms-json", "x"},
			{body{kind: openwire.ActiveMQBytesMessage, content: []byte("x")}, "jms-json", "", "x"},
			{object, "jms-json", "jms-json", string(object.content)},
		} {
			c.sent.sendTo(producer, strconv.Itoa(i))
			f := receiveSTOMP(t, consumer, strconv.Itoa(i), "transformation:"+c.requested)
			require.Equal(t, []string{c.header, c.body}, []string{f.Get("transformation"), string(f.Body)}, "case %d", i)
			require.Equal(t, c.sent.kind == object.kind, f.Get("transformation-error") != "", "case %d", i)
		}
	})
}

func TestSendTransformsMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		c := s.dialSTOMP()
		co := dial(t, s.openwire, nil).consume(queue("jms"), nil)
		for name, text := range map[string]string{"jms-map-json": mapJSON, "jms-map-xml": mapXML} {
			require.NoError(t, c.Request(stomp.CmdSend, text, "destination:/queue/jms,/queue/"+name, "transformation:"+name,
				"persistent:true", "a:b"))
			m := co.dispatched().Message
			require.Equal(t, []any{mapBody.kind, mapBody.content}, []any{m.Kind, m.Content})
			require.Equal(t, []any{name, "b"}, []any{propertyOf(m, "transformation"), propertyOf(m, "a")})
			f := receiveSTOMP(t, c, name)
			require.Equal(t, []string{name, text}, []string{f.Get("transformation"), string(f.Body)})
			require.Equal(t, 1, strings.Count(string(stomp.AppendFrame(nil, stomp.V12, f)), "persistent:"))

			require.NoError(t, c.Request(stomp.CmdSend, text, "destination:/queue/jms", "transformation:"+name,
				"content-length:"+strconv.Itoa(len(text))))
			require.Equal(t, text, string(co.dispatched().Message.Content), "content-length disables the transformation")

			require.NoError(t, c.Request(stomp.CmdSend, `{"a":"b"}`, "destination:/queue/jms", "transformation:"+name))
			require.NotEmpty(t, propertyOf(co.want(`{"a":"b"}`)[0].Message, "transformation-error"))
		}
	})
}

func TestUnsupportedTransformationsAreRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		for _, name := range []string{"jms-object-json", "jms-object-xml"} {
			err := s.dialSTOMP().Request(stomp.CmdSend, "x", "destination:/queue/q", "transformation:"+name)
			require.ErrorContains(t, err, "Java objects")
			require.ErrorContains(t, s.dialSTOMP().Request(stomp.CmdSubscribe, "", "id:1", "destination:/queue/q",
				"transformation:"+name), "Java objects")
		}
		require.ErrorContains(t, s.dialSTOMP().Request(stomp.CmdSubscribe, "", "id:1",
			"destination:/topic/ActiveMQ.Advisory.Queue", "transformation:jms-advisory-xml"), "JSON")
	})
}
