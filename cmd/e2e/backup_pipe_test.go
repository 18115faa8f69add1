package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

// A backup passes through pipes, FIFOs and the aliases of the standard streams.
func TestBackupThroughPipes(t *testing.T) {
	batontest.Long(t, "starts servers")
	zk := zooKeeper(t)
	start(t, "node", "run", "--id", "n1", "--data-dir", t.TempDir(), "--zk", zk, "--replicas", "1",
		"--listen-stomp", randomLoopback(t)+":61613", "--listen-repl", "127.0.0.1:0", "--listen-admin", "127.0.0.1:0")
	await(t, "the node serves", func() bool { return baton(t, "", "status", "--zk", zk).code == 0 })
	sent := baton(t, "", "send", "q", "--zk", zk, "--body", strings.Repeat("x", 100000), "--count", "3")
	require.Zero(t, sent.code, sent.stderr)
	t.Chdir(t.TempDir())

	made := baton(t, "", "backup", "create", "-", "--zk", zk, "-o", "json")
	require.Zero(t, made.code, made.stderr)
	require.Contains(t, made.stderr, `"verified"`)
	require.Contains(t, baton(t, made.stdout, "backup", "verify", "-").stdout, "Backup verified: standard input")

	for _, size := range []int{0, 10, 100, len(made.stdout) / 2, len(made.stdout) - 1} {
		require.Equal(t, 1, baton(t, made.stdout[:size], "backup", "verify", "-").code, size)
		baton(t, made.stdout[:size], "backup", "restore", "-", "--data-dir", "new/n1").refused(t, 1, "cannot restore standard input")
		left, err := os.ReadDir(".")
		require.NoError(t, err)
		require.Empty(t, left, size)
	}

	shell := func(script string) (string, error) {
		cmd := exec.CommandContext(within(t), "bash", "-e", "-o", "pipefail", "-c", `baton() { "$BATON" "$@"; }; `+script)
		cmd.Env = append(cleanEnv(), "BATON="+os.Getenv(builtAs), "BATON_ZK="+zk)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	for _, script := range []string{
		"baton backup create /dev/stdout | baton backup restore /dev/stdin --data-dir a",
		"baton backup create /dev/stdout >file; baton backup restore - --data-dir b <file",
		"mkfifo fifo; baton backup create fifo & baton backup restore fifo --data-dir c; wait $!; test -p fifo",
		"baton backup create /dev/fd/3 3>third; baton backup verify <(cat third)",
	} {
		out, err := shell(script)
		require.NoError(t, err, "%s: %s", script, out)
	}
	require.FileExists(t, filepath.Join("c", "META"))
	out, err := shell("baton backup create - | true")
	require.Error(t, err)
	require.Contains(t, out, "cannot write the backup to standard output")

	t.Run("terminal", func(t *testing.T) {
		const terminal = "/dev/ptmx"
		for _, script := range []string{"baton backup create - >", "baton backup create ", "baton backup verify - <"} {
			out, err := shell(script + terminal)
			require.Error(t, err)
			require.Contains(t, out, "a terminal")
		}
	})
}
