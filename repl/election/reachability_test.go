package election_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
)

// brokenPaths makes the members publish failed probes. "n1>n2" means that n1 cannot reach n2.
func brokenPaths(paths string) func(*election.View) {
	return func(v *election.View) {
		for path := range strings.FieldsSeq(paths) {
			from, to, _ := strings.Cut(path, ">")
			for i, m := range v.Members {
				if m.Node == from {
					v.Members[i].Unreachable = append(m.Unreachable, to)
				}
			}
		}
	}
}

func TestReachabilityBreaksTies(t *testing.T) {
	all := []string{"n1", "n2", "n3"}
	cases := []struct {
		name   string
		sealed []string
		broken string
		edit   func(*election.View)
		winner string
		rule   election.Rule
	}{
		{"a node that accepts no connection loses", all[:2], "n2>n1", nil, "n2", election.RuleReachable},
		{"the report of a node that has not sealed does not count", all[:2], "n3>n1", nil, "n1", election.RuleJoinOrder},
		{"a report about a stopped node changes nothing", all[:2], "n1>n3", nil, "n1", election.RuleJoinOrder},
		{"an isolated node loses despite its own reports", all, "n1>n2 n1>n3 n2>n1 n3>n1", nil, "n2", election.RuleJoinOrder},
		{"a node that can follow nobody leads if the others reach it", all, "n3>n1 n3>n2", nil, "n3", election.RuleReachable},
		{"the node that reaches both ends of a broken link wins", all, "n1>n2 n2>n1", nil, "n3", election.RuleReachable},
		{"a leader is elected although no probe succeeds", all[:2], "n1>n2 n2>n1", nil, "n1", election.RuleJoinOrder},
		{"weight comes later", all[:2], "n2>n1", func(v *election.View) { v.Members[0].Weight = 9 }, "n2", election.RuleReachable},
		{"a longer log comes first", all[:2], "n2>n1", func(v *election.View) { v.Members[0].Position++ }, "n1", election.RuleLongestLog},
		{"a shorter log is not called the longest", all, "", func(v *election.View) {
			v.Members[0].Position++
			v.Members[2].Position += 2
			v.Members[2].LastEpoch--
		}, "n1", election.RuleNewestEpoch},
		{"a transfer comes first", all, "n2>n3", func(v *election.View) { v.Cluster.Prefer = "n3" }, "n3", election.RuleTransfer},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			v := threeMemberView(sealing(c.sealed...), brokenPaths(c.broken))
			if c.edit != nil {
				c.edit(&v)
			}
			s := self("n1", func(s *election.Self) {
				s.Leading = 0
				s.Sealed = 6
				s.SealedHere = 6
			})
			d := connectedElector().Decide(t0, v, s)
			require.Equal(t, election.Elect, d.Kind, d.Reason)
			require.Equal(t, c.winner, d.Cluster.Leader)
			require.Equal(t, c.rule, d.Rule)
		})
	}
}

func TestTransferTargetNeedsAQuorumThatReachesIt(t *testing.T) {
	v := threeMemberView(brokenPaths("n1>n2 n1>n3 n2>n3"))
	require.NoError(t, v.CheckTransferTarget("n2"), "a leader that reaches nobody can still be replaced")
	require.ErrorContains(t, v.CheckTransferTarget("n3"), "n1 and n2 cannot reach its replication port")

	v.Members = v.Members[:2]
	require.ErrorContains(t, v.CheckTransferTarget("n2"), "n1 cannot reach", "n3 has stopped")
}
