package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestUserCommands(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "users.yaml")
	secret := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	user := func(in string, args ...string) outcome {
		return baton(t, in, append([]string{"user", "--users", file}, args...)...)
	}
	o := user("", "add", "clerk", "--send", "orders,/topic/audit", "--receive", "/queue/answers.*")
	require.Zero(t, o.code, o.stderr)
	passcode := strings.TrimSpace(o.stdout)
	require.Len(t, passcode, 26)
	st, err := os.Stat(file)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), st.Mode().Perm())
	user("", "add", "clerk").refused(t, 1, "duplicate user clerk")
	user("", "add", "x", "--role", "root").refused(t, exitUsage, "use view, operate or admin")
	user("", "add", "x", "--send", "/queues/a").refused(t, exitUsage, "--send /queues/a")
	user("too short\n", "add", "ann", "--own-passcode").refused(t, exitUsage, "minimum 12")
	require.Zero(t, user("a passcode of my own\n", "add", "ann", "--role", "operate", "--own-passcode").code)
	require.Regexp(t, `clerk +none +/queue/orders /topic/audit +/queue/answers\.\* +- +-\nann +operate +- +- +- +-\n`,
		user("", "list").stdout)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NotContains(t, string(text), passcode)

	at := []string{"--zk", zooKeeper(t)}
	args, _, admin := singleNodeArgs(t, at[1])
	node := start(t, append(args, "--users", file)...)
	require.Eventually(t, func() bool {
		resp, err := http.Get("http://" + admin + "/leaderz")
		if err == nil {
			resp.Body.Close()
		}
		return err == nil && resp.StatusCode == http.StatusOK
	}, patience, 10*time.Millisecond)
	as := func(name, passcode string) []string {
		return append(at, "--login", name, "--passcode-file", secret(name, passcode))
	}
	denied := baton(t, "", append([]string{"status"}, at...)...)
	require.Equal(t, 3, denied.code)
	require.Regexp(t, `^unknown: .*credentials rejected`, denied.stdout)
	require.Contains(t, denied.stderr, "authentication required")
	baton(t, "", append([]string{"status", "--login", "ann"}, at...)...).refused(t, exitUsage, "add --passcode-file")
	baton(t, "", append([]string{"send", "orders", "--login", "ann"}, at...)...).refused(t, exitUsage, "add --passcode-file")
	o = baton(t, "", append([]string{"send", "orders", "--body", "x"}, as("clerk", passcode)...)...)
	require.Zero(t, o.code, o.stderr)
	o = baton(t, "", append([]string{"send", "other", "--body", "x"}, as("clerk", passcode)...)...)
	require.Equal(t, 1, o.code)
	require.Contains(t, o.stderr, "clerk may not send to /queue/other")
	baton(t, "", append([]string{"queue", "browse", "orders"}, as("clerk", passcode)...)...).refused(t, 1, "clerk has the role none")
	require.Contains(t, baton(t, "",
		append([]string{"queue", "browse", "orders"}, as("ann", "a passcode of my own")...)...).stdout, "\tx\n")

	require.Zero(t, user("", "passwd", "clerk").code)
	require.Zero(t, user("", "remove", "ann").code)
	user("", "remove", "ann").refused(t, 1, "no such user: ann")
	require.NoError(t, node.cmd.Process.Signal(syscall.SIGHUP))
	require.Eventually(t, func() bool {
		args := append([]string{"queue", "list"}, as("ann", "a passcode of my own")...)
		return strings.Contains(baton(t, "", args...).stderr, "authentication failed (wrong user name or password)")
	}, patience, 10*time.Millisecond)
	resp, err := http.Get("http://" + admin + "/leaderz")
	require.NoError(t, err, "the node keeps running")
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}
