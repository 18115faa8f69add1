package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/protocol/stompserver/stomptest"
)

// Limits from the configuration file, the command line and the environment apply to a running
// cluster.
func TestLimitsAreConfigurable(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	file := filepath.Join(t.TempDir(), "node.yaml")
	require.NoError(t, os.WriteFile(file, []byte("max-body: 1KiB\nmax-subscriptions: 2\nmax-transaction-size: 2KiB\n"), 0o600))
	c := launch(t, func(cfg *cluster.Config) {
		cfg.NodeArgs = []string{"--config", file, "--max-transactions", "1"}
		cfg.Env = append(cfg.Env, "BATON_MAX_CONNECTIONS_PER_ADDRESS=3")
	})
	a, b := connect(t, c), connect(t, c)
	consume(t, a, "/queue/1")
	consume(t, a, "/queue/2")
	require.ErrorContains(t, a.Request("SUBSCRIBE", "", "id:3", "destination:/queue/3"),
		"too many subscriptions on this connection (limit 2)")
	require.NoError(t, a.Request("BEGIN", "", "transaction:t"))
	require.ErrorContains(t, a.Request("BEGIN", "", "transaction:u"), "the maximum of 1 open transactions")
	kib := strings.Repeat("x", 1024)
	require.NoError(t, a.Request("SEND", kib, "destination:/queue/1", "transaction:t"))
	require.ErrorContains(t, a.Request("SEND", kib, "destination:/queue/1", "transaction:t"), "bytes, limit 2048)")
	require.NoError(t, b.Request("SEND", kib, "destination:/queue/3"))
	require.ErrorContains(t, b.Request("SEND", kib+"x", "destination:/queue/3"),
		"frame exceeds a limit (the maximum body size in bytes is 1024); the limit is set by --max-body")
	await(t, "no more than three are served", func() bool { // the connection with the oversized frame may still be closing
		conn, err := stomptest.Dial([]string{stompOf(t, c, leaderOf(t, c))})
		if err == nil {
			t.Cleanup(conn.Close)
		}
		return err != nil && strings.Contains(err.Error(), "too many connections")
	})

	for content, want := range map[string]string{
		"max-body: 1GiB":            "--max-body is 1073741824, but the log format allows at most 104857600",
		"\n\nmax-body: plenty":      "line 3",
		"memory: 1MiB":              "--memory is 1MiB, but must be at least 256MiB",
		"max-transactions: -1":      `"max-transactions" cannot be negative`,
		"max-bodies: 1KiB":          `unknown key "max-bodies"`,
		"connect-timeout: 1 minute": "line 1",
	} {
		bad := filepath.Join(t.TempDir(), "bad.yaml")
		require.NoError(t, os.WriteFile(bad, []byte(content), 0o600))
		baton(t, "", "node", "run", "--id", "n1", "--data-dir", t.TempDir(), "--zk", "127.0.0.1:1", "--config",
			bad).refused(t, exitUsage, want)
	}
	help := baton(t, "", "node", "run", "--help").stdout
	require.Regexp(t,
		`--max-transaction-size bytes\s+maximum size of one transaction;\s+0\s+means\s+a\s+default\s+that\s+follows\s+--memory`,
		help)
}
