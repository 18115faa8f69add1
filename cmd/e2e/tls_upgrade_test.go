package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/auth/certs"
	"baton/node/client"
)

// TestRollingRestartEnablesTLS performs the two rolling restarts from the manual while clients
// send. The clients use plaintext until all nodes support TLS, and switch before the nodes require
// it.
func TestRollingRestartEnablesTLS(t *testing.T) {
	batontest.Long(t, "restarts three nodes twice")
	net := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250)) // a random loopback network, so that the default ports are free
	t.Log("addresses:", net)
	zk := zooKeeper(t)
	dir := initClusterAt(t, zk, net+"1", net+"2", net+"3")
	user := func(name string, rights ...string) (passcode string) {
		o := baton(t, "", append([]string{"user", "add", name, "--users", filepath.Join(dir, "users.yaml")}, rights...)...)
		require.Zero(t, o.code, o.stderr)
		return strings.TrimSpace(o.stdout)
	}
	passcode := user("loader", "--send", "orders", "--receive", "orders")
	secret := filepath.Join(t.TempDir(), "passcode")
	require.NoError(t, os.WriteFile(secret, []byte(user("ann", "--role", "view")), 0o600))
	withoutTLS := []string{"--zk", zk, "--login", "ann", "--passcode-file", secret}

	data := t.TempDir()
	nodes := map[int]*process{}
	run := func(i int, more ...string) {
		id := fmt.Sprint("n", i)
		if p := nodes[i]; p != nil {
			require.NoError(t, p.cmd.Process.Signal(syscall.SIGTERM))
			require.NoError(t, p.cmd.Wait())
		}
		args := []string{
			"node", "run", "--id", id, "--data-dir", filepath.Join(data, id), "--zk", zk, "--users",
			filepath.Join(dir, "users.yaml"),
			"--listen-stomp", fmt.Sprint(net, i, ":61613"), "--listen-repl",
			fmt.Sprint(net, i, ":61619"), "--listen-admin", fmt.Sprint(net, i, ":61611"),
		}
		nodes[i] = start(t, append(args, more...)...)
	}
	healthy := func(at ...string) {
		t.Helper()
		var o outcome
		require.Eventually(t, func() bool {
			o = baton(t, "", append([]string{"status"}, at...)...)
			return o.code == 0
		}, patience, 50*time.Millisecond, "%v", &o)
	}
	for i := 1; i <= 3; i++ {
		run(i)
	}
	healthy(withoutTLS...)
	require.Contains(t, baton(t, "", "status").stdout, "the node does not use TLS")

	anybody, err := certs.Open(certs.Files{CA: filepath.Join(dir, "ca.crt")}, "", nil)
	require.NoError(t, err)
	sent := 0
	load := func(secure bool) (stop func()) {
		cfg := client.Config{
			Login:    "loader",
			Passcode: passcode,
			Resend:   true,
			Secure:   secure,
			TLS:      anybody.NodeClientConfig(""),
		}
		for i := 1; i <= 3; i++ {
			cfg.Addresses = append(cfg.Addresses, fmt.Sprint(net, i, ":61613"))
		}
		c, err := client.Dial(within(t), cfg)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		var sender sync.WaitGroup
		sender.Go(func() {
			for ; ctx.Err() == nil; sent++ {
				if _, err := c.Send(t.Context(), "/queue/orders", "", fmt.Append(nil, sent), nil); err != nil {
					t.Error(err)
					return
				}
			}
		})
		return func() {
			cancel()
			sender.Wait()
			_ = c.Close()
		}
	}
	stop := load(false)
	for i := 1; i <= 3; i++ {
		run(i, "--tls", filepath.Join(dir, fmt.Sprint("n", i)), "--plain", "stomp,repl,admin")
		healthy(withoutTLS...)
	}
	stop()
	stop = load(true)
	for i := 1; i <= 3; i++ {
		run(i, "--tls", filepath.Join(dir, fmt.Sprint("n", i)))
		healthy()
	}
	stop()
	require.Positive(t, sent)
	o := baton(t, "", "receive", "orders", "--count", fmt.Sprint(sent))
	require.Zero(t, o.code, o.stderr)
	for i, line := range strings.Fields(o.stdout) {
		require.Equal(t, fmt.Sprint(i), line)
	}
}
