package problem_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
)

func TestZooKeeperOutageShowsTheCurrentError(t *testing.T) {
	c := newCluster()
	fail := func(message string, tls bool, nodes ...*adminapi.Status) {
		for _, s := range nodes {
			s.ZooKeeper = adminapi.ZooKeeper{Error: message, TLSFailed: tls}
		}
	}
	c.input.ZooKeeperUnreachable = true
	c.input.ZooKeeperError = "zk:2181: timed out"
	require.Contains(t, describe(c.run(0, nil)), "still connected to it; zk:2181: timed out")

	c.input.ZooKeeperUnreachable = false
	fail("connection refused", false, c.n2)
	require.Contains(t, describe(c.run(0, nil)), "it cannot vote; connection refused")

	fail("connection refused", false, c.n1, c.n2, c.n3)
	fail("unknown authority", true, c.n2)
	list := c.run(0, nil)
	require.Len(t, list, 1)
	require.Contains(t, list[0].Cause, "unknown authority")
	require.Contains(t, list[0].Action, "--zk-tls directory of n2")
}
