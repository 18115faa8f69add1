package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/jms"
	"baton/node/broker/jms/header"
	"baton/node/broker/jms/primitive"
	"baton/node/client"
	"baton/node/client/clienttest"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// exportCount is the number of random messages in a round trip.
const exportCount = 1000

// exportAndLoadTwice exports the queue q, and loads the export into the same queue from a file and from
// standard input. The second load shows that no ID makes the broker or a client suppress a message.
func exportAndLoadTwice(t *testing.T, b *testBroker) {
	t.Helper()
	exported := succeeds(t, "receive", "q", "--uri", b.stomp, "-o", "json", "--count", strconv.Itoa(exportCount)).stdout
	require.Zero(t, b.storedMessages())
	path := filepath.Join(t.TempDir(), "q.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(exported), 0o600))
	for _, source := range []string{path, "-"} {
		o := baton(t, exported, "send", "q", "--uri", b.stomp, "--load", source, "--window", "100")
		const summary = "%d sent to /queue/q\n%[1]d messages returned to the original queue and bypassed its routes.\n"
		require.Equal(t, outcome{stderr: fmt.Sprintf(summary, exportCount)}, o)
	}
}

// storedMessages returns the number of messages in all queues. Unlike the log's Depth, it includes every priority.
func (b *testBroker) storedMessages() (n int) {
	for _, q := range b.log.Queues() {
		n += int(q.Depth)
	}
	return n
}

// take removes n messages from a queue.
func (b *testBroker) take(t *testing.T, queue string, n int) (messages []*client.Message) {
	t.Helper()
	arrived := make(chan *client.Message, n)
	_, err := b.dial(t).Subscribe(within(t), "/queue/"+queue, client.AckAuto, 0, func(m *client.Message) { arrived <- m })
	require.NoError(t, err)
	for range n {
		select {
		case m := <-arrived:
			messages = append(messages, m)
		case <-time.After(patience):
			require.FailNow(t, "messages are missing", "%d of %d have arrived", len(messages), n)
		}
	}
	return messages
}

// sendOpenWire sends a persistent message to a queue, and waits for the confirmation.
func (b *testBroker) sendOpenWire(t *testing.T, queue string, m openwire.Message) {
	t.Helper()
	c, err := openwireclient.Dial(within(t), openwireclient.Config{Address: b.openwire})
	require.NoError(t, err)
	defer c.Close()
	m.Persistent = true
	m.Priority = 4
	m.MessageID = openwire.MessageID{ProducerID: c.ProducerID(1)}
	m.Destination = openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: queue}
	require.NoError(t, c.Request(within(t), &m))
}

func randomExportText(random *rand.Rand, lengthMax int) string {
	alphabet := []rune("ab :\\\n\r\t\"<ü€\u2028🚀")
	text := make([]rune, random.IntN(lengthMax))
	for i := range text {
		text[i] = alphabet[random.IntN(len(alphabet))]
	}
	return string(text)
}

func TestExportKeepsRandomSTOMPMessages(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	random := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	b := startBroker(t)
	type message struct {
		headers map[string]string
		body    string
		isBytes bool
	}
	var want []message
	producer := b.dial(t)
	for i := range exportCount {
		m := message{
			headers: map[string]string{"priority": "7", "timestamp": strconv.Itoa(i)},
			body:    randomExportText(random, 100),
			isBytes: random.IntN(2) == 0,
		}
		for range random.IntN(3) * random.IntN(20) {
			m.body += string([]byte{byte(random.Uint32())})
		}
		m.headers["persistent"] = strconv.FormatBool(random.IntN(2) == 0)
		for range random.IntN(6) {
			names := []string{"content-type", "correlation-id", "type", "JMSXGroupID", "transformation", "x" + randomExportText(random, 8)}
			m.headers[names[random.IntN(len(names))]] = randomExportText(random, 20)
		}
		want = append(want, m)

		headers := map[string]string{
			client.DedupHeader: strconv.Itoa(i),
			"expires":          strconv.FormatInt(time.Now().Add(time.Hour).UnixMilli(), 10),
		}
		if !m.isBytes {
			headers[jms.HeaderKind] = "text"
		}
		maps.Copy(headers, m.headers)
		_, err := producer.Send(within(t), "/queue/q", "", []byte(m.body), headers)
		require.NoError(t, err)
	}

	exportAndLoadTwice(t, b)

	for i, m := range b.take(t, "q", 2*exportCount) {
		require.Equal(t, "0", m.Get("expires"))
		_, hasLength := m.Lookup(jms.HeaderLength)
		got := message{headers: map[string]string{}, body: string(m.Body), isBytes: hasLength && m.Get(jms.HeaderKind) != "text"}
		for _, h := range m.Headers {
			if !header.Is(h.Name, header.Reserved) && !slices.Contains([]string{"expires", jms.HeaderLength, jms.HeaderKind}, h.Name) {
				got.headers[h.Name] = h.Value
			}
		}
		require.Equal(t, want[i%exportCount], got, "message %d", i)
	}
}

func TestExportKeepsRandomJMSMessages(t *testing.T) {
	batontest.Long(t, "starts Java")
	t.Parallel()
	seed := strconv.FormatUint(batontest.Seed(t), 10)
	java := javac(t, filepath.Join("testdata", "jms"), "javax")
	b := startBroker(t)
	run := func(action string) {
		out, err := java("Export", "failover:(tcp://"+b.openwire+")", action, "q", seed, strconv.Itoa(exportCount)).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	run("send")
	await(t, "the asynchronous sends are stored", func() bool { return b.storedMessages() == exportCount })
	exportAndLoadTwice(t, b)
	run("check")
}

func TestExportLeavesMessagesThatItCannotRepresent(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	b := startBroker(t)
	property := func(value any) []byte {
		return primitive.AppendMap(nil, primitive.Map{{Name: "p", Value: value}})
	}
	for queue, c := range map[string]struct {
		message openwire.Message
		reason  string
	}{
		"map":       {openwire.Message{Kind: openwire.ActiveMQMapMessage, Content: property(true)}, "JMS map"},
		"stream":    {openwire.Message{Kind: openwire.ActiveMQStreamMessage, Content: []byte{1, 1}}, "stream"},
		"object":    {openwire.Message{Kind: openwire.ActiveMQObjectMessage, Content: []byte{0xac, 0xed}}, "object"},
		"list":      {openwire.Message{Kind: openwire.ActiveMQBytesMessage, Properties: property([]any{true})}, `property "p" is`},
		"surrogate": {openwire.Message{Kind: openwire.ActiveMQBytesMessage, Properties: property("\xed\xa0\x80")}, "not valid UTF-8"},
		"nul":       {openwire.Message{Kind: openwire.ActiveMQBytesMessage, CorrelationID: new("a\x00")}, `"correlation-id"`},
	} {
		t.Run(queue, func(t *testing.T) {
			t.Parallel()
			succeeds(t, "send", queue, "--uri", b.stomp, "--body", "first")
			b.sendOpenWire(t, queue, c.message)
			for attempt := range 8 { // more than the redelivery limit
				o := baton(t, "", "receive", queue, "--uri", b.stomp, "-o", "json", "--count", "2")
				require.Equal(t, 1, o.code, o.stderr)
				require.Contains(t, o.stderr, c.reason)
				require.Contains(t, o.stderr, "stays in the queue")
				require.Equal(t, attempt == 0, o.stdout != "", "only the first message is exported, and only once")
				require.Equal(t, 1, b.log.Depth(queue))
			}
		})
	}
	_, err := b.dial(t).Send(within(t), "/queue/latin1", "", nil, map[string]string{"city": "K\xf6ln"})
	require.NoError(t, err)
	o := baton(t, "", "receive", "latin1", "--uri", b.stomp, "-o", "json", "--count", "1")
	require.Equal(t, 1, o.code)
	require.Contains(t, o.stderr, `the header "city" is not valid UTF-8`)
	require.Equal(t, 1, b.log.Depth("latin1"))
}

func TestLoadReportsTheLineThatFails(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	b := startBroker(t)
	const good = `{"body":"x"}` + "\n"
	for queue, c := range map[string]struct{ line, reason string }{
		"truncated": {`{"body":"x`, "the line is truncated"},
		"rejected":  {`{"body":"x","headers":{"priority":"high"}}`, "priority must be a number"},
	} {
		o := baton(t, good+"\n"+good+c.line, "send", queue, "--uri", b.stomp, "--load", "-", "--window", "10")
		require.Equal(t, 1, o.code)
		require.Contains(t, o.stderr, "cannot load line 4 (2 sent before it)")
		require.Contains(t, o.stderr, c.reason)
		require.Equal(t, 2, b.log.Depth(queue))
	}

	o := baton(t, good, "send", "/topic/unread", "--uri", b.stomp, "--load", "-")
	require.Equal(t, 1, o.code, "a topic without subscribers would discard the message")

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	other, err := clienttest.New(clienttest.Config{Listener: ln, Plain: true}, nil)
	require.NoError(t, err)
	t.Cleanup(other.Close)
	o = baton(t, `{"body":"","headers":{"n":"1"},"property_types":{"n":"int"}}`, "send", "q", "--uri", other.Addr(), "--load", "-")
	require.Contains(t, o.stderr, "the message has JMS types")
	require.Zero(t, other.Depth("/queue/q"))
}

func TestSendFileAsOneMessage(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	b := startBroker(t)
	const content = "<a>\r\n\x00\xff\n</a>\n"
	path := filepath.Join(t.TempDir(), "order.xml")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	for _, source := range []string{path, "-"} {
		require.Equal(t, outcome{stderr: "1 sent to /queue/q\n"}, baton(t, content, "send", "q", "--uri", b.stomp, "--file", source))
	}
	for _, m := range b.take(t, "q", 2) {
		require.Equal(t, content, string(m.Body))
	}

	baton(t, content, "send", "q", "--uri", b.stomp, "--file", "").refused(t, exitUsage, "--file is empty")
	baton(t, content, "send", "q", "--uri", b.stomp, "--load", "").refused(t, exitUsage, "--load is empty")
	baton(t, "", "send", "q", "--uri", b.stomp, "--file", path, "--body", "x").refused(t, exitUsage, "cannot be used together")
	baton(t, "", "send", "q", "--uri", b.stomp, "--load", path+".missing").refused(t, exitUsage, "no such file")
}

func TestExportLeavesNoIncompleteLineAfterAWriteError(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	b := startBroker(t)
	succeeds(t, "send", "q", "--uri", b.stomp, "--body", strings.Repeat("x", 700), "--count", "10")
	file := filepath.Join(t.TempDir(), "q.jsonl")
	export := func(blocksMax string) error {
		const script = `ulimit -f "$1"; "$2" receive q --uri "$3" --idle 300ms -o json >> "$4"`
		cmd := exec.Command("sh", "-c", script, "sh", blocksMax, os.Getenv(builtAs), b.stomp, file)
		cmd.Env = cleanEnv()
		return cmd.Run()
	}
	require.Error(t, export("4"))
	require.NoError(t, export("unlimited"))
	succeeds(t, "send", "copy", "--uri", b.stomp, "--load", file)
	require.Equal(t, 10, b.log.Depth("copy"))
}
