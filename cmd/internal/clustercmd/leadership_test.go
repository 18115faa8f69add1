package clustercmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/zkclient/group"
)

func TestTransferFailsIfAnotherNodeIsElected(t *testing.T) {
	c := &group.ClusterData{Leader: "n2", Epoch: 7}
	require.NoError(t, checkSuccessor(c, ""))
	require.NoError(t, checkSuccessor(c, "n2"))
	require.ErrorContains(t, checkSuccessor(c, "n1"), "n1 was not elected; n2 is the leader in epoch 7")
	require.ErrorContains(t, checkSuccessor(&group.ClusterData{}, "n1"), "no new leader has been elected")
}
