package openwireserver_test

import (
	"bytes"
	"compress/zlib"
	"encoding/hex"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver"
	"baton/node/protocol/stompserver/stomptest"
)

// A mixedServer serves one broker over OpenWire and STOMP.
type mixedServer struct {
	t               *testing.T
	admin           *broker.Admin
	openwire, stomp string
}

func serveBoth(t *testing.T, bodyMax int64) *mixedServer {
	b := brokertest.NewLog().Broker(t)
	s := &mixedServer{t: t, admin: b.Admin()}
	_, s.openwire = serve(t, nil, func(c *connector.Config, _ *connector.Listener) { c.Broker, c.BodyMax = b, bodyMax })
	_, s.stomp = serve(t, nil, func(c *connector.Config, l *connector.Listener) {
		c.Broker, c.BodyMax, l.Protocol = b, bodyMax, stompserver.New(stompserver.Config{})
	})
	return s
}

func (s *mixedServer) dialSTOMP(headers ...string) *stomptest.Conn {
	nc, err := memnet.Dial(s.t, s.stomp)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { nc.Close() })
	c := stomptest.NewConn(nc)
	require.NoError(s.t, c.Write(stomp.CmdConnect, "", append(headers, "accept-version:1.2", "host:test")...))
	_, err = c.Await(stomp.CmdConnected)
	require.NoError(s.t, err)
	return c
}

// receiveSTOMP subscribes to a queue and returns the first message.
func receiveSTOMP(t *testing.T, c *stomptest.Conn, queue string, headers ...string) *stomp.Frame {
	t.Helper()
	require.NoError(t, c.Write(stomp.CmdSubscribe, "", append(headers, "id:"+queue, "destination:/queue/"+queue)...))
	f, err := c.Await(stomp.CmdMessage)
	require.NoError(t, err)
	return f
}

// A body is the content of a JMS message on the wire.
type body struct {
	name       string
	kind       openwire.Type
	compressed bool
	content    []byte
}

func (b body) sendTo(c *client, queues string, properties ...primitive.Entry) {
	m := c.message(queue(queues), "")
	m.Kind, m.Compressed, m.Content, m.Properties = b.kind, b.compressed, b.content, primitive.AppendMap(nil, properties)
	c.mustRequest(m)
}

// javaBodies returns the bodies that ActiveMQ's Java client produced.
func javaBodies(t *testing.T) (all []body) {
	text, err := os.ReadFile("testdata/bodies.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); f[0] != "#" {
			kind, err := strconv.Atoi(f[1])
			require.NoError(t, err)
			content, err := hex.DecodeString(strings.Trim(f[3], "-"))
			require.NoError(t, err)
			all = append(all, body{f[0], openwire.Type(kind), f[2] == "true", content})
		}
	}
	return all
}

// otherBodies differ from what the Java client produces.
var otherBodies = []body{
	{"bytes-0", openwire.ActiveMQBytesMessage, true, []byte{0, 0, 0, 0}},           // NMS omits the compressed data
	{"text-null", openwire.ActiveMQTextMessage, false, []byte{255, 255, 255, 255}}, // a length of -1 is null
	{"text-supplementary", openwire.ActiveMQTextMessage, false, content("ä€🚀")},    // CMS sends the application's bytes
	{"text-latin1", openwire.ActiveMQTextMessage, false, content("\xe4\xf6")},
	{"blob", openwire.ActiveMQBlobMessage, false, nil},
}

// plainBodies holds what a STOMP consumer receives. Other bodies are empty.
var plainBodies = map[string]string{
	"text-nul":           "a\x00b",
	"text-supplementary": "ä€🚀",
	"text-surrogates":    "\xed\xba\x80a\xed\xa0\xbd",
	"text-latin1":        "\xe4\xf6",
	"text-long":          strings.Repeat("€", 70_000),
	"bytes-1":            "x",
	"bytes-11":           strings.Repeat("x", 11),
	"bytes-1028":         strings.Repeat("x", 1028),
	"bytes-1500":         strings.Repeat("x", 1500),
	"bytes-70000":        strings.Repeat("x", 70_000),
	"map-empty":          "{}",
	"map-nested":         `{"a":[1,"x",{"k":"🚀"},[]]}`,
	"stream-empty":       "[]",
	"map": `{"a":null,"b":true,"c":-1,"d":"€","e":2,"f":3,"g":-9223372036854775808,"h":1.5,` +
		`"i":10000000000,"j":"a\u0000<🚀\ud83d","k":"Af8="}`,
	"stream": `[null,true,-1,"€",2,3,-9223372036854775808,1.5,10000000000,"a\u0000<🚀\ud83d","Af8="]`,
}

func forEachBody(t *testing.T, test func(*testing.T, *mixedServer, body)) {
	for _, b := range append(javaBodies(t), otherBodies...) {
		memnet.Run(t, b.name+"/compressed="+strconv.FormatBool(b.compressed), func(t *testing.T) {
			test(t, serveBoth(t, 0), b)
		})
	}
}

func TestBodiesReachSTOMPConsumers(t *testing.T) {
	forEachBody(t, func(t *testing.T, s *mixedServer, b body) {
		b.sendTo(dial(t, s.openwire, nil), "plain,receive,forward")
		f := receiveSTOMP(t, s.dialSTOMP(), "plain")
		want := plainBodies[b.name]
		if b.name == "object" {
			want = "\xac\xed\x00\x05t\x00\x01xy"
		}
		require.Equal(t, want, string(f.Body))
		isBinary := b.kind == openwire.ActiveMQBytesMessage || b.name == "text-nul" || b.name == "object"
		require.Equal(t, isBinary, f.Get("content-length") != "")

		omitted := b.kind == openwire.ActiveMQObjectMessage || b.kind == openwire.ActiveMQBlobMessage
		converted := b.kind == openwire.ActiveMQMapMessage || b.kind == openwire.ActiveMQStreamMessage
		shovel := s.dialSTOMP(stomp.HeaderShovel + ":true")
		require.Equal(t, strconv.FormatBool(omitted), receiveSTOMP(t, shovel, "receive").Get(stomp.HeaderOpaque))
		f = receiveSTOMP(t, shovel, "forward", stomp.HeaderRelay+":true")
		require.Equal(t, strconv.FormatBool(omitted || converted), f.Get(stomp.HeaderOpaque))
		if b.name == "text-nul" {
			require.Equal(t, "text", f.Get("amq-msg-type"), "content-length would make the forwarded copy a BytesMessage")
		}
	})
}

func TestBodiesSurviveTheBroker(t *testing.T) {
	forEachBody(t, func(t *testing.T, s *mixedServer, b body) {
		c := dial(t, s.openwire, nil)
		co := c.consume(queue("q,DLQ,Consumer.A.VirtualTopic.t"), nil)
		wantBody := func(from string) *openwire.MessageDispatch {
			d := co.dispatched()
			require.Equal(t, []any{queue(from), b.kind, b.compressed, string(b.content)}, []any{
				d.Destination,
				d.Message.Kind,
				d.Message.Compressed,
				string(d.Message.Content),
			})
			return d
		}
		b.sendTo(c, "q", primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(1)})
		co.ack(poison, nil, wantBody("q"), nil)
		wantBody("DLQ")
		b.sendTo(c, "other,topic://VirtualTopic.t")
		wantBody("Consumer.A.VirtualTopic.t")
		_, err := s.admin.Move(t.Context(), "other", "q", nil, func(adminapi.Progress) {})
		require.NoError(t, err)
		wantBody("q")
	})
}

func TestOperatorsSeeBodies(t *testing.T) {
	forEachBody(t, func(t *testing.T, s *mixedServer, b body) {
		want := plainBodies[b.name]
		if b.name == "object" {
			want = "\xac\xed\x00\x05t\x00\x01xy" // the client ends the stream with TC_RESET
		}
		c := dial(t, s.openwire, nil)
		b.sendTo(c, "q")
		page, err := s.admin.Browse("q", adminapi.Browse{Limit: 1, Body: 1 << 20})
		require.NoError(t, err)
		m := page.Messages[0]
		require.Equal(t, []any{want, len(want)}, []any{m.Text + string(m.Binary), m.BodySize})
		require.Equal(t, b.kind == openwire.ActiveMQObjectMessage || b.kind == openwire.ActiveMQBlobMessage, m.Opaque)

		b.sendTo(c, "q", primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(1 << 30)})
		list, err := s.admin.Schedules(adminapi.ListSchedules{Limit: 1, Body: 1 << 20})
		require.NoError(t, err)
		x := list.Schedules[0]
		require.Equal(t, []any{want, len(want)}, []any{x.Text + string(x.Binary), x.BodySize})
	})
}

func deflate(prefix, data []byte) []byte {
	out := bytes.NewBuffer(prefix)
	w, _ := zlib.NewWriterLevel(out, zlib.BestSpeed)
	w.Write(data)
	w.Close()
	return out.Bytes()
}

func TestDecompressionIsLimitedByMaxBody(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 17<<20)
		compressed := deflate([]byte{1, 0, 0, 1}, make([]byte, 18<<20))
		body{"", openwire.ActiveMQBytesMessage, true, compressed}.sendTo(dial(t, s.openwire, nil), "q")
		require.Equal(t, 16<<20+1, len(receiveSTOMP(t, s.dialSTOMP(), "q").Body))
	})
}

func TestUnreadableBodiesAreMarked(t *testing.T) {
	const bodyMax = 1000
	for _, b := range []body{
		{"long text", openwire.ActiveMQTextMessage, true, deflate(nil, content(strings.Repeat("x", bodyMax+1)))},
		{"long bytes", openwire.ActiveMQBytesMessage, true, deflate([]byte{0, 0, 4, 0}, make([]byte, 1024))},
		{"short bytes", openwire.ActiveMQBytesMessage, true, deflate([]byte{0, 0, 0, 2}, []byte("x"))},
		{"short text", openwire.ActiveMQTextMessage, false, []byte{0, 0, 0, 2, 'x'}},
		{"not compressed", openwire.ActiveMQTextMessage, true, content("x")},
		{"malformed map", openwire.ActiveMQMapMessage, false, []byte{0, 0, 0, 9}},
	} {
		memnet.Run(t, b.name, func(t *testing.T) {
			s := serveBoth(t, bodyMax)
			b.sendTo(dial(t, s.openwire, nil), "a,b")
			f := receiveSTOMP(t, s.dialSTOMP(), "a")
			require.Equal(t, b.content, f.Body)
			require.NotEmpty(t, f.Get("transformation-error"))
			require.Equal(t, "true", receiveSTOMP(t, s.dialSTOMP(stomp.HeaderShovel+":true"), "b").Get(stomp.HeaderOpaque))
		})
	}
}

// A text that leaves over STOMP and returns, as with "baton queue forward", keeps its encoding.
func TestTextSurvivesSTOMP(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		co := dial(t, s.openwire, nil).consume(queue("q"), nil)
		producer := s.dialSTOMP()
		for _, b := range javaBodies(t) {
			if b.kind != openwire.ActiveMQTextMessage || b.compressed || len(b.content) == 0 {
				continue
			}
			for _, text := range []string{plainBodies[b.name], string(b.content[4:])} { // ActiveMQ sends the second form to STOMP consumers
				require.NoError(t, producer.Request(stomp.CmdSend, text, "destination:/queue/q", "amq-msg-type:text",
					"content-length:"+strconv.Itoa(len(text))))
				m := co.dispatched().Message
				require.Equal(t, []any{b.kind, b.content}, []any{m.Kind, m.Content}, b.name)
			}
		}
	})
}
