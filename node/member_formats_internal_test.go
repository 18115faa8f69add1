package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/zkclient/group"
)

// Shared bodies need every member, running or not, to have last advertised the new format.
func TestSharingNeedsEveryMember(t *testing.T) {
	const current, old = int(record.TypeMoveReference), int(record.TypePause)
	running := func(node string, format int) []group.Member {
		return []group.Member{{Sequence: 5, Data: group.MemberData{Node: node, Format: format}}}
	}
	n3 := func(format int, sequence uint64) group.Formats {
		return group.Formats{"n3": {Format: format, Sequence: sequence}}
	}
	for name, c := range map[string]struct {
		running       []group.Member // besides n1 and n2
		known, stored group.Formats
		change        func(*group.ClusterData)
		want          string
	}{
		"all run the new version":          {running: running("n3", current)},
		"one runs an old version":          {running: running("n3", old), stored: n3(current, 9), want: "n3 has an older version"},
		"one advertises no format":         {running: running("n3", 0), want: "n3 has an older version"},
		"a new version is down":            {known: n3(current, 1)},
		"another node saw the new version": {stored: n3(current, 1)},
		"an old version is down":           {known: n3(old, 1), want: "n3 has an older version"},
		"a member was never seen":          {want: "the version of n3 is unknown"},
		"this node missed an upgrade":      {known: n3(old, 1), stored: n3(current, 2)},
		"this node missed a downgrade":     {known: n3(current, 1), stored: n3(old, 2), want: "n3 has an older version"},
		"the znode missed a downgrade":     {known: n3(old, 2), stored: n3(current, 1), want: "n3 has an older version"},
		"an old non-member runs":           {running: running("n9", old), known: n3(current, 1)},
		"an old node is joining": {running: running("n4", old), known: n3(current, 1), want: "n4 has an older version",
			change: func(c *group.ClusterData) { c.Target = []string{"n1", "n2", "n3", "n4"} }},
		"an old member was removed": {known: n3(old, 1), change: func(c *group.ClusterData) { delete(c.Members, "n3"); c.Replicas = 2 }},
		"a member has not joined":   {want: "only 2 of 3 members", change: func(c *group.ClusterData) { delete(c.Members, "n3") }},
	} {
		s := group.Snapshot{Cluster: &group.ClusterData{Replicas: 3, Members: map[string]group.Registration{"n1": {}, "n2": {}, "n3": {}}}}
		s.Members = append(append(running("n1", current), running("n2", current)...), c.running...)
		if c.change != nil {
			c.change(s.Cluster)
		}
		got := whyNotShare(s, mergeFormats(s, c.known, c.stored))
		require.Contains(t, got, c.want, name)
		require.Equal(t, c.want == "", got == "", "%s: %s", name, got)
	}
}
