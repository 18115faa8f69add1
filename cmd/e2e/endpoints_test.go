package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

func TestEndpointsReplaceZooKeeper(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	c := launch(t, nil)
	leader := leaderOf(t, c)
	admin := c.AdminAddresses()
	follower := map[bool]string{true: "n2", false: "n1"}[leader == "n1"]
	noZooKeeper := []string{"BATON_ZK=127.0.0.1:1"}
	run := func(endpoints string, args ...string) outcome {
		return batonWith(t, noZooKeeper, "", append(args, "--endpoints", endpoints)...)
	}
	all := strings.Join([]string{admin["n1"], admin["n2"], admin["n3"]}, ",")
	require.Eventually(t, func() bool { return run(all, "status").code == 0 }, patience, 50*time.Millisecond)

	for _, endpoints := range []string{all, admin[leader], admin[follower]} {
		o := run(endpoints, "status")
		require.Equal(t, 0, o.code, o.stdout+o.stderr)
		o = run(endpoints, "send", "orders", "--body", "hello")
		require.Equal(t, 0, o.code, o.stderr)
		require.Contains(t, run(endpoints, "queue", "list").stdout, "orders")
	}
	withDeadEndpoint := run(admin[leader]+",127.0.0.1:1", "status")
	require.Equal(t, 0, withDeadEndpoint.code, "the leader reports all members in sync")
	require.Contains(t, withDeadEndpoint.stdout, "127.0.0.1:1  not reachable from this host")
	run("127.0.0.1:1", "status").refused(t, 3, "no node at --endpoints responds")
	require.Contains(t, run(all, "status", "--zk", "127.0.0.1:1").stderr, "cannot be used together")
}
