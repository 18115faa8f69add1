package znode

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/zkclient/group"
)

// A leader writes only record types that all running members can decode.
func TestMemberTooOldForRecordType(t *testing.T) {
	const next = record.NewestType + 1
	s := group.Snapshot{Cluster: &group.ClusterData{Members: map[string]group.Registration{
		"n1":   {Incarnation: "a"},
		"n2":   {Incarnation: "b"},
		"away": {Incarnation: "c"},
	}}}
	is := func(node, incarnation string, format record.Type) group.Member {
		return group.Member{Data: group.MemberData{Node: node, Incarnation: incarnation, Format: int(format)}}
	}
	for _, c := range []struct {
		name    string
		members []group.Member
		t       record.Type
		want    string
	}{
		{"all know it", []group.Member{is("n1", "a", next), is("n2", "b", next)}, next, ""},
		{"one does not", []group.Member{is("n1", "a", next), is("n2", "b", record.NewestType)}, next, "n2"},
		{"one does not say", []group.Member{is("n1", "a", next), is("n2", "b", 0)}, record.BaselineType + 1, "n2"},
		{"what everybody knows", []group.Member{is("n1", "a", next), is("n2", "b", 0)}, record.BaselineType, ""},
		{"who is no member does not count", []group.Member{is("n1", "a", next), is("n2", "other disk", 0), is("n7", "d", 0)}, next, ""},
	} {
		s.Members = c.members
		require.Equal(t, c.want, memberTooOldFor(s, c.t), c.name)
	}
}
