package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/zkclient/group"
)

func TestRecoveredClusterSupersedesASecondCluster(t *testing.T) {
	recovered := adminapi.ElectionState{Version: 5, Cluster: &group.ClusterData{Epoch: 1002, Forced: group.Forced{Epoch: 1002}}}
	second := adminapi.ElectionState{Version: 9, Cluster: &group.ClusterData{Epoch: 1003}}
	require.True(t, supersedes(recovered, second))
	require.False(t, supersedes(second, recovered))
	later := recovered
	later.Version++
	require.True(t, supersedes(later, recovered))
}
