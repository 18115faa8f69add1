package election_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
)

// decideEventually returns the first step that is not a wait. The view does not change meanwhile.
func decideEventually(t *testing.T, v election.View, s election.Self) (step election.Step, waited time.Duration) {
	t.Helper()
	e := connectedElector()
	for {
		d := e.Decide(t0.Add(waited), v, s)
		if d.Kind != election.Wait {
			return d.Step, waited
		}
		require.Positive(t, d.Wake, d.Reason)
		waited += d.Wake
	}
}

func TestRepeatedElectionKeepsTheTransferTarget(t *testing.T) {
	transfer := threeMemberView(sealing("n1"), func(v *election.View) { v.Cluster.Prefer = "n3" })
	oldLeader := self("n1", func(s *election.Self) { s.Leading, s.Sealed, s.SealedHere = 0, 6, 6 })
	repeated, _ := decideEventually(t, transfer, oldLeader)
	require.Equal(t, election.StartElection, repeated.Kind)
	oldLeader.Sealed, oldLeader.SealedHere, oldLeader.SealedFor = 7, 7, repeated.Cluster.Ballot

	for name, c := range map[string]struct {
		change func(*election.View)
		winner string
		waited time.Duration
	}{
		"the target seals":             {func(*election.View) {}, "n3", 0},
		"the target has a shorter log": {func(v *election.View) { v.Members[2].Position = 99 }, "n1", 0},
		"the target is frozen":         {func(v *election.View) { v.Members[2] = transfer.Members[2] }, "n1", time.Second},
		"the target is dead":           {func(v *election.View) { v.Members = v.Members[:2] }, "n1", 0},
	} {
		t.Run(name, func(t *testing.T) {
			v := threeMemberView(sealing("n1", "n2", "n3"))
			v.Cluster = repeated.Cluster
			for i := range v.Members {
				v.Members[i].Sealed, v.Members[i].Ballot = 7, v.Cluster.Ballot
			}
			c.change(&v)
			elect, waited := decideEventually(t, v, oldLeader)
			require.Equal(t, election.Elect, elect.Kind)
			require.Equal(t, c.winner, elect.Cluster.Leader)
			require.Equal(t, c.waited, waited)
			require.Empty(t, elect.Cluster.Prefer, "a later election has no target")
		})
	}
}
