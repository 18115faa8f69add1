package clustercmd

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/internal/cli"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/zkclient/devserver"
)

// A testNode is a cluster of one node.
type testNode struct {
	admin    *adminapi.Client
	dir      string
	stop     func()
	proxy    *http.ServeMux // forwards the requests that have no other handler to the node
	endpoint string         // the flag that selects the proxy, with a leading space
}

func startNode(t *testing.T) *testNode {
	zk, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	t.Cleanup(func() { zk.Close() })
	n := &testNode{admin: &adminapi.Client{Address: batontest.ReserveAddress(t)}, dir: t.TempDir(), proxy: http.NewServeMux()}
	running, err := node.Start(node.Config{
		ID:       "n1",
		DataDir:  n.dir,
		Replicas: 1,
		ZK:       []string{zk.Addr()},
		Listen: listener.Addresses{
			listener.Admin: n.admin.Address, listener.STOMP: "127.0.0.1:0", listener.OpenWire: listener.None, listener.Repl: "127.0.0.1:0",
		},
		Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	var wg sync.WaitGroup
	wg.Go(func() { _ = running.Run(context.Background()) })
	n.stop = sync.OnceFunc(func() {
		running.Shutdown()
		wg.Wait()
	})
	t.Cleanup(n.stop)

	n.proxy.Handle("/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.admin.Address}))
	server := httptest.NewServer(n.proxy)
	t.Cleanup(server.Close)
	n.endpoint = " --endpoints " + server.Listener.Addr().String()
	require.Eventually(t, func() bool {
		ready, _, _ := n.admin.Ready(t.Context())
		return ready
	}, time.Minute, time.Millisecond)
	return n
}

// run runs a command without a terminal. It checks the exit code, and that the output or the error has all texts. It returns them.
func run(t *testing.T, cmd *cobra.Command, args string, code int, texts ...string) string {
	t.Helper()
	return runWith(t, strings.NewReader(""), cmd, args, code, texts...)
}

// answer is like run on a terminal, on which the user types a reply.
func answer(t *testing.T, reply string, cmd *cobra.Command, args string, code int, texts ...string) {
	t.Helper()
	keyboard, tty, err := pty.Open()
	require.NoError(t, err)
	defer keyboard.Close()
	defer tty.Close()
	fmt.Fprintln(keyboard, reply)
	runWith(t, tty, cmd, args, code, texts...)
}

func runWith(t *testing.T, stdin io.Reader, cmd *cobra.Command, args string, code int, texts ...string) string {
	t.Helper()
	var out strings.Builder
	cmd.SilenceUsage = true
	cmd.SetIn(stdin)
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(append([]string{}, strings.Fields(args)...)) // nil would select the arguments of the test binary
	got := cli.ExitOK
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		got = cli.ExitCodeOf(t.Context(), err, cli.ExitFailure)
	}
	require.Equal(t, code, got, "%s: %s", args, &out)
	for _, text := range texts {
		require.Contains(t, out.String(), text, args)
	}
	return out.String()
}

// requireNoConsent runs a command in each way that withholds consent. unattended says that it needs no --yes in a script.
func requireNoConsent(t *testing.T, newCommand func() *cobra.Command, args string, unattended bool) {
	t.Helper()
	run(t, newCommand(), args+" --dry-run", cli.ExitOK, "othing was changed")
	run(t, newCommand(), args+" --dry-run --yes", cli.ExitOK, "othing was changed")
	answer(t, "n", newCommand(), args, cli.ExitFailure, "canceled")
	if !unattended {
		run(t, newCommand(), args, cli.ExitUsage, "Use --yes")
	}
}
