package e2e

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/client"
	"baton/node/client/clienttest"
)

// brokerForTest starts an in-process broker that can inject faults.
func brokerForTest(t *testing.T) *clienttest.Server {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s, err := clienttest.New(clienttest.Config{Listener: ln}, nil)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

func fill(t *testing.T, s *clienttest.Server, queue string, n int) {
	t.Helper()
	c, err := client.New(client.Config{Addresses: []string{s.Addr()}})
	require.NoError(t, err)
	defer c.Close()
	for i := range n {
		_, err := c.Send(within(t), queue, "text/x", fmt.Append(nil, i), map[string]string{
			"color":     "r:e\\d",
			"expires":   "0",
			"timestamp": "7",
		})
		require.NoError(t, err)
	}
}

func TestForward(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	t.Run("a message is acknowledged after all targets confirm it", func(t *testing.T) {
		from := brokerForTest(t)
		a := brokerForTest(t)
		b := brokerForTest(t)
		fill(t, from, "/queue/q", 200)
		b.Mute(true) // the broker stores messages, but responds to no frame, including CONNECT
		p := start(t, "queue", "forward", "q", "--uri", from.Addr(), "--to", a.Addr(), "--to", "stomp://"+b.Addr(),
			"--to-queue", "r", "--count", "200")
		b.Mute(false)
		await(t, "the first is stored", func() bool { return b.Stats().Enqueued > 0 })
		b.Mute(true)
		await(t, "the window is full or all messages have arrived", func() bool {
			return a.Stats().Enqueued > b.Stats().Enqueued/2
		})
		await(t, "all messages are stored or acknowledged", func() bool {
			return from.Stats().Acked+from.Depth("/queue/q") == 200
		})
		require.LessOrEqual(t, from.Stats().Acked, b.Stats().Enqueued)
		b.Mute(false) // unmute first, or the client would wait for the response to CONNECT
		b.ResetConnections()
		require.NoError(t, p.cmd.Wait())
		for _, s := range []*clienttest.Server{a, b} {
			require.Equal(t, 200, s.Depth("/queue/r"))
		}
		require.Zero(t, from.Depth("/queue/q"))
		o := baton(t, "", "receive", "r", "--uri", a.Addr(), "--count", "1", "-o", "json")
		require.Contains(t, o.stdout, `"color":"r:e\\d"`)
		require.Contains(t, o.stdout, `"content-type":"text/x"`)
		require.Contains(t, o.stdout, `"timestamp":"7"`)
		require.Contains(t, o.stdout, `"baton-dedup-id":"forward-`) // the test server delivers the headers as sent
		require.NotContains(t, o.stdout, "expires")
	})
	t.Run("a redelivered message is stored once", func(t *testing.T) {
		from := brokerForTest(t)
		to := brokerForTest(t)
		fill(t, from, "/queue/q", 50)
		once := []string{"queue", "forward", "q", "--uri", from.Addr(), "--to", to.Addr(), "--count", "50"}
		p := start(t, once...)
		await(t, "forwarding has started", func() bool { return to.Stats().Enqueued > 0 })
		from.ResetConnections() // the lost acknowledgements cause redeliveries
		require.NoError(t, p.cmd.Wait())
		require.Zero(t, from.Depth("/queue/q"))
		require.Equal(t, 50, to.Depth("/queue/q"))
	})
	t.Run("a rejected message stays at the source", func(t *testing.T) {
		from := brokerForTest(t)
		to := brokerForTest(t)
		fill(t, from, "/queue/q", 3)
		to.Refuse("no room for you")
		o := baton(t, "", "queue", "forward", "q", "--uri", from.Addr(), "--to", to.Addr(), "--idle", "1s")
		require.Equal(t, 1, o.code)
		require.Contains(t, o.stderr, "which stays in the queue")
		require.Contains(t, o.stderr, "no room for you")
		require.Equal(t, 3, from.Depth("/queue/q"))
	})
	t.Run("ends after --idle or ctrl+c", func(t *testing.T) {
		from := brokerForTest(t)
		to := brokerForTest(t)
		fill(t, from, "/queue/q", 10)
		o := baton(t, "", "queue", "forward", "q", "--uri", from.Addr(), "--to", to.Addr(), "--idle", "2s")
		require.Equal(t, outcome{stderr: "10 forwarded from /queue/q to /queue/q on 1 broker\n"}, o)
		p := start(t, "queue", "forward", "q", "--uri", from.Addr(), "--to", to.Addr())
		fill(t, from, "/queue/q", 1)
		await(t, "forwarded", func() bool { return from.Depth("/queue/q") == 0 })
		require.NoError(t, p.cmd.Process.Signal(syscall.SIGINT))
		require.NoError(t, p.cmd.Wait())
	})
	for args, want := range map[string]string{
		"queue forward":          "QUEUE is missing",
		"queue forward q":        "--to is missing",
		"queue forward q --to x": "--to",
		"queue forward q --uri a:1,b:1 --to stomp://b:1": "is the source broker",
	} {
		t.Run(args, func(t *testing.T) { baton(t, "", strings.Fields(args)...).refused(t, exitUsage, want) })
	}
}

// baton send and baton queue forward store each message once, although the leader is killed during
// each command.
func TestSendAndForwardSurviveFailover(t *testing.T) {
	batontest.Long(t, "kills a leader")
	t.Parallel()
	const n = 600
	c := launch(t, nil)
	var lines strings.Builder
	for i := range n {
		fmt.Fprintln(&lines, i)
	}
	kill := func(enough func() bool) {
		t.Helper()
		await(t, "half way", enough)
		l := leaderOf(t, c)
		require.NoError(t, c.Do(t.Context(), "kill", l))
		require.NoError(t, c.Start(l))
	}
	run := func(in string, args ...string) (wait func()) {
		cmd := exec.Command(os.Getenv(builtAs), args...)
		cmd.Env = cleanEnv()
		cmd.Stdin = strings.NewReader(in)
		var said bytes.Buffer
		cmd.Stderr = &said
		require.NoError(t, cmd.Start())
		stuck := time.AfterFunc(4*patience, func() { _ = cmd.Process.Signal(syscall.SIGQUIT) }) // SIGQUIT prints the stack traces
		return func() {
			err := cmd.Wait()
			stuck.Stop()
			require.NoError(t, err, &said)
			require.Contains(t, said.String(), fmt.Sprint(n))
		}
	}
	sent := run(lines.String(), "send", "a", "--uri", uri(c))
	kill(func() bool { return depthNow(c, "a") > n/10 })
	sent()
	await(t, "all messages are stored", func() bool { return depthNow(c, "a") == n })
	require.NoError(t, c.WaitHealthy(within(t)))

	forwarded := run("", "queue", "forward", "a", "--uri", uri(c), "--to", uri(c), "--to-queue", "b", "--count", fmt.Sprint(n))
	kill(func() bool { return depthNow(c, "b") > n/10 })
	forwarded()
	await(t, "none is left", func() bool { return depthNow(c, "a") == 0 })
	got := drain(t, c, "b")
	require.Len(t, got, n)
	for body, times := range got {
		require.Equal(t, 1, times, body)
	}
}

// A message that is redelivered after a lost acknowledgement is printed once.
func TestReceivePrintsEachMessageOnce(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	from := brokerForTest(t)
	fill(t, from, "/queue/q", 300)
	p := start(t, "receive", "q", "--uri", from.Addr(), "--count", "300")
	for _, share := range []int{20, 100, 200} {
		await(t, "some are acknowledged", func() bool { return from.Stats().Acked >= share })
		from.ResetConnections()
	}
	seen := map[string]bool{}
	for l := range p.lines {
		require.False(t, seen[l], "message %s was printed twice", l)
		seen[l] = true
	}
	require.NoError(t, p.cmd.Wait())
	require.Len(t, seen, 300)
	require.Zero(t, from.Depth("/queue/q"))
}
