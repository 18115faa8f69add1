package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms/primitive"
	"baton/node/client"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
	"baton/store/sysdep"
)

// openwireForTest starts an in-process OpenWire broker.
func openwireForTest(t *testing.T) (*brokertest.Log, string) {
	t.Helper()
	b := startBroker(t)
	return b.log, b.openwire
}

// testMessage returns the i-th test message. The messages cover each type and each field that a
// migration must preserve.
func testMessage(i int, id openwire.MessageID) *openwire.Message {
	properties := primitive.Map{
		{Name: "int", Value: int32(i)},
		{Name: "double", Value: 1.5},
		{Name: "text", Value: "ä 😀"},
		{Name: "yes", Value: true},
	}
	text := fmt.Sprint(i)
	return &openwire.Message{
		Kind:          openwire.ActiveMQMessage + openwire.Type(i%6),
		Destination:   openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: fmt.Sprintf("q.%d", i%2)},
		MessageID:     id,
		ProducerID:    id.ProducerID,
		Persistent:    true,
		Priority:      4,
		Timestamp:     1000 + int64(i),
		CorrelationID: &text,
		JmsType:       &text,
		Properties:    primitive.AppendMapUTF8(nil, properties),
		ReplyTo:       openwire.Destination{Kind: openwire.ActiveMQTopic, PhysicalName: "answers"},
		Content:       []byte{0, 0, 0, 1, byte(i)},
	}
}

// seen formats the application-visible fields of a message. It omits the redelivered flag, which
// ActiveMQ sets on the messages that a killed migration had received.
func seen(m *openwire.Message) string {
	return fmt.Sprint(m.MessageID, m.Kind, m.Destination, m.Persistent, m.Priority, m.Timestamp, *m.CorrelationID,
		*m.JmsType, m.ReplyTo, m.Properties, m.Content)
}

// migrateOnce runs one migration, which ends when no message arrives for a second.
func migrateOnce(t *testing.T, from, to string, queues ...string) outcome {
	t.Helper()
	args := []string{"queue", "migrate", "--from", from, "--to", to, "--idle", "1s"}
	// On a busy machine, ActiveMQ can take minutes to store a few thousand messages.
	return batonWithin(t, 3*patience, nil, "", append(args, queues...)...)
}

// migration is the result of migrateAll.
type migration struct {
	counts map[string]int // sums of the printed counts, by queue name and for the total "moved"
	stderr string         // standard error of the last run
}

// migrateAll repeats a migration until it succeeds. On a busy machine, the source can be silent for
// longer than --idle. The run must then report the remaining messages. Any other error fails the test.
func migrateAll(t *testing.T, from, to string, queues ...string) migration {
	t.Helper()
	counts := map[string]int{}
	lastProgress := time.Now()
	for {
		o := migrateOnce(t, from, to, queues...)
		for line := range strings.Lines(o.stdout) {
			var name string
			var n int
			_, err := fmt.Sscan(line, &name, &n)
			require.NoError(t, err, line)
			counts[name] += n
			if n > 0 {
				lastProgress = time.Now()
			}
		}
		if o.code == 0 {
			return migration{counts: counts, stderr: o.stderr}
		}
		require.Equal(t, 1, o.code, o.stderr)
		require.Contains(t, o.stderr, "messages are left at the source")
		require.Less(t, time.Since(lastProgress), patience, o.stderr)
		t.Logf("repeating the migration: %s", o.stderr)
	}
}

// moveThereAndBack fills a broker, migrates the messages to Baton and back, and compares them with
// the originals. It kills the first migration halfway.
func moveThereAndBack(t *testing.T, there string) {
	const messages = 4000
	log, here := openwireForTest(t)
	type arrival struct {
		seen string
		ack  *openwire.MessageAck
	}
	dispatched := make(chan arrival, messages+1)
	c, err := openwireclient.Dial(within(t), openwireclient.Config{
		Address: there,
		Deliver: func(d *openwire.MessageDispatch) {
			dispatched <- arrival{seen(d.Message), openwireclient.AckOf(d)}
		},
	})
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.Request(within(t), &openwire.ProducerInfo{ProducerID: c.ProducerID(1)}))
	want := map[string]int{}
	for i := range messages {
		m := testMessage(i, openwire.MessageID{ProducerID: c.ProducerID(1), ProducerSequenceID: int64(i + 1)})
		want[seen(m)]++
		require.NoError(t, c.SendAsync(m, nil))
	}
	require.NoError(t, c.Request(within(t), &openwire.ProducerInfo{ProducerID: c.ProducerID(2)}), "all are sent")

	killed := exec.Command(os.Getenv(builtAs), "queue", "migrate", "--from", "tcp://"+there, "--to", "tcp://"+here)
	killed.Env = cleanEnv()
	require.NoError(t, killed.Start())
	stored := func() int { return log.Depth("q.0") + log.Depth("q.1") }
	require.Eventually(t, func() bool { return stored() > 0 }, patience, time.Millisecond)
	require.NoError(t, killed.Process.Kill())
	_ = killed.Wait()

	migrateAll(t, "tcp://"+there, "tcp://"+here, "q.0", "q.1")
	require.Equal(t, messages, stored())
	moved := migrateAll(t, "tcp://"+here, "tcp://"+there, "q.>")
	require.Equal(t, map[string]int{"q.0": messages / 2, "q.1": messages / 2, "moved": messages}, moved.counts)
	require.Zero(t, stored())

	require.NoError(t, c.SendAsync(&openwire.ConsumerInfo{
		ConsumerID:    c.ConsumerID(1),
		PrefetchSize:  messages + 1,
		DispatchAsync: true, // otherwise ActiveMQ reads no acknowledgement while it writes a delivery
		Destination:   openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: ">"},
	}, nil))
	got := map[string]int{}
	for range messages {
		select {
		case m := <-dispatched:
			got[m.seen]++
			require.NoError(t, c.SendAsync(m.ack, nil)) // without acknowledgements, ActiveMQ reads more messages only twice a minute
		case <-within(t).Done():
			require.Fail(t, "messages are missing", "%d of %d came", len(got), messages)
		}
	}
	require.Equal(t, want, got)
}

// moveBehindDeadConnection checks that a migration does not overtake the messages that the source holds for the
// connection of an earlier one.
func moveBehindDeadConnection(t *testing.T, stomp, there string) {
	here := startBroker(t)
	send := func(n int) {
		o := baton(t, strings.Repeat("x\n", n), "send", "ordered", "--uri", stomp, "--window", "100")
		require.Zero(t, o.code, o.stderr)
	}
	send(1)
	frozen := exec.Command(os.Getenv(builtAs), "queue", "migrate", "--from", there, "--to", here.openwire, "--idle", "0", "ordered")
	frozen.Env = cleanEnv()
	require.NoError(t, frozen.Start())
	kill := func() {
		_ = frozen.Process.Kill() // fails only if the process has exited
		_ = frozen.Wait()
	}
	defer kill()
	require.Eventually(t, func() bool { return here.log.Depth("ordered") == 1 }, patience, time.Millisecond)
	require.NoError(t, frozen.Process.Signal(sysdep.SIGSTOP))
	const backlog = 1100 // more than the prefetch
	send(backlog)

	o := migrateOnce(t, there, here.openwire, "ordered")
	require.Equal(t, 1, o.code, o.stderr)
	require.Contains(t, o.stderr, "messages are left at the source")
	require.Equal(t, 1, here.log.Depth("ordered"), "later messages have overtaken")
	kill()
	migrateAll(t, there, here.openwire, "ordered")
	require.Equal(t, 1+backlog, here.log.Depth("ordered"))
}

func TestMigrate(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	there := startBroker(t)
	moveThereAndBack(t, there.openwire)
	moveBehindDeadConnection(t, there.stomp, there.openwire)
}

func TestMigrateActiveMQ(t *testing.T) {
	batontest.Long(t, "starts ActiveMQ")
	t.Parallel()
	stomp, there := activeMQ(t)
	moveThereAndBack(t, there)
	moveBehindDeadConnection(t, stomp, there)
}

func TestMigrateActiveMQEdgeCases(t *testing.T) {
	batontest.Exhaustive(t, "starts ActiveMQ")
	t.Parallel()
	stomp, there := activeMQ(t)
	here := startBroker(t)
	here.fillWithTwins(t, "twins", 5)
	want := here.contents(t, "twins")
	for range 2 {
		migrateAll(t, here.openwire, there)
		require.Equal(t, migration{counts: map[string]int{"twins": 10, "moved": 10}}, migrateAll(t, there, here.openwire))
		require.Equal(t, want, here.contents(t, "twins"))
	}

	// ActiveMQ delivers an advisory to each new consumer of this pattern.
	group := migrateOnce(t, there, here.openwire, "Consumer.B.>")
	require.Zero(t, group.code, group.stderr)
	require.Equal(t, "moved  0\n", group.stdout)

	const wildcard = "Consumer.A.VirtualTopic.orders.>"
	c := dialSTOMP(t, client.Config{Addresses: []string{stomp}})
	sub, err := c.Subscribe(within(t), "/queue/"+wildcard, client.AckIndividual, 1, func(*client.Message) {})
	require.NoError(t, err)
	require.NoError(t, sub.Close())
	_, err = c.Subscribe(within(t), "/queue/held", client.AckIndividual, 1, func(*client.Message) {})
	require.NoError(t, err)
	durable := dialSTOMP(t, client.Config{Addresses: []string{stomp}, ClientID: "app"})
	_, err = durable.Subscribe(within(t), "/topic/news", client.AckIndividual, 1, func(*client.Message) {},
		client.WithHeader("activemq.subscriptionName", "d"))
	require.NoError(t, err)
	durable.Close()
	for destination, headers := range map[string]map[string]string{
		"/topic/VirtualTopic.orders.new": nil,
		"/topic/plain":                   nil,
		"/queue/held":                    nil,
		"/queue/later":                   {"AMQ_SCHEDULED_DELAY": "3600000"},
	} {
		_, err := c.Send(within(t), destination, "", []byte("x"), headers)
		require.NoError(t, err)
	}
	o := migrateOnce(t, there, here.openwire, "Consumer.>")
	require.Equal(t, 1, o.code)
	require.Contains(t, o.stderr, "wildcard consumers of VirtualTopic.orders.new")
	migrateAll(t, there, here.openwire, wildcard)
	require.Equal(t, 1, here.log.Depth(wildcard))

	_, err = c.Send(within(t), "/topic/VirtualTopic.orders.new", "", []byte("x"), nil)
	require.NoError(t, err)
	// This migration never succeeds, so migrateAll cannot repeat it.
	deadline := time.Now().Add(patience)
	o = migrateOnce(t, there, here.openwire)
	for here.log.Depth(wildcard) < 2 && time.Now().Before(deadline) {
		o = migrateOnce(t, there, here.openwire)
	}
	require.Equal(t, 1, o.code)
	for _, want := range []string{
		"1 in queue held",
		"1 in the schedule for queue://later",
		"durable subscriptions to news (",
		"for the topics news, plain.",
	} {
		require.Contains(t, o.stderr, want)
	}
	require.Equal(t, 2, here.log.Depth(wildcard), "a migration of all queues finds the wildcard queue")
}

func TestMigrateReportsErrors(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	_, here := openwireForTest(t)
	for want, args := range map[string][]string{
		"--from is missing":    {"--to", here},
		"--to is missing":      {"--from", here},
		"use stomp://":         {"--from", "http://a:1", "--to", here},
		"the same broker":      {"--from", here, "--to", "tcp://" + here},
		"connection refused":   {"--from", here, "--to", "127.0.0.1:1", "--timeout", "1s"},
		"--from-passcode-file": {"--from", here, "--to", "a:1", "--from-passcode-file", "/nowhere"},
	} {
		out := baton(t, "", append([]string{"queue", "migrate"}, args...)...)
		require.NotZero(t, out.code, want)
		require.Contains(t, out.stderr, want)
	}
}
