package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/adminapi"
	"baton/node/protocol/stompserver/stomptest"
	"baton/store/sysdep"
)

// limitedCluster is a cluster whose nodes share one configuration file.
type limitedCluster struct {
	*cluster.Cluster
	t    *testing.T
	file string
}

// launchWithLimits starts a cluster in which sends wait without a time limit.
func launchWithLimits(t *testing.T, limits string) limitedCluster {
	c := limitedCluster{t: t, file: filepath.Join(t.TempDir(), "baton.yaml")}
	c.write(limits)
	c.Cluster = launch(t, func(cfg *cluster.Config) { cfg.NodeArgs = []string{"--config", c.file, "--like", "activemq"} })
	require.NoError(t, c.WaitHealthy(within(t)))
	return c
}

func (c limitedCluster) write(text string) {
	require.NoError(c.t, os.WriteFile(c.file, []byte(text), 0o600))
}

// reload replaces the configuration file, and sends SIGHUP to every node.
func (c limitedCluster) reload(text string) {
	c.write(text)
	for _, address := range c.AdminAddresses() {
		status, err := (&adminapi.Client{Address: address}).Status(c.t.Context())
		require.NoError(c.t, err)
		require.NoError(c.t, sysdep.Kill(status.PID, syscall.SIGHUP))
	}
}

func (c limitedCluster) run(line string) outcome {
	return baton(c.t, "", append(strings.Fields(line), "--zk", strings.Join(c.ZooKeeper(), ","), "--zk-path", c.ZKPath())...)
}

func (c limitedCluster) leaderStatus() adminapi.Status {
	status, err := leaderAPI(c.t, c.Cluster).Status(c.t.Context())
	require.NoError(c.t, err)
	return status
}

// awaitStatusText waits until baton status prints a text, and returns the output.
func (c limitedCluster) awaitStatusText(text string) (o outcome) {
	await(c.t, "the status contains "+text, func() bool {
		o = c.run("status")
		return strings.Contains(o.stdout, text)
	})
	return o
}

// startWaitingSends sends n messages to a queue on a new connection, and returns when all of them wait. Only the
// last one requests a receipt.
func (c limitedCluster) startWaitingSends(queue string, n int) *stomptest.Conn {
	conn := connect(c.t, c.Cluster)
	for range n - 1 {
		require.NoError(c.t, conn.Write("SEND", "waits", "destination:"+queue, "persistent:true"))
	}
	require.NoError(c.t, conn.Write("SEND", "waits", "destination:"+queue, "persistent:true", "receipt:last"))
	await(c.t, "the sends wait", func() bool { return c.leaderStatus().Sends.Waiting == n })
	return conn
}

func leaderAPI(t *testing.T, c *cluster.Cluster) *adminapi.Client {
	return &adminapi.Client{Address: c.AdminAddresses()[leaderOf(t, c)]}
}

func queueLimit(messages int) string {
	return fmt.Sprintf("destinations: [{match: /queue/q, limits: {messages: %d}}]\n", messages)
}

func TestReloadedLimitsReleaseWaitingSends(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := launchWithLimits(t, "store-limit: 64KiB\n")
	epoch := c.leaderStatus().Epoch
	requireReceipt := func(conn *stomptest.Conn) {
		_, err := conn.Await("RECEIPT")
		require.NoError(t, err)
	}

	// A full store. An empty file keeps the limit, and a higher limit ends the wait.
	require.NoError(t, connect(t, c.Cluster).Request("SEND", strings.Repeat("x", 128<<10), "destination:/queue/q", "persistent:true"))
	producer := c.startWaitingSends("/queue/q", 1)
	require.Contains(t, c.awaitStatusText("waiting sends: 1").stdout, "store full")
	c.reload("")
	c.awaitStatusText("cannot reload the configuration file")
	require.Equal(t, 1, c.leaderStatus().Sends.Waiting)
	c.reload("store-limit: 1GiB\n" + queueLimit(2))
	requireReceipt(producer)

	// The added rule has made the queue full. The periodic check finds its higher limit.
	producer = c.startWaitingSends("/queue/q", 1)
	c.write("store-limit: 1GiB\nmax-headers: 77\nlike: activemq\n" + queueLimit(3))
	requireReceipt(producer)
	require.Equal(t, epoch, c.leaderStatus().Epoch)

	// Changes that are not in effect do not degrade the cluster.
	o := c.awaitStatusText("of n1, n2, n3 need a restart: max-headers\n")
	require.Contains(t, o.stdout, "overridden by a flag or an environment variable: like\n")
	require.Zero(t, o.code, o.stdout)

	// The next leader has the reloaded limits. Removing the rule ends the wait.
	require.Zero(t, c.run("cluster transfer-leader").code)
	producer = c.startWaitingSends("/queue/q", 1)
	require.EqualValues(t, 1<<30, c.leaderStatus().Usage.Store.Limit)
	config, err := leaderAPI(t, c.Cluster).Config(t.Context())
	require.NoError(t, err)
	require.Equal(t, "1GiB", config.Settings["store-limit"])
	require.Contains(t, config.Destinations[0], "limits.messages=3 ")
	c.reload("store-limit: 0\n")
	requireReceipt(producer)
}

func TestPlannedLeaderChangesReportDiscardedSends(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := launchWithLimits(t, queueLimit(1))
	require.NoError(t, connect(t, c.Cluster).Request("SEND", "fills the queue", "destination:/queue/q"))
	require.NotContains(t, c.run("cluster restart --dry-run").stdout, "discard")
	awaitEvent := func(sends string) {
		await(t, "an event reports the discarded sends", func() bool {
			entries, _ := c.Events(0)
			return slices.ContainsFunc(entries, func(e adminapi.Event) bool { return strings.Contains(e.Text, "discarded "+sends) })
		})
	}

	c.startWaitingSends("/queue/q", 2)
	var status struct {
		WaitingSends int `json:"waiting_sends"`
	}
	require.NoError(t, json.Unmarshal([]byte(c.run("status -o json").stdout), &status))
	require.Equal(t, 2, status.WaitingSends)
	leader := leaderOf(t, c.Cluster)
	for _, command := range []string{"cluster restart", "node restart " + leader, "node stop " + leader, "member remove " + leader} {
		require.Contains(t, c.run(command+" --dry-run").stdout, "discards 2 waiting sends", command)
	}
	require.Contains(t, c.run("cluster transfer-leader").stdout, "discarded 2 waiting sends")
	awaitEvent("2 waiting sends")

	require.NoError(t, c.WaitHealthy(within(t)))
	c.startWaitingSends("/queue/q", 3)
	require.Regexp(t, `"discarded_sends": ?3\b`, c.run("cluster restart --yes -o json").stdout)

	require.NoError(t, c.WaitHealthy(within(t)))
	c.startWaitingSends("/queue/q", 4)
	leader = leaderOf(t, c.Cluster)
	require.NoError(t, sysdep.Kill(c.leaderStatus().PID, syscall.SIGTERM))
	await(t, "the leader logs the discarded sends", func() bool {
		lines, _, _ := c.Logs(leader, 0)
		return regexp.MustCompile(`waiting sends discarded.*discarded_sends\W+4`).MatchString(fmt.Sprint(lines))
	})
}
