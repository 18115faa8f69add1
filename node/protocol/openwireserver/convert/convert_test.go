package convert_test

import (
	"bytes"
	"compress/zlib"
	"encoding/hex"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/deliverytime"
	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/node/broker/selector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
	"baton/store/record"
)

// captured returns the messages that clients sent to ActiveMQ.
func captured(t *testing.T) (all []*openwire.Message) {
	text, err := os.ReadFile("../../openwire/testdata/frames.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) != 3 || f[0] != ">" {
			continue
		}
		b, err := hex.DecodeString(f[2])
		require.NoError(t, err)
		cmd, err := openwire.Decode(b[4:])
		require.NoError(t, err)
		if m, ok := cmd.(*openwire.Message); ok {
			all = append(all, m)
		}
	}
	require.Greater(t, len(all), 10)
	return all
}

func TestMessagesRoundTrip(t *testing.T) {
	big := &openwire.Message{
		Kind:            openwire.ActiveMQBlobMessage,
		RemoteBlobURL:   "http://x",
		MimeType:        "a/b",
		DeletedByBroker: true,
		Persistent:      true,
		MessageID: openwire.MessageID{
			TextView:           "ID:foreign",
			ProducerID:         openwire.ProducerID{ConnectionID: "c", SessionID: 1, Value: 2},
			ProducerSequenceID: 3,
		},
		ReplyTo: openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: "ID:a-1:2:3"},
		Properties: primitive.AppendMap(nil, primitive.Map{
			{Name: "long", Value: strings.Repeat("ä", 200_000)},
			{Name: "n", Value: nil},
		}),
	}
	big.ProducerID = big.MessageID.ProducerID
	for _, m := range append(captured(t), big) {
		stored, err := convert.Store(m, nil)
		require.NoError(t, err)
		body := record.Enqueue{Queue: "q", Message: stored}.AppendTo(nil)
		read, err := record.ParseEnqueue(body)
		require.NoError(t, err)
		got := convert.OpenWire(&read.Message, true)

		want := *m
		want.BaseCommand = openwire.BaseCommand{}
		want.Destination = openwire.Destination{}
		want.TransactionID = openwire.TransactionID{}
		if len(want.Content) == 0 {
			want.Content = nil
		}
		if len(want.Properties) == 0 {
			want.Properties = nil
		}
		require.Equal(t, &want, got)
	}
}

func stomp(body string, headers ...string) *record.Message {
	m := &record.Message{ID: "ID:n1-5-42", Timestamp: 7, Priority: 4, Body: []byte(body)}
	for i := 0; i < len(headers); i += 2 {
		m.Headers = append(m.Headers, record.HeaderField{Name: headers[i], Value: headers[i+1]})
	}
	return m
}

func TestSTOMPMessagesConvertToOpenWire(t *testing.T) {
	m := convert.OpenWire(stomp("ä😀",
		"correlation-id", "c",
		"type", "",
		"reply-to", "/topic/r",
		"JMSXGroupID", "g",
		"JMSXGroupSeq", " -1",
		"n", "1",
		"persistent", "true",
		"amq-msg-type", "text", "original-destination", "/queue/a,/topic/b,/queue/c"), false)
	require.Equal(t, openwire.ActiveMQTextMessage, m.Kind)
	require.Equal(t, "\x00\x00\x00\x08ä\xed\xa0\xbd\xed\xb8\x80", string(m.Content))
	require.Equal(t, []any{"c", "", "g", int32(-1)}, []any{*m.CorrelationID, *m.JmsType, *m.GroupID, m.GroupSequence})
	require.Equal(t, openwire.Destination{Kind: openwire.ActiveMQTopic, PhysicalName: "r"}, m.ReplyTo)
	require.Equal(t, openwire.Destination{
		Kind:         openwire.ActiveMQQueue,
		PhysicalName: "a,topic://b,c",
	}, m.OriginalDestination)
	require.Equal(t, primitive.AppendMapUTF8(nil, primitive.Map{{Name: "n", Value: "1"}}), m.Properties)
	require.Equal(t, openwire.MessageID{
		TextView:           "ID:n1-5-42",
		ProducerID:         openwire.ProducerID{ConnectionID: "ID:n1-5-"},
		ProducerSequenceID: 42,
	}, m.MessageID)
	require.Nil(t, convert.OpenWire(stomp(""), false).CorrelationID)

	for _, m := range []*record.Message{stomp("ab", "content-length", ""), stomp("\xff\x00")} {
		got := convert.OpenWire(m, false)
		require.Equal(t, openwire.ActiveMQBytesMessage, got.Kind)
		require.Equal(t, m.Body, got.Content)
	}
	require.Zero(t, convert.OpenWire(stomp("", "reply-to", "/queue/secret?a=b"), false).ReplyTo, "nobody has looked at the rights for that")
	m = convert.OpenWire(stomp("", "reply-to", "somewhere"), false)
	require.Zero(t, m.ReplyTo)
	require.Equal(t, primitive.AppendMapUTF8(nil, primitive.Map{{Name: "reply-to", Value: "somewhere"}}), m.Properties)
	plain := stomp("x", "a", "b")
	got, _ := jms.Plain(plain, plainOptions)
	require.Same(t, plain, got)
}

// stored returns the stored form of a message.
func stored(t *testing.T, m openwire.Message) *record.Message {
	out, err := convert.Store(&m, nil)
	require.NoError(t, err)
	return &out
}

func headers(m *record.Message) map[string]string {
	all := map[string]string{}
	for _, h := range m.Headers {
		all[h.Name] = h.Value
	}
	return all
}

func compress(t *testing.T, b []byte) []byte {
	var out bytes.Buffer
	w := zlib.NewWriter(&out)
	_, err := w.Write(b)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return out.Bytes()
}

var plainOptions = jms.PlainOptions{BodyMax: 1 << 20}

func TestPlainForm(t *testing.T) {
	text := []byte("\x00\x00\x00\x07a\xed\xa0\xbd\xed\xb8\x80")
	values := primitive.Map{
		{Name: "b", Value: true},
		{Name: "by", Value: int8(-3)},
		{Name: "c", Value: primitive.Char('x')},
		{Name: "f", Value: float32(2.5)},
		{Name: "d", Value: 1e10},
		{Name: "whole", Value: 3.0},
		{Name: "small", Value: 0.0001},
		{Name: "inf", Value: math.Inf(-1)},
		{Name: "nan", Value: math.NaN()},
		{Name: "nul", Value: nil},
		{Name: "l", Value: int64(1 << 40)},
	}
	corr := "k"
	for name, c := range map[string]struct {
		m       openwire.Message
		body    string
		headers map[string]string
	}{
		"text": {
			openwire.Message{
				Kind:          openwire.ActiveMQTextMessage,
				Content:       text,
				Persistent:    true,
				CorrelationID: &corr,
				ReplyTo:       openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: "ID:x"},
			},
			"a😀",
			map[string]string{"persistent": "true", "correlation-id": "k", "reply-to": "/remote-temp-queue/ID:x"},
		},
		"compressed text": {
			openwire.Message{Kind: openwire.ActiveMQTextMessage, Content: compress(t, text), Compressed: true},
			"a😀",
			map[string]string{},
		},
		"null text": {openwire.Message{Kind: openwire.ActiveMQTextMessage}, "", map[string]string{}},
		"bytes": {
			openwire.Message{Kind: openwire.ActiveMQBytesMessage, Content: []byte("ab")},
			"ab",
			map[string]string{"content-length": ""},
		},
		"compressed bytes": {
			openwire.Message{
				Kind:       openwire.ActiveMQBytesMessage,
				Content:    append([]byte{0, 0, 0, 2}, compress(t, []byte("ab"))...),
				Compressed: true,
			},
			"ab",
			map[string]string{"content-length": ""},
		},
		"compressed bytes with the rest of the client's buffer": {
			openwire.Message{
				Kind:       openwire.ActiveMQBytesMessage,
				Content:    append([]byte{0, 0, 0, 2}, compress(t, []byte("ab\x00\x00"))...),
				Compressed: true,
			},
			"ab",
			map[string]string{"content-length": ""},
		},
		"map": {
			openwire.Message{
				Kind: openwire.ActiveMQMapMessage,
				Content: primitive.AppendMap(nil, primitive.Map{
					{Name: "n", Value: int32(1)},
					{Name: `"`, Value: []any{"x", nil, math.NaN(), primitive.Map{}}},
				}),
			},
			`{"n":1,"\"":["x",null,"NaN",{}]}`,
			map[string]string{},
		},
		"stream": {
			openwire.Message{Kind: openwire.ActiveMQStreamMessage, Content: []byte{5, 0, 0, 0, 1, 9, 0, 1, 'a'}},
			`[1,"a"]`,
			map[string]string{},
		},
		"properties": {
			openwire.Message{Properties: primitive.AppendMap(nil, values), Kind: openwire.ActiveMQMessage},
			"",
			map[string]string{
				"b":     "true",
				"by":    "-3",
				"c":     "x",
				"f":     "2.5",
				"d":     "1.0E10",
				"whole": "3.0",
				"small": "1.0E-4",
				"inf":   "-Infinity",
				"nan":   "NaN",
				"l":     "1099511627776",
			},
		},
		"forged broker headers": {
			openwire.Message{
				Kind: openwire.ActiveMQMessage,
				Properties: primitive.AppendMap(nil, primitive.Map{
					{Name: "destination", Value: "/queue/x"},
					{Name: "content-length", Value: int32(9)},
					{Name: "reply-to", Value: "/queue/x"},
					{Name: "a", Value: "b"},
				}),
			},
			"",
			map[string]string{"a": "b"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, _ := jms.Plain(stored(t, c.m), plainOptions)
			require.Equal(t, c.body, string(got.Body))
			require.Equal(t, c.headers, headers(got))
		})
	}
}

func TestSelectorsUsePropertyTypes(t *testing.T) {
	group := "g"
	typed := stored(t, openwire.Message{
		Kind:          openwire.ActiveMQTextMessage,
		JmsType:       &group,
		GroupID:       &group,
		GroupSequence: 3,
		ReplyTo:       openwire.Destination{Kind: openwire.ActiveMQTopic, PhysicalName: "r"},
		Properties: primitive.AppendMap(nil, primitive.Map{
			{Name: "n", Value: int32(5)},
			{Name: "s", Value: "5"},
			{Name: "t", Value: true},
			{Name: "f", Value: float32(2.5)},
			{Name: "nul", Value: nil},
			{Name: "type", Value: "own"},
		}),
	})
	plain := stomp("", "n", "5", "s", "5", "t", "true", "f", "2.5", "JMSXGroupSeq", "3")
	for text, want := range map[string][2]bool{
		"n > 1":                              {true, true},
		"n = 5":                              {true, true},
		"n = '5'":                            {false, true},
		"s = '5'":                            {true, true},
		"s = 5":                              {false, true},
		"s > 4":                              {false, true},
		"s <> 5":                             {true, false},
		"t":                                  {true, true},
		"t = TRUE":                           {true, true},
		"t = 'true'":                         {false, true},
		"f BETWEEN 2 AND 3":                  {true, true},
		"nul IS NULL":                        {true, true},
		"n + 1 = 6":                          {true, true},
		"JMSXGroupSeq = 3":                   {true, true},
		"JMSXGroupID = 'g'":                  {true, false},
		"JMSReplyTo = 'topic://r'":           {true, false},
		"JMSDestination = 'queue://q'":       {true, true},
		"JMSDeliveryMode = 'NON_PERSISTENT'": {true, false},
		"missing = 1":                        {false, false},
		"type = 'own' AND JMSType = 'g'":     {true, false},
	} {
		s, err := selector.Parse(text)
		require.NoError(t, err)
		got := [2]bool{s.Matches(&jms.Properties{Message: typed, Queue: "q"}), s.Matches(&jms.Properties{Message: plain, Queue: "q"})}
		require.Equal(t, want, got, "%s: typed, of STOMP", text)
	}
}

func TestSelectorReadsReplyToAsJMSConsumersDo(t *testing.T) {
	for replyTo, text := range map[string]string{
		"/queue/a":  "JMSReplyTo = 'queue://a'",
		"no prefix": "JMSReplyTo IS NULL",
	} {
		s, err := selector.Parse(text)
		require.NoError(t, err)
		require.True(t, s.Matches(&jms.Properties{Message: stomp("", "reply-to", replyTo)}), text)
	}
}

func TestUnsetGroupSequenceIsZero(t *testing.T) {
	s, err := selector.Parse("JMSXGroupSeq <> -1 AND JMSXGroupSeq = 0")
	require.NoError(t, err)
	require.True(t, s.Matches(&jms.Properties{Message: stored(t, openwire.Message{Kind: openwire.ActiveMQTextMessage})}))
	require.True(t, s.Matches(&jms.Properties{Message: stomp("")}))
}

func TestMalformedPropertiesAreRefused(t *testing.T) {
	_, err := convert.Store(&openwire.Message{Kind: openwire.ActiveMQTextMessage, Properties: []byte{0, 0, 0, 9}}, nil)
	require.ErrorIs(t, err, openwire.ErrMalformed)
	for _, block := range []string{"", "\x1c", "\x00\x00", "\x1c\x02\x7f\xff\xff\xff", "\xff\xff\xff"} { // the broker never stores these
		m := stomp("body", jms.Header, block)
		jms.Plain(m, plainOptions)
		require.Equal(t, "\x00\x00\x00\x04body", string(convert.OpenWire(m, true).Content), "%q", block)
	}
}

func TestRemoveAndParseSchedule(t *testing.T) {
	m := openwire.Message{Properties: primitive.AppendMap(nil, primitive.Map{
		{Name: "AMQ_SCHEDULED_DELAY", Value: int64(5)},
		{Name: "a", Value: "b"},
		{Name: "AMQ_SCHEDULED_REPEAT", Value: int32(2)},
		{Name: "AMQ_SCHEDULED_PERIOD", Value: "7"},
		{Name: "AMQ_SCHEDULED_CRON", Value: "* * * * *"},
	})}
	removed, err := convert.RemoveSchedule(&m, true)
	require.NoError(t, err)
	plan, err := convert.ParseSchedule(removed)
	require.NoError(t, err)
	require.Equal(t, deliverytime.Plan{Delay: 5, Repeat: 2, Period: 7, Cron: "* * * * *", DelayOrPeriodSet: true}, plan)
	require.Equal(t, primitive.AppendMap(nil, primitive.Map{{Name: "a", Value: "b"}}), m.Properties)
	_, err = convert.ParseSchedule(primitive.Map{{Name: "AMQ_SCHEDULED_DELAY", Value: "soon"}})
	require.ErrorIs(t, err, deliverytime.ErrPlan)
}
