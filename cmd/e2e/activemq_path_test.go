package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/zkclient"
)

func TestNodeOnThePathOfActiveMQHasAUsageError(t *testing.T) {
	t.Parallel()
	zk := zooKeeper(t)
	client, err := zkclient.Connect(zkclient.Config{Servers: []string{zk}})
	require.NoError(t, err)
	defer client.Close()
	session, err := client.Session(within(t))
	require.NoError(t, err)
	_, err = session.Create(within(t), "/baton", nil, zkclient.Persistent)
	require.NoError(t, err)
	_, err = session.Create(within(t), "/baton/0", []byte(`{"id":"localhost","position":-1}`), zkclient.Ephemeral|zkclient.Sequential)
	require.NoError(t, err)

	args, _, _ := singleNodeArgs(t, zk)
	o := baton(t, "", args...)
	require.Equal(t, cli.ExitUsage, o.code, o.stderr)
	require.Contains(t, o.stderr, "ActiveMQ brokers use the ZooKeeper path")
}
