package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/protocol/stompserver/stomptest"
)

// TestSTOMPCompatibilityOnBaton checks the STOMP behavior that ActiveMQ clients rely on.
func TestSTOMPCompatibilityOnBaton(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := launch(t, nil)
	address := stompOf(t, c, leaderOf(t, c))
	for _, file := range []string{stomptest.Plain, stomptest.Consumers} {
		stomptest.Run(t, stomptest.Baton, address, file)
	}
}

// TestSTOMPCompatibilityOnActiveMQ runs the compatibility cases against ActiveMQ as the reference.
func TestSTOMPCompatibilityOnActiveMQ(t *testing.T) {
	batontest.Long(t, "starts ActiveMQ")
	t.Parallel()
	address, _ := activeMQ(t)
	for _, file := range []string{stomptest.Plain, stomptest.Consumers, stomptest.Compatibility} {
		stomptest.Run(t, stomptest.ActiveMQ, address, file)
	}
}

// The setting "like: activemq" also applies to the destination rules, regardless of its position in
// the configuration file.
func TestActiveMQCompatibilitySetting(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	file := filepath.Join(t.TempDir(), "node.yaml")
	require.NoError(t, os.WriteFile(file, []byte("destinations:\n  - match: /queue/like.>\n    prefetch: 7\nlike: activemq\n"), 0o600))
	c := launch(t, func(cfg *cluster.Config) { cfg.NodeArgs = []string{"--config", file} })
	stomptest.Run(t, stomptest.BatonLikeActiveMQ, stompOf(t, c, leaderOf(t, c)), stomptest.Compatibility)

	node := []string{"node", "run", "--id", "n1", "--data-dir", t.TempDir(), "--zk", "127.0.0.1:1"}
	baton(t, "", append(node, "--like", "rabbitmq")...).refused(t, exitUsage,
		`--like: unknown compatibility mode "rabbitmq": the only supported value is activemq`)
	require.NoError(t, os.WriteFile(file, []byte("destinations: []\nlike: kafka\n"), 0o600))
	baton(t, "", append(node, "--config", file)...).refused(t, exitUsage, `like: unknown compatibility mode "kafka"`)
}
