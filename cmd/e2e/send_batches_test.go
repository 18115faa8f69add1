package e2e

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/client"
	"baton/node/client/shovel"
)

// numberedExport returns the lines of an export whose bodies are 0 to n-1.
func numberedExport(n int) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf(`{"body":"%d"}`+"\n", i))
	}
	return lines
}

// requireNumbered checks that a queue holds exactly the bodies 0 to n-1, in order. n is at most 1,000.
func (b *testBroker) requireNumbered(t *testing.T, queue string, n int) {
	t.Helper()
	require.Equal(t, n, b.log.Depth(queue))
	page, err := b.Admin().Browse(queue, adminapi.Browse{Limit: n, Body: 10})
	require.NoError(t, err)
	require.Len(t, page.Messages, n)
	for i, m := range page.Messages {
		require.Equal(t, fmt.Sprint(i), m.Text)
	}
}

// withLimits gives all queues limits at which a send fails at once.
func withLimits(limits policy.Limits) func(*broker.Config) {
	return func(c *broker.Config) { c.Policies = brokertest.Policies(func(p *policy.Policy) { p.Limits = limits }) }
}

func TestLoadSendsBatches(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	for name, change := range map[string]func(*broker.Config){
		"default":            func(*broker.Config) {},
		"small transactions": func(c *broker.Config) { c.TransactionBytes = 32 << 10 },
	} {
		b := startBroker(t, change)
		o := baton(t, strings.Join(numberedExport(1000), ""), "send", "q", "--uri", b.stomp, "--load", "-")
		require.Zero(t, o.code, o.stderr)
		b.requireNumbered(t, "q", 1000)
		require.Less(t, b.log.Proposed(), 250, name)
		require.Zero(t, b.server.Stats().Errors, "%s: a batch that is too large is no error of the client", name)
	}
}

// With --window 1, each message is a separate send.
func TestBatchesStopWhereSingleSendsStop(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	for name, c := range map[string]struct {
		limits     policy.Limits
		storeBytes int64
		line301    string
	}{
		"invalid header":  {line301: `{"body":"x","headers":{"priority":"high"}}`},
		"large body":      {limits: policy.Limits{MessageSize: 5}, line301: `{"body":"too large"}`},
		"limits.messages": {limits: policy.Limits{Messages: 300}},
		"limits.bytes":    {limits: policy.Limits{Bytes: 30_000}},
		"store limit":     {storeBytes: 30_000},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lines := numberedExport(1000)
			if c.line301 != "" {
				lines[300] = c.line301 + "\n"
			}
			load := func(flags ...string) (stored int) {
				b := startBroker(t, withLimits(c.limits), func(cfg *broker.Config) { cfg.StoreBytes = c.storeBytes })
				o := baton(t, strings.Join(lines, ""), append([]string{"send", "q", "--uri", b.stomp, "--load", "-"}, flags...)...)
				stored = b.log.Depth("q")
				require.Equal(t, 1, o.code)
				require.Contains(t, o.stderr, fmt.Sprintf("cannot load line %d (%d sent before it)", stored+1, stored))
				require.NotContains(t, o.stderr, "in doubt")
				b.requireNumbered(t, "q", stored)
				return stored
			}
			require.Equal(t, load("--window", "1"), load())
		})
	}
}

func TestSendDoesNotWaitForFurtherLines(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	b := startBroker(t, withLimits(policy.Limits{Messages: 103}))
	cmd := command("send", "q", "--uri", b.stomp)
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	p := startCommand(t, cmd)
	total := 0
	for _, lines := range []int{100, 1, 2} {
		_, err := io.WriteString(in, strings.Repeat("x\n", lines))
		require.NoError(t, err)
		total += lines
		await(t, "the lines are stored", func() bool { return b.log.Depth("q") == total })
	}

	_, err = io.WriteString(in, "refused\n")
	require.NoError(t, err)
	await(t, "the command ends although its input is open", func() bool {
		select {
		case _, isRunning := <-p.lines:
			return !isRunning
		default:
			return false
		}
	})
}

// The connection is cut at each chunk of the traffic in turn. Only one message may reach a subscriber twice.
func TestBatcherSurvivesACutAtEachStep(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	const count = 15
	for _, to := range []string{"/queue/q", "/queue/q,/topic/t"} {
		for step, faulted := 4, true; faulted && !t.Failed(); step++ {
			t.Run(fmt.Sprint(to, " step ", step), func(t *testing.T) {
				b := startBroker(t)
				received := make(chan string, 3*count)
				subscriber := b.dial(t)
				_, err := subscriber.Subscribe(within(t), "/topic/t", client.AckAuto, 0,
					func(m *client.Message) { received <- string(m.Body) })
				require.NoError(t, err)
				proxy := &faultProxy{remaining: step}
				defer proxy.stopListening()
				producer := dialSTOMP(t, client.Config{Addresses: []string{proxy.listen(t, b.stomp)}})
				batcher := client.Batcher{Client: producer, Destination: to}
				var messages []client.Outgoing
				for i := range count {
					messages = append(messages, client.Outgoing{Body: fmt.Append(nil, i)})
				}
				for batcher.Sent() < count {
					_, err := batcher.Send(within(t), messages[batcher.Sent():])
					require.NoError(t, err)
				}
				faulted = proxy.faulted()
				b.requireNumbered(t, "q", count)

				_, err = subscriber.Send(within(t), "/topic/t", "", []byte("end"), nil)
				require.NoError(t, err)
				deliveries := 0
				for <-received != "end" {
					deliveries++
				}
				require.LessOrEqual(t, deliveries, count+1)
			})
		}
	}
}

func TestBatcherReportsTheMessagesInDoubt(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	b := startBroker(t)
	batcher := client.Batcher{Client: b.dial(t), Destination: "/queue/q"}
	messages := make([]client.Outgoing, 7)
	for batcher.Sent() < 3 {
		_, err := batcher.Send(within(t), messages[batcher.Sent():])
		require.NoError(t, err)
	}
	b.log.Hold()
	result := make(chan error)
	go func() {
		_, err := batcher.Send(within(t), messages[3:])
		result <- err
	}()
	for _, why := range []error{broker.ErrNoQuorum, broker.ErrDiskFull, broker.ErrDiskFull} { // for 4, 2 and 1 messages
		await(t, "the messages are proposed", func() bool { return b.log.Waiting() == 1 })
		b.log.Fail(1, why)
	}
	require.ErrorContains(t, <-result, "messages 4 to 7 are in doubt")
}

func TestForwardSendsLargeBatches(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	const count = 10_000
	from, to := startBroker(t), startBroker(t)
	from.send(t, "/queue/q", count)
	succeeds(t, "queue", "forward", "q", "--uri", from.stomp, "--to", to.stomp, "--count", fmt.Sprint(count-1))
	require.Equal(t, count-1, to.log.Depth("q"))
	require.Equal(t, 1, from.log.Depth("q"))
	require.Less(t, to.log.Proposed(), count/64)
}

func TestForwardExceedsALimitByAtMostOneSmallBatch(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	const count, limit = 2000, 500
	from, to := startBroker(t), startBroker(t, withLimits(policy.Limits{Messages: limit}))
	from.send(t, "/queue/q", count)
	o := baton(t, "", shovelCommands["forward"]("q", from, to)...)
	require.Contains(t, o.stderr, "is full")
	stored := to.log.Depth("q")
	require.GreaterOrEqual(t, stored, limit)
	require.Less(t, stored, limit+64)
	to.requireNumbered(t, "q", stored)
	require.Equal(t, count-stored, from.log.Depth("q"))
}

func TestReceiveLeavesTheOtherMessagesUnmarked(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	b := startBroker(t)
	b.send(t, "/queue/q", 2000)
	o := succeeds(t, "receive", "q", "--uri", b.stomp, "--count", "700")
	require.Len(t, strings.Fields(o.stdout), 700)
	require.Equal(t, 1300, b.log.Depth("q"))
	for i, m := range b.take(t, "q", 1300) {
		require.Equal(t, fmt.Sprint(700+i), string(m.Body))
		require.False(t, m.Redelivered, i)
	}
}

// A message in a pipe is lost if the reader exits, as head does. The wait for each acknowledgement lets it exit first.
func TestBatchesForAnOutputGrowSlowly(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	const count = 6000
	b := startBroker(t)
	b.send(t, "/queue/q", count)
	source := &shovel.STOMPSource{
		Client:      dialSTOMP(t, client.Config{Addresses: []string{b.stomp}, Shovel: true}),
		Destination: "/queue/q",
	}
	defer source.Close()
	largest := 0
	for received := 0; received < count; {
		batch, err := source.Receive(within(t), 0)
		require.NoError(t, err)
		require.LessOrEqual(t, len(batch), max(64, received/8))
		require.NoError(t, source.Ack(within(t), batch))
		received += len(batch)
		largest = max(largest, len(batch))
	}
	require.Greater(t, largest, 64)
}
