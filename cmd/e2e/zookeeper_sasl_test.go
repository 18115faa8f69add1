package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/ensemble/ensembletest"
)

// A server that requires SASL grants a session and then rejects every request. That must not look like a
// wrong password or a network failure.
func TestZooKeeperRequiresSASL(t *testing.T) {
	batontest.Long(t, "starts a Java process")
	t.Setenv("JAVA_TOOL_OPTIONS", "-Dzookeeper.sessionRequireClientSASLAuth=true "+
		"-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
	zk := ensembletest.Standalone(t)
	args, _, admin := singleNodeArgs(t, zk)
	start(t, args...)

	const cause = "requires SASL, which Baton does not support"
	var status string
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		status = strings.Join(strings.Fields(baton(t, "", "status", "--endpoints", admin).stdout), " ")
		require.Contains(c, status, cause)
	}, patience, 200*time.Millisecond)
	require.Contains(t, status, "remove sessionRequireClientSASLAuth")
	require.NotContains(t, status, "Copy the ZooKeeper password")

	baton(t, "", "status", "--zk", zk).refused(t, exitUsage, cause)
	logs := baton(t, "", "node", "logs", "n1", "--endpoints", admin).stdout
	require.Contains(t, logs, cause)
	require.NotContains(t, logs, "connection restored")
}
