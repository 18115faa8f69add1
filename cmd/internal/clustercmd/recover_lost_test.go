package clustercmd

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/zkclient/group"
)

// None of the nodes has a ZooKeeper session.
func TestRunningNodeIsNotLost(t *testing.T) {
	n2 := func(err error) cli.Node {
		return cli.Node{Member: group.Member{Data: group.MemberData{Node: "n2", Admin: "127.0.0.1:1"}}, Err: err}
	}
	silent := n2(context.DeadlineExceeded)
	followers := []adminapi.Follower{{Node: "n2", Connected: true}}
	for name, c := range map[string]struct {
		survivor adminapi.Status
		lost     cli.Node
		refusal  string
	}{
		"it is silent":                 {lost: silent},
		"another node has its address": {lost: n2(cli.ErrWrongNode)},
		"it responds":                  {lost: n2(nil), refusal: "it responds at 127.0.0.1:1"},
		"it rejects the credentials":   {lost: n2(adminapi.ErrDenied), refusal: "it responds at 127.0.0.1:1"},
		"it leads the survivor":        {adminapi.Status{Link: &adminapi.Link{Leader: "n2", Connected: true}}, silent, "replication"},
		"it follows the survivor":      {adminapi.Status{Followers: followers}, silent, "replication"},
	} {
		cluster := cli.Cluster{Nodes: []cli.Node{{Status: c.survivor}}, Absent: []cli.Node{c.lost}}
		unchecked, err := checkLostNodes(t.Context(), cli.Target{}, cluster, []string{"n2", "n3"})
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, name)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, []string{"n3"}, unchecked, name)
	}
}
