package election_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

// beginForced starts n2, whose log ends at position 100 of epoch 5, in a forced recovery.
func beginForced(f election.Forced, loss record.Loss) *fakeHost {
	p := startLoop(threeMemberView(sealing(), func(v *election.View) {
		v.Cluster.Epoch, v.Cluster.Forced = f.Epoch, f
	}),
		self("n2", func(s *election.Self) {
			s.Following = 0
			s.LinkUp = false
			s.Loss = loss
		}))
	p.loop.Advance()
	return p
}

func TestChosenLogKeepsLossIfShorterThanOffered(t *testing.T) {
	offered := record.LogEnd{Epoch: 5, Position: 300}
	p := beginForced(election.Forced{Epoch: 6, Incarnation: "i2", End: offered}, record.Loss{Known: offered, Possible: offered})
	require.Equal(t, []string{"seal 6"}, p.drain())
	require.Equal(t, offered, p.loop.Self.Loss.Known)
}

// n2 has missed an earlier forced recovery, which discarded a part of epoch 5.
func TestForcedRecoveryQuarantinesLogOfEarlierEpoch(t *testing.T) {
	p := beginForced(election.Forced{
		Epoch:       7,
		Incarnation: "i3",
		End:         record.LogEnd{Epoch: 6, Position: 500},
	}, record.Loss{})
	require.Equal(t, []string{"quarantine, new disk: false", "clear loss", "seal 7"}, p.drain())
}
