package nodetest_test

import (
	"cmp"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/nodetest"
	"baton/zkclient"
	"baton/zkclient/group"
)

// createZnode creates a child of the cluster's path, and returns the client and that path.
func createZnode(t *testing.T, c *nodetest.Cluster, name, data string, mode zkclient.CreateMode) (*zkclient.Client, string) {
	cfg := c.NodeConfig("n1")
	zk, err := zkclient.Connect(zkclient.Config{Servers: cfg.ZK, Dial: cfg.Network.Dial})
	require.NoError(t, err)
	t.Cleanup(func() { zk.Close() })
	path := cmp.Or(cfg.ZKPath, node.DefaultZKPath)
	require.NoError(t, zk.CreateAll(t.Context(), path))
	_, err = zk.Create(t.Context(), path+"/"+name, []byte(data), mode)
	require.NoError(t, err)
	return zk, path
}

func TestNodeRefusesClusterOfAnotherVersion(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		const data = `{"version":5,"clusterId":"c","replicas":3,"members":{"n2":{"incarnation":"i"}}}`
		c := nodetest.New(t, nodetest.Config{})
		zk, path := createZnode(t, c, "cluster", data, zkclient.Persistent)
		c.StartNodes("n1")
		err := c.Ended("n1")
		require.ErrorIs(t, err, group.ErrVersion)
		require.ErrorContains(t, err, "another --zk-path")

		children, stat, err := zk.Children(t.Context(), path)
		require.NoError(t, err)
		require.Equal(t, []string{"cluster"}, children)
		require.EqualValues(t, 1, stat.Cversion, "the node must not create any znode")
		after, _, err := zk.Get(t.Context(), path+"/cluster")
		require.NoError(t, err)
		require.Equal(t, data, string(after))
	})
}

// The other node claims the ID of a member, and claims to be the leader.
func TestMemberOfAnotherVersionIsIgnored(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.New(t, nodetest.Config{})
		createZnode(t, c, "0",
			`{"id":"baton","version":5,"node_id":"n1","incarnation":"i","address":"tcp://127.0.0.1:1","epoch":50,"sealed":50}`,
			zkclient.Ephemeral|zkclient.Sequential)
		c.StartNodes(c.IDs()...)
		require.Less(t, c.Status(c.Healthy()).Epoch, uint64(50))
	})
}

// rejoinProcess runs the check before a restart in this process, with a configuration that the test can change.
type rejoinProcess struct {
	change atomic.Pointer[func(*node.Config, *node.Predecessor)]
	cfg    node.Config
}

func (p *rejoinProcess) Check(ctx context.Context, running node.Predecessor) error {
	cfg := p.cfg
	change := *p.change.Load()
	change(&cfg, &running)
	return node.CheckRejoin(ctx, cfg, running)
}

func (p *rejoinProcess) Kill(time.Duration) {}

func TestRestartIsRefusedUnlessTheNodeWouldRejoin(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.New(t, nodetest.Config{})
		cfg := c.NodeConfig("n1")
		process := &rejoinProcess{cfg: cfg}
		cfg.Process = process
		c.StartAs("n1", cfg)
		c.StartNodes("n2", "n3")
		c.Healthy()
		check := func(change func(*node.Config, *node.Predecessor)) error {
			process.change.Store(&change)
			return adminOf(c, "n1").CheckRestart(c.RequestContext())
		}

		require.NoError(t, check(func(*node.Config, *node.Predecessor) {}))
		for want, change := range map[string]func(*node.Config, *node.Predecessor){
			"there is no cluster at /other":  func(c *node.Config, _ *node.Predecessor) { c.ZKPath = "/other" },
			"belongs to cluster other":       func(_ *node.Config, p *node.Predecessor) { p.ClusterID = "other" },
			"does not list the running node": func(c *node.Config, _ *node.Predecessor) { c.Group = "other" },
			"--replicas is 1":                func(c *node.Config, _ *node.Predecessor) { c.Replicas = 1 },
			"different replication tokens":   func(c *node.Config, _ *node.Predecessor) { c.Token = "another-token-0123456789" },
			"no future format":               func(_ *node.Config, p *node.Predecessor) { p.Formats["future"] = 1 },
		} {
			require.ErrorContains(t, check(change), want)
		}
		for _, format := range []string{"admin API", "znode", "replication protocol", "snapshot", "data directory", "log segment"} {
			err := check(func(_ *node.Config, p *node.Predecessor) { p.Formats[format] = 99 })
			require.ErrorContains(t, err, "is incompatible")
			require.ErrorContains(t, err, format+" format")
		}
	})
}
