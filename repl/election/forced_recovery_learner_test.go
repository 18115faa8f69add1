package election_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

func TestForceKeepsNewestLogOfLearner(t *testing.T) {
	v := threeMemberView(withTarget, func(v *election.View) {
		v.Members = append(v.Members[1:], election.Member{Node: "n4", Incarnation: "i4", Sequence: 20, Sealed: 5})
	})
	offers := map[string]election.Offer{
		"n3": {End: record.LogEnd{Epoch: 5, Position: 50}},
		"n4": {End: record.LogEnd{Epoch: 5, Position: 90}},
	}
	c, chosen, err := election.Force(v, offers, "", "b")
	require.NoError(t, err)
	require.Equal(t, "n4", chosen)
	require.Equal(t, map[string]string{"n1": "", "n2": "i2", "n3": "i3", "n4": "i4"}, c.Members)
	require.Equal(t, 4, c.Replicas)
	require.NotZero(t, c.MembershipVersion, "nodes that were started for three replicas must accept four")
	require.Equal(t, v.Cluster.Target, c.Target)
}
