package election_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

// ZooKeeper was wiped, n1 has lost its log to corruption, and n2 and n3 are empty.
func TestEmptyNodesDoNotBootstrapWhileANodeIsCorrupt(t *testing.T) {
	v := threeMemberView(func(v *election.View) { v.Exists, v.Cluster = false, election.Cluster{} })
	for i := range v.Members {
		v.Members[i].LastEpoch, v.Members[i].Sealed, v.Members[i].Address = 0, 0, ""
	}
	lost := record.LogEnd{Epoch: 5, Position: 100}
	v.Members[0].Sealed, v.Members[0].Sequence, v.Members[0].Loss = 5, 20, record.Loss{Possible: lost}
	d := election.New(election.Config{}).Decide(t0, v, election.Self{Node: "n2", Incarnation: "i2", Replicas: 3})
	require.Equal(t, election.Wait, d.Kind)
	require.True(t, d.NeedsOperator)
	require.Contains(t, d.Reason, "baton cluster recover")
}

// The learner n3 sealed epoch 9 before ZooKeeper was wiped. It cannot follow epoch 5.
func TestLearnerWithHigherSealStartsElection(t *testing.T) {
	v := threeMemberView(func(v *election.View) { v.Cluster.Members["n3"], v.Members[2].Sealed = "", 9 })
	s := self("n3", func(s *election.Self) { s.Sealed, s.Following, s.LinkUp = 9, 0, false })
	e := election.New(election.Config{})
	require.Equal(t, election.Wait, e.Decide(t0, v, s).Kind, "the voters go first")
	d := e.Decide(t0.Add(2*time.Second), v, s)
	require.Equal(t, election.StartElection, d.Kind)
	require.EqualValues(t, 10, d.Cluster.Epoch)
}
