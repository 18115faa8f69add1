package nodetest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/nodetest"
)

// A member that is down does not disable shared bodies, even for a leader that has restarted since.
// A member that has never joined does.
func TestStoppedMemberKeepsSharedBodiesEnabled(t *testing.T) {
	skipUnlessLong(t)
	c := nodetest.New(t, nodetest.Config{})
	c.StartNodes("n1", "n2")
	require.Contains(t, c.Status(c.Leader()).SharedBodies.Reason, "only 2 of 3 members")
	c.StartNodes("n3")
	leader := c.Healthy()
	others := c.Followers(leader)
	for _, id := range c.IDs() {
		c.Until(id+" enables shared bodies", func() string { return c.Status(id).SharedBodies.Reason })
	}
	c.Shutdown(leader)
	require.True(t, c.Status(c.Leader()).SharedBodies.Enabled)
	c.Stop(others...)
	c.StartNodes(others...)
	require.True(t, c.Status(c.Leader()).SharedBodies.Enabled)
}
