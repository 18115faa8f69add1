package election_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
)

var onlyN1 = map[string]string{"n1": "i1"}

// singleMemberView is a cluster whose only member is n1. The given nodes run with --replicas 3.
func singleMemberView(running ...string) election.View {
	v := election.View{
		Connected: true,
		Exists:    true,
		Version:   3,
		Cluster: election.Cluster{
			ID:       "c",
			Replicas: 1,
			Members:  onlyN1,
			Epoch:    5,
			Phase:    election.PhaseElected,
			Leader:   "n1",
		},
	}
	for i, n := range running {
		m := election.Member{Node: n, Incarnation: "i" + n[1:], Replicas: 3, Sequence: uint64(i), Position: -1}
		if n == "n1" {
			m.LastEpoch, m.Sealed = 5, 5
		}
		v.Members = append(v.Members, m)
	}
	return v
}

// restartedN1 is n1 after a restart with --replicas 3. Its log names the given members.
func restartedN1(members map[string]string) election.Self {
	return election.Self{
		Node:             "n1",
		Incarnation:      "i1",
		ClusterID:        "c",
		Replicas:         3,
		LastEpoch:        5,
		Sealed:           5,
		LoggedMembership: election.Membership{Replicas: len(members), Members: members},
	}
}

// decideAfterGrace returns the decision after all grace periods have passed.
func decideAfterGrace(v election.View, s election.Self) (d election.Decision) {
	e := election.New(election.Config{})
	for i := range 5 {
		d = e.Decide(t0.Add(time.Duration(i)*time.Minute), v, s)
	}
	return d
}

func TestHigherReplicasDoesNotChangeMembership(t *testing.T) {
	v := singleMemberView("n1", "n2", "n3")
	want := election.Membership{Replicas: 1, Members: onlyN1}
	n2 := election.Self{Node: "n2", Incarnation: "i2", Replicas: 3}

	d := decideAfterGrace(v, restartedN1(onlyN1))
	require.Equal(t, election.StartElection, d.Kind)
	require.Equal(t, want, d.Cluster.Membership())

	d = decideAfterGrace(v, n2)
	require.Equal(t, election.Refuse, d.Kind)
	require.Contains(t, d.Reason, "baton member add n2")

	v.Cluster.Replicas = 2
	d = decideAfterGrace(v, n2)
	require.Equal(t, election.Refuse, d.Kind, "it must not take the place of a member that has not started yet")
	require.Contains(t, d.Reason, "restart it with --replicas 2")

	v.Exists, v.Cluster = false, election.Cluster{}
	d = decideAfterGrace(v, restartedN1(onlyN1))
	require.Equal(t, election.CreateCluster, d.Kind)
	require.Equal(t, want, d.Cluster.Membership())
	require.Equal(t, election.Wait, decideAfterGrace(v, n2).Kind)
}
