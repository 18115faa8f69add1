package openwireserver_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/broker/jms/primitive"
	"baton/node/broker/selector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
)

var textBody = body{kind: openwire.ActiveMQTextMessage, content: content("x")}

func TestUnsetScheduleValuesSendOnce(t *testing.T) {
	for _, property := range []primitive.Entry{
		{Name: "AMQ_SCHEDULED_DELAY"},
		{Name: "AMQ_SCHEDULED_PERIOD"},
		{Name: "AMQ_SCHEDULED_REPEAT"},
		{Name: "AMQ_SCHEDULED_CRON"},
		{Name: "AMQ_SCHEDULED_CRON", Value: ""},
		{Name: "AMQ_SCHEDULED_DELAY", Value: int64(-1)},
		{Name: "AMQ_SCHEDULED_PERIOD", Value: int64(-1)},
		{Name: "AMQ_SCHEDULED_PERIOD", Value: int64(math.MaxInt64)},
	} {
		memnet.Test(t, func(t *testing.T) {
			c := dial(t, serveBoth(t, 0).openwire, nil)
			other := primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(5)}
			if property.Name == other.Name {
				other.Name = "AMQ_SCHEDULED_PERIOD"
			}
			textBody.sendTo(c, "q", other, property)
			c.consume(queue("q"), nil).want("x")
			c.wantNoFrames()
		})
	}
}

func TestMigrationIgnoresAnInvalidSchedule(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		c := dialRaw(t, s.openwire)
		c.write(&openwire.WireFormatInfo{
			Version:    12,
			Properties: primitive.AppendMapUTF8(nil, primitive.Map{{Name: openwire.ShovelProperty, Value: true}}),
		})
		require.IsType(t, &openwire.WireFormatInfo{}, c.next())
		require.IsType(t, &openwire.BrokerInfo{}, c.next())
		c.mustRequest(&openwire.ConnectionInfo{ConnectionID: c.id})
		textBody.sendTo(c, "q", primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: "soon"})
		dial(t, s.openwire, nil).consume(queue("q"), nil).want("x")
	})
}

func TestNullPropertiesOfSchedulerRequestsAreAbsent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := dial(t, serveBoth(t, 0).openwire, nil)
		textBody.sendTo(c, "q", primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(math.MaxInt64)})
		request := c.message(topic("ActiveMQ.Scheduler.Management"), "")
		request.ReplyTo = queue("replies")
		request.Properties = primitive.AppendMap(nil, primitive.Map{
			{Name: "AMQ_SCHEDULER_ACTION", Value: "BROWSE"}, {Name: "ACTION_START_TIME"}, {Name: "ACTION_END_TIME"},
		})
		c.mustRequest(request)
		c.consume(queue("replies"), nil).want("x")
	})
}

func TestNullPropertiesDoNotBecomeHeaders(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		var properties primitive.Map
		for _, name := range []string{"note", "JMSXGroupID", "JMSXUserID", "correlation-id", "type", "priority", "transformation"} {
			properties = append(properties, primitive.Entry{Name: name})
		}
		mapBody.sendTo(dial(t, s.openwire, nil), "q", properties...)
		f := receiveSTOMP(t, s.dialSTOMP(), "q", "selector:note IS NULL AND JMSXGroupID IS NULL")
		require.NotContains(t, string(stomp.AppendFrame(nil, stomp.V12, f)), "null")
		require.Equal(t, "4", f.Get("priority"))
	})
}

func TestEmptyGroupIDNamesAGroup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		first := dial(t, s.openwire, nil).consume(queue("q"), nil)
		producer := dial(t, s.openwire, nil)
		send := func(text string) {
			m := producer.message(queue("q"), text)
			m.GroupID = new("")
			producer.mustRequest(m)
		}
		send("a")
		require.True(t, first.want("a")[0].Message.GroupFirstForConsumer)
		dial(t, s.openwire, nil).consume(queue("q"), nil)
		send("b")
		send("c")
		first.want("b", "c")
	})
}

func TestSTOMPConsumerLearnsOfABodyThatItCannotRead(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		for name, sent := range map[string]body{
			"object": {kind: openwire.ActiveMQObjectMessage, content: []byte("\xac\xed\x00\x05t\x00\x01x")},
			"blob":   {kind: openwire.ActiveMQBlobMessage},
		} {
			sent.sendTo(dial(t, s.openwire, nil), name)
			f := receiveSTOMP(t, s.dialSTOMP(), name)
			require.Equal(t, string(sent.content), string(f.Body))
			require.NotEmpty(t, f.Get("transformation-error"), name)
		}
	})
}

func TestStringInDoubleQuotesIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const text = `region = "eu"`
		s := serveBoth(t, 0)
		for _, headers := range [][]string{
			{"destination:/queue/q"},
			{"destination:/queue/q", "browser:true"},
			{"destination:/topic/t"},
			{"destination:/topic/t", "activemq.subscriptionName:d"},
		} {
			c := s.dialSTOMP("client-id:" + headers[len(headers)-1])
			err := c.Request(stomp.CmdSubscribe, "", append(headers, "id:1", "selector:"+text)...)
			require.ErrorContains(t, err, "single quotes", headers)
		}
		c := dial(t, s.openwire, nil)
		c.send(queue("q"), "x")
		c.wantException("InvalidSelectorException", &openwire.ConsumerInfo{Destination: queue("q"), Selector: text})
		_, err := s.admin.Browse("q", adminapi.Browse{Limit: 1, Selector: text})
		require.ErrorIs(t, err, selector.ErrInvalid)
	})
}
