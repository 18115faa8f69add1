package election_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

// The node n2 has sealed epoch 5, and its log ends at position 100 of epoch 5.
func TestRollbackDetection(t *testing.T) {
	flushed := func(disk string, epoch record.Epoch, position record.Position) func(*election.View) {
		return func(v *election.View) {
			v.Progress = election.Progress{"n2": {
				Incarnation: disk,
				End:         record.LogEnd{Epoch: epoch, Position: position},
			}}
		}
	}
	for _, c := range []struct {
		name       string
		view       election.View
		loss       record.Position
		rolledBack bool
	}{
		{"the log ends at the recorded flush position", threeMemberView(flushed("i2", 5, 100)), 0, false},
		{"the log ends before the recorded flush position", threeMemberView(flushed("i2", 5, 101)), 0, true},
		{"the recorded flush has a newer epoch than the log", threeMemberView(flushed("i2", 6, 50)), 0, true},
		{"a divergent tail was truncated after the recorded flush", threeMemberView(flushed("i2", 4, 200)), 0, false},
		{"the recorded flush belongs to a previous disk", threeMemberView(flushed("old", 6, 200)), 0, false},
		{"a known data loss explains the shorter log", threeMemberView(flushed("i2", 5, 200)), 200, false},
		{"the recorded flush exceeds the known data loss", threeMemberView(flushed("i2", 5, 201)), 200, true},
		{"the member znode has a higher sealed epoch", threeMemberView(func(v *election.View) { v.Members[1].Sealed = 6 }), 0, true},
		{
			"ZooKeeper names the node as leader of a newer epoch",
			threeMemberView(func(v *election.View) { v.Cluster.Epoch, v.Cluster.Leader = 6, "n2" }),
			0,
			true,
		},
		{
			"a forced recovery supersedes the recorded flush",
			threeMemberView(flushed("i2", 5, 200), func(v *election.View) {
				v.Cluster.Forced.Epoch, v.Cluster.Forced.End = 6, end5(100)
			}),
			0,
			false,
		},
		{
			"the ZooKeeper path belongs to another cluster",
			threeMemberView(flushed("i2", 6, 50), func(v *election.View) { v.Cluster.ID = "other" }),
			0,
			false,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := startLoop(c.view, self("n2", func(s *election.Self) {
				s.Following, s.LinkUp = 0, false
				if c.loss > 0 {
					s.Loss.Possible = end5(c.loss)
				}
			}))
			p.loop.Advance()
			did := p.drain()
			require.Equal(t, c.rolledBack, slices.Contains(did, "quarantine, new disk: true"), did)
			if c.rolledBack {
				require.Equal(t, "quarantine, new disk: true", did[0], "before it seals or follows")
			}
		})
	}
}

func TestRollbackIsDetectedAfterLaterSeal(t *testing.T) {
	p := startLoop(threeMemberView(), self("n2", func(s *election.Self) { s.Following, s.LinkUp = 0, false }))
	p.loop.Advance()
	p.sealed, p.loop.Self.Sealed = 6, 6
	p.loop.SetView(threeMemberView(func(v *election.View) {
		v.Progress = election.Progress{"n2": {Incarnation: "i2", End: end5(900)}}
	}))
	p.loop.Advance()
	require.Contains(t, p.drain(), "quarantine, new disk: true")
}

func TestClusterThatHadDataIsNotBootstrappedAgain(t *testing.T) {
	v := election.View{
		Connected: true,
		Members:   []election.Member{{Node: "n1", Incarnation: "new", Replicas: 1, Sealed: 5, Position: -1}},
		Progress:  election.Progress{"n1": {Incarnation: "old", End: end5(900)}},
	}
	d := election.New(election.Config{}).Decide(t0, v, election.Self{
		Node:        "n1",
		Incarnation: "new",
		Replicas:    1,
		Sealed:      5,
	})
	require.Equal(t, election.Wait, d.Kind)
	require.Regexp(t, "is mounted.*baton cluster recover --dry-run.*baton cluster recover --yes", d.Reason)
}
