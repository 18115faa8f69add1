package quorum_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/quorum"
	"baton/store/record"
)

// Each letter is a node, and "a" is the leader. A joint configuration commits when a
// majority of both the old and the new members has flushed.
func TestMembershipCommitInJointConsensus(t *testing.T) {
	const end record.Position = 100
	members := func(nodes string) map[string]string {
		m := map[string]string{}
		for _, node := range nodes {
			m[string(node)] = "disk"
		}
		return m
	}
	for _, x := range []struct{ name, old, next string }{
		{"leader in both, growing", "abc", "abcde"},
		{"leader in both, shrinking", "abcde", "abc"},
		{"leader in both, replacing", "abc", "abd"},
		{"leader in both, from one node", "a", "abc"},
		{"leader is replaced", "abc", "bcd"},
		{"leader is removed", "abcde", "bcd"},
		{"leader is removed, to one node", "abc", "b"},
		{"leader is removed, to two nodes", "abc", "bc"},
		{"leader is new", "bcd", "abc"},
	} {
		membership := quorum.Membership{
			Replicas: len(x.next),
			Members:  members(x.next),
			Outgoing: quorum.Configuration{Replicas: len(x.old), Members: members(x.old)},
		}
		for subset := range 1 << 4 {
			flushed := "a"
			var acks []quorum.Ack
			for i, node := range "bcde" {
				if subset>>i&1 == 1 {
					flushed += string(node)
					acks = append(acks, quorum.Ack{Node: string(node), Received: end, Flushed: end})
				}
			}
			majority := func(nodes string) bool {
				n := 0
				for _, node := range nodes {
					n += strings.Count(flushed, string(node))
				}
				return 2*n > len(nodes)
			}
			for _, policy := range []quorum.Policy{quorum.QuorumDisk, quorum.QuorumMem, quorum.RemoteDisk, quorum.RemoteMem} {
				committed := membership.Commit(policy, "a", quorum.Self{Written: end, Flush: end}, acks, 1, 0) == end
				require.Equal(t, majority(x.old) && majority(x.next), committed, "%s, %s, flushed by %s", x.name, policy, flushed)
			}
		}
	}
}
