package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

// TestTrace follows a message through a real cluster.
func TestTrace(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	cl := launch(t, nil)
	o := baton(t, "", "trace", "--zk", strings.Join(cl.ZooKeeper(), ","), "--zk-path", cl.ZKPath())
	require.Zero(t, o.code, o.stderr)
	t.Log("\n" + o.stdout)
	before := -1
	for _, step := range []string{"sent", "committed by a quorum", "delivered to the consumer", "acknowledgement committed"} {
		i := strings.Index(o.stdout, step)
		require.Greater(t, i, before, "%s comes later:\n%s", step, o.stdout)
		before = i
	}
	require.Equal(t, 3, strings.Count(o.stdout, "synced to disk"))
	first, _, _ := strings.Cut(o.stdout, "committed by a quorum")
	require.GreaterOrEqual(t, strings.Count(first, "synced to disk"), 2, "a quorum of disks comes before the commit:\n%s", o.stdout)
	require.NotContains(t, o.stdout, "not observed")
	queues := baton(t, "", "queue", "list", "--zk", strings.Join(cl.ZooKeeper(), ","), "--zk-path", cl.ZKPath())
	require.Zero(t, queues.code, queues.stderr)
	require.NotContains(t, queues.stdout, "baton.trace")
}
