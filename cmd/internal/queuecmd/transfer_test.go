package queuecmd

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/client/shovel"
)

// A brokenOutput accepts a number of writes, and then fails.
type brokenOutput struct {
	accepts int
	err     error
}

func (w *brokenOutput) Write(p []byte) (int, error) {
	if w.accepts == 0 {
		return 0, w.err
	}
	w.accepts--
	return len(p), nil
}

func TestReceiveAcknowledgesOnlyPrintedMessages(t *testing.T) {
	n := startNode(t)
	n.send("q", "a", "b", "c", "d", "e")
	require.Equal(t, "a\nb\n2 received from /queue/q\n", n.run("receive q --count 2", cli.ExitOK))
	require.NotContains(t, n.run("receive q --count 1 -o json", cli.ExitOK, `"body":"c"`), `"redelivered":true`)
	require.Equal(t, contents{"q": "d e"}, n.queues())

	require.Equal(t, cli.ExitFailure, n.execute("receive q --count 2", nil, &brokenOutput{1, syscall.EPIPE}, io.Discard))
	require.Equal(t, contents{"q": "e"}, n.queues())
	_, m := n.hold("q")
	require.False(t, m.Redelivered, "no reader has seen the message")
	n.run("receive q --idle 1ms", cli.ExitFailure, "0 received", "messages are left at the source")
}

func TestMessageOfAFailedOutputIsRedelivered(t *testing.T) {
	n := startNode(t)
	n.send("q", "a")
	require.Equal(t, cli.ExitFailure, n.execute("receive q --count 1", nil, &brokenOutput{0, syscall.ENOSPC}, io.Discard))
	require.Equal(t, cli.ExitFailure, n.execute("queue export q", nil, &brokenOutput{0, syscall.ENOSPC}, io.Discard))
	_, m := n.hold("q")
	require.True(t, m.Redelivered, "the output may have a part of the message")
}

func TestForwardRemovesOnlyStoredMessages(t *testing.T) {
	source, target := startNode(t), startNode(t)
	source.send("q", "a", "b", "c")
	source.run("queue forward q --count 1 --to "+target.stomp, cli.ExitOK, "1 forwarded")
	source.run("queue forward q --count 1 --to-queue r --to "+target.stomp+" --to "+source.stomp, cli.ExitOK, "on 2 brokers")
	source.run("queue forward q --count 1 --to-queue /topic/unread --to "+target.stomp, cli.ExitFailure, "stays in the queue")
	require.Equal(t, contents{"q": "c", "r": "b"}, source.queues())
	require.Equal(t, contents{"q": "a", "r": "b"}, target.queues())
}

func TestTransferIntoItsSourceIsRefused(t *testing.T) {
	n := startNode(t)
	n.send("q", "a")
	alias := func(address string) string { return strings.Replace(address, "127.0.0.1", "localhost", 1) }
	n.run("queue forward q --count 1", cli.ExitUsage, "--to is missing")
	n.run("queue forward q --count 1 --to "+n.stomp, cli.ExitUsage, "in a loop")
	n.run("queue forward q --count 1 --to "+alias(n.stomp), cli.ExitUsage, "in a loop")
	n.run("queue forward > --count 1 --to-queue r --to "+n.stomp, cli.ExitUsage, "in a loop")
	for _, to := range []string{n.openWire, alias(n.openWire), alias(n.openWire) + " --dry-run"} {
		n.run("queue migrate --idle 1ms --from tcp://"+n.openWire+" --to tcp://"+to, cli.ExitUsage, "the same broker")
	}
	require.Equal(t, contents{"q": "a"}, n.queues())
}

func TestMigrateMovesOnlyTheNamedQueues(t *testing.T) {
	source, target := startNode(t), startNode(t)
	source.send("a,b", "x")
	migrate := "queue migrate --idle 1ms --from tcp://" + source.openWire + " --to tcp://" + target.openWire
	source.run(migrate+" --dry-run", cli.ExitOK, `the queues that match ">"`)
	source.answer("n", nil, migrate+" a", cli.ExitFailure, `the queues that match "a"`)
	source.run(migrate+" /topic/news", cli.ExitUsage)
	require.Empty(t, target.queues())

	source.run(migrate+" a", cli.ExitOK)
	require.Equal(t, contents{"a": "", "b": "x"}, source.queues())
	require.Equal(t, contents{"a": "x"}, target.queues())
}

func TestOnlyAnEndlessTransferChecksItsSourceAfterASignal(t *testing.T) {
	for i, opts := range []shovel.Options{{}, {Count: 1}, {Idle: time.Second}} {
		markIfEndless(&cobra.Command{}, &opts)
		require.Equal(t, i == 0, opts.CheckOnCancel, opts)
	}
}

func TestAllowUncountedExcusesOnlyUnknownBacklogs(t *testing.T) {
	counted := adminapi.Backlog{Place: "queue q", Messages: 1}
	backlog := excludeUncounted(shovel.Backlog{Left: []adminapi.Backlog{{Place: "subscriptions", Unknown: true}, counted}})
	require.Equal(t, shovel.Backlog{Left: []adminapi.Backlog{counted}, Unchecked: []string{"The subscriptions were not checked."}}, backlog)
}

func TestSendStoresItsInputUpToTheFirstError(t *testing.T) {
	n := startNode(t)
	send := func(input io.Reader, args string, code int, texts ...string) {
		t.Helper()
		n.runWith(input, &transcript{}, "send "+args, code, texts...)
	}
	n.run("send q --body a --load -", cli.ExitUsage, "cannot be used together")
	n.run("send q --body a --window 0", cli.ExitUsage, "must be between")
	n.run("send copies --body a --count 2", cli.ExitOK, "2 sent")
	send(strings.NewReader("a\nb\nc\n"), "lines", cli.ExitOK, "3 sent")
	send(strings.NewReader("a\nb\n"), "whole --file -", cli.ExitOK, "1 sent")

	broken := func() io.Reader {
		return io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(errors.New("bad disk")))
	}
	send(broken(), "cut", cli.ExitFailure, "1 sent", "bad disk")
	send(broken(), "cut --file -", cli.ExitFailure, "0 sent", "bad disk")

	line := func(body, priority string) string {
		return `{"headers":{"priority":"` + priority + `"},"body":"` + body + `"}` + "\n"
	}
	export := strings.Repeat(line("a", "4"), 4) + line("refused", "high") + line("later", "4")
	send(strings.NewReader(export), "loaded --load -", cli.ExitFailure, "cannot load line 5 (4 sent before it)")
	require.Equal(t, contents{"copies": "a a", "lines": "a b c", "whole": "a\nb\n", "cut": "a", "loaded": "a a a a"}, n.queues())
}
