package clustercmd

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/creack/pty"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/singlenode"
	"baton/cmd/internal/cli"
	"baton/node"
	"baton/node/adminapi"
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
	running := singlenode.Start(t, node.Config{})
	n := &testNode{admin: running.Admin, dir: running.DataDir, stop: running.Stop, proxy: http.NewServeMux()}
	n.proxy.Handle("/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.admin.Address}))
	server := httptest.NewServer(n.proxy)
	t.Cleanup(server.Close)
	n.endpoint = " --endpoints " + server.Listener.Addr().String()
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
