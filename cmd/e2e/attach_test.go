package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/supervisor"
	"baton/zkclient"
	"baton/zkclient/devserver"
)

// TestAttachReadOnlyAndWithActions attaches to a running cluster without and with --allow-actions.
func TestAttachReadOnlyAndWithActions(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("s3cret"), 0o600))
	cl := launch(t, func(c *cluster.Config) { c.NodeArgs = []string{"--admin-token-file", token} })
	args := []string{"attach", "--zk", strings.Join(cl.ZooKeeper(), ","), "--zk-path", cl.ZKPath()}
	baton(t, "", append(args, "--allow-actions")...).refused(t, exitUsage, "--allow-actions needs --token-file")

	looking := openConsole(t, args...)
	looking.until("attached READ ONLY")
	looking.until("HEALTHY")
	looking.typed("x")
	looking.until("read-only; restart it with --allow-actions")
	looking.typed("q")
	require.Zero(t, looking.waitExit())

	acting := openConsole(t, append(args, "--allow-actions", "--token-file", token)...)
	acting.until("HEALTHY")
	acting.typed("x")
	acting.until("transfer leadership without")
	acting.typed("t")
	leader := leaderOf(t, cl) // the cursor starts on the leader's card
	acting.until("type " + leader + " to confirm")
	acting.typed("n9\r") // a wrong name cancels the action
	acting.until("the name did not match")
	require.Equal(t, 3, len(up(cl)), "nothing was stopped")
	acting.typed("t") // the menu is still open
	acting.typed(leader + "\r")
	await(t, "it is stopped", func() bool { return len(up(cl)) == 2 })
	acting.until("stop " + leader + ": done")
	acting.typed("q")
	require.Zero(t, acting.waitExit())
}

// up returns the nodes whose processes are running.
func up(c *cluster.Cluster) (out []string) {
	for _, p := range c.Processes() {
		if p.Kind == cluster.KindOfNode && p.State == supervisor.StateRunning {
			out = append(out, p.Name)
		}
	}
	return out
}

// The ZooKeeper path contains two clusters. The user selects the ActiveMQ store, and the console
// shows its znodes.
func TestAttachSelectsClusterAndShowsActiveMQStore(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	zk, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	defer zk.Close()
	client, err := zkclient.Connect(zkclient.Config{Servers: []string{zk.Addr()}})
	require.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s, err := client.Session(ctx)
	require.NoError(t, err)
	create := func(path, data string, mode zkclient.CreateMode) {
		_, err := s.Create(ctx, path, []byte(data), mode)
		require.NoError(t, err, path)
	}
	for _, p := range []string{"/brokers", "/brokers/baton", "/brokers/old", "/brokers/empty"} {
		create(p, "", 0)
	}
	create("/brokers/baton/cluster",
		`{"version":4,"clusterId":"c","state":{"cluster_id":"c","replicas":3,"members":{},"epoch":0,"phase":"","leader":""}}`, 0)
	create("/brokers/old/0", `{"id":"default","container":null,"address":null,"position":-1,"weight":1,"elected":"0000000001"}`,
		zkclient.Ephemeral|zkclient.Sequential)
	create("/brokers/old/0", `{"id":"default","container":null,"address":"tcp://10.0.0.2:61619","position":-1,"weight":1,"elected":null}`,
		zkclient.Ephemeral|zkclient.Sequential)

	c := openConsole(t, "attach", "--zk", zk.Addr(), "--zk-path", "/brokers")
	c.until("There are several clusters below /brokers")
	c.until("/brokers/old  2 members  (ActiveMQ)")
	c.typed("7\n2\n")
	c.until("ActiveMQ cluster, read-only")
	c.until("master tcp://10.0.0.2:61619")
	c.until(") chose broker-1")
	c.typed("q")
	require.Zero(t, c.waitExit())
}

// The console finds the nodes through the addresses that an earlier session cached.
func TestAttachWithoutZooKeeper(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	cl := launch(t, nil)
	args := []string{"attach", "--zk", strings.Join(cl.ZooKeeper(), ","), "--zk-path", cl.ZKPath()}
	state := t.TempDir()
	first := openConsoleIn(t, state, args...)
	first.until("HEALTHY")
	first.typed("q")
	require.Zero(t, first.waitExit())

	_, err := cl.Inject(within(t), fault.Fault{Name: "stop-zookeeper"})
	require.NoError(t, err)
	second := openConsoleIn(t, state, args...)
	second.until("ZK DOWN")
	second.typed("2")
	second.until(fmt.Sprintf("connect to %s: connection refused", cl.ZooKeeper()[0]))
	second.typed("q")
	require.Zero(t, second.waitExit())
	_, err = cl.Inject(within(t), fault.Fault{Name: "start-zookeeper"})
	require.NoError(t, err)
	require.NoError(t, cl.WaitHealthy(within(t)))
}
