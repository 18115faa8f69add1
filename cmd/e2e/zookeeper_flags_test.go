package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/zkclient"
)

// Every command interprets the chroot path of a connection string as ZooKeeper's own clients do,
// regardless of the source of the setting.
func TestZooKeeperChrootAppliesToAllCommands(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	zk := zooKeeper(t)
	args, stomp, _ := singleNodeArgs(t, zk+"/brokers/east")
	start(t, append(args, "--zk-path", "/orders")...)
	require.Zero(t, baton(t, "", "send", "q", "--uri", stomp, "--body", "x").code)

	client, err := zkclient.Connect(zkclient.Config{Servers: []string{zk}})
	require.NoError(t, err)
	defer client.Close()
	s, err := client.Session(within(t))
	require.NoError(t, err)
	children, _, err := s.Children(within(t), "/brokers/east/orders")
	require.NoError(t, err)
	require.Contains(t, children, "cluster")

	for _, flags := range [][]string{
		{"--zk", zk + "/brokers/east", "--zk-path", "/orders"},
		{"--zk-path", "/orders", "--zk", zk + "/brokers/east"},
		{"--zk", zk, "--zk-path", "/brokers/east/orders"},
	} {
		o := baton(t, "", append([]string{"status"}, flags...)...)
		require.Zero(t, o.code, o.stderr)
		require.Contains(t, baton(t, "", append([]string{"queue", "list"}, flags...)...).stdout, "q ")
		o = baton(t, "", append([]string{"send", "q", "--body", "found"}, flags...)...)
		require.Zero(t, o.code, o.stderr)
		o = baton(t, "", append([]string{"receive", "q", "--count", "1"}, flags...)...)
		require.Zero(t, o.code, o.stderr)
		require.NotEmpty(t, o.stdout)
	}
	o := batonWith(t, []string{"BATON_ZK=" + zk + "/brokers", "BATON_ZK_PATH=/east/orders"}, "", "status")
	require.Zero(t, o.code, o.stderr)
	baton(t, "", "status", "--zk", "127.0.0.1:1,127.0.0.1:3").refused(t, 3,
		"ZooKeeper is unreachable (127.0.0.1:1: connection refused; 127.0.0.1:3: connection refused")
	baton(t, "", "status", "--zk", zk+"/brokers").refused(t, 3, "there is no cluster at /brokers/baton on "+zk)
}

// The nodes and all commands accept the same password file.
func TestZooKeeperPasswordFileAppliesToAllCommands(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	zk, dir := zooKeeper(t), t.TempDir()
	secret := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), mode))
		return path
	}
	file := secret("zk.secret", "ann:sesame\n", 0o440)
	other := secret("other", "ann:guess", 0o600)
	args, stomp, admin := singleNodeArgs(t, zk)
	start(t, append(args, "--zk-password-file", file)...)
	require.Zero(t, baton(t, "", "send", "q", "--uri", stomp, "--body", "waits for the node").code)
	at := []string{"--zk", zk, "--zk-password-file", file}
	o := baton(t, "", append([]string{"send", "q", "--body", "x"}, at...)...)
	require.Zero(t, o.code, o.stderr)
	o = baton(t, "", "status", "--zk", zk)
	o.refused(t, exitUsage, "/baton in ZooKeeper requires authentication: pass the nodes' password file with --zk-password-file")
	baton(t, "", "status", "--zk", zk, "--zk-password-file", other).refused(t, exitUsage,
		"denies access to the credentials in --zk-password-file "+other)
	for _, command := range []string{"status", "queue list", "client list", "cluster transfer-leader", "trace", "schedule list"} {
		o := batonWith(t, []string{"BATON_ZK=" + zk, "BATON_ZK_PASSWORD_FILE=" + file}, "", strings.Fields(command)...)
		require.NotContains(t, o.stderr, "ZooKeeper", command)
		require.NotEqual(t, exitUsage, o.code, "%s: %s", command, o.stderr)
	}
	baton(t, "", append([]string{"cluster", "recover", "--yes"}, at...)...).refused(t, 1, "n1 is the leader in epoch")

	resp, err := http.Get("http://" + admin + "/leaderz")
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}

// A command reports an unresolvable host name immediately. This includes the demo, whose nodes reach
// ZooKeeper through a proxy.
func TestUnresolvableZooKeeperHostFailsFast(t *testing.T) {
	host := batontest.UnresolvableHost
	baton(t, "", "status", "--zk", host).refused(t, 3, "lookup "+host)
	baton(t, "", "demo", "--headless", "--zk", host).refused(t, 3, "lookup "+host)
}
