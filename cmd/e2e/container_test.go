package e2e

import (
	"archive/tar"
	"compress/gzip"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

// TestCommandsInContainer runs commands as kubectl exec does: with the node's configuration, without
// a home or temporary directory, and with pipes as the only way to exchange files.
func TestCommandsInContainer(t *testing.T) {
	batontest.Long(t, "starts servers")
	host := fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(250), rand.IntN(250)) // a random loopback address, so that the default ports are free
	dir := initCluster(t, host)
	data := t.TempDir()
	config := filepath.Join(dir, "n1", "baton.yaml")
	password := baton(t, "", "user", "passwd", "app", "--users", filepath.Join(dir, "users.yaml")).stdout
	start(t, "node", "run", "--config", config, "--data-dir", data)
	exec := func(t *testing.T, stdin, line string) outcome {
		env := []string{
			"BATON_CONFIG=" + config,
			"BATON_TIMEOUT=1m",
			"HOME=",
			"XDG_CONFIG_HOME=",
			"TMPDIR=" + filepath.Join(dir, "missing"),
		}
		return batonWith(t, env, stdin, strings.Fields(line)...)
	}
	// succeed waits until the command reaches the node, which can miss the time limit of discovery on
	// a busy machine.
	succeed := func(t *testing.T, stdin, line string) (o outcome) {
		require.Eventually(t, func() bool {
			o = exec(t, stdin, line)
			return o.code != 3 && o.code != 2
		}, patience, 50*time.Millisecond)
		require.Zero(t, o.code, o.stderr)
		return o
	}
	require.Eventually(t, func() bool { return exec(t, "", "status").code == 0 }, patience, 50*time.Millisecond)
	const login = " --login app --passcode-file /dev/stdin"

	t.Run("password from a pipe", func(t *testing.T) {
		succeed(t, password, "send test --body hello"+login)
		require.Equal(t, "hello\n", succeed(t, password, "receive test --count 1"+login).stdout)
		succeed(t, password, "trace"+login)
		exec(t, password, "send test"+login).refused(t, exitUsage, "--passcode-file reads standard input", "--body")
		exec(t, "", "queue list"+login).refused(t, exitUsage, "kubectl exec or docker exec with -i")
	})
	t.Run("CA certificate from a pipe", func(t *testing.T) {
		ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
		require.NoError(t, err)
		succeed(t, string(ca), "queue list --ca /dev/stdin")
	})
	t.Run("no login", func(t *testing.T) {
		require.Contains(t, exec(t, "", "send test --body hello").stderr,
			"(no user name was given); to log in, pass --login and --passcode-file")
	})
	t.Run("support bundle", func(t *testing.T) {
		o := succeed(t, "", "support-bundle -")
		require.Contains(t, o.stderr, "Wrote the support bundle to standard output")
		archive, err := gzip.NewReader(strings.NewReader(o.stdout))
		require.NoError(t, err)
		first, err := tar.NewReader(archive).Next()
		require.NoError(t, err)
		require.Equal(t, "manifest.json", filepath.Base(first.Name))
	})
	t.Run("store stats", func(t *testing.T) {
		require.Contains(t, succeed(t, "", "store stats "+data).stdout, "no temporary directory")
	})
}
