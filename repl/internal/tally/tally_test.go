package tally_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/internal/tally"
	"baton/repl/quorum"
	"baton/repl/tracker"
)

var t0 = time.Unix(1000, 0)

// attached makes the peer acknowledge the log up to position 100.
func attached(t *testing.T, p *tally.Peer) {
	t.Helper()
	p.Prog.Sent(100)
	_, err := p.Prog.Acked(100, 100, 100, t0)
	require.NoError(t, err)
}

func member(t *testing.T, voter, incarnation string) *tally.Peer {
	t.Helper()
	p := tally.New(tracker.Config{Disk: true}, t0)
	p.SetVoter(voter)
	p.Attached(incarnation, 0, 100, t0)
	attached(t, &p)
	return &p
}

func TestIsVoter(t *testing.T) {
	require.True(t, member(t, "d1", "d1").IsVoter())
	require.False(t, member(t, "d1", "d2").IsVoter(), "another disk")
	require.False(t, member(t, "", "").IsVoter(), "no disk is registered")
	p := member(t, "d1", "d1")
	p.Prog.Lost()
	require.Len(t, p.Acks("n2", nil), 1, "what a lost session acknowledged stays in that log")
	p.Attached("d1", 0, 100, t0)
	require.Equal(t, []quorum.Ack{{Node: "n2"}}, p.Acks("n2", nil), "a new session starts from nothing, and counts once")
	p = member(t, "d1", "d1")
	p.ResetForSnapshot("d1", t0)
	require.Equal(t, []quorum.Ack{{Node: "n2"}}, p.Acks("n2", nil))
	require.False(t, p.InSync())
}

func TestAcks(t *testing.T) {
	require.Empty(t, member(t, "d1", "d2").Acks("n2", nil), "another disk")
	require.Empty(t, member(t, "", "d1").Acks("n2", nil), "no disk is registered")

	p := member(t, "d1", "d1")
	p.Prog.Sent(300)
	_, err := p.Prog.Acked(200, 150, 300, t0)
	require.NoError(t, err)
	require.Equal(t, []quorum.Ack{{Node: "n2", Received: 200, Flushed: 150}}, p.Acks("n2", nil))
}

func TestLearnerReplacesPreviousIncarnation(t *testing.T) {
	line := tally.LeaderState{Commit: 100, EpochEnd: 50, RequiresQuorum: true}
	p := member(t, "d1", "d2")
	require.False(t, p.LearnerCaughtUp(tally.LeaderState{
		Commit:         40,
		EpochEnd:       50,
		RequiresQuorum: true,
	}, t0), "what is committed is not known yet")
	require.False(t, p.LearnerCaughtUp(tally.LeaderState{
		Commit:         101,
		EpochEnd:       50,
		RequiresQuorum: true,
	}, t0), "behind")
	require.True(t, p.LearnerCaughtUp(line, t0))
	require.False(t, p.LearnerCaughtUp(line, t0.Add(tally.LearnerInterval-1)), "told a moment ago")
	require.True(t, p.LearnerCaughtUp(line, t0.Add(tally.LearnerInterval)))
	p.Attached("d1", 0, 100, t0)
	attached(t, p)
	require.False(t, p.IsVoter(), "the new disk may have been registered meanwhile")
	require.True(t, p.LearnerCaughtUp(line, t0.Add(3*tally.LearnerInterval)), "the old one is offered as well")
	p.SetVoter("d1")
	require.True(t, p.IsVoter())
	require.False(t, p.LearnerCaughtUp(line, t0.Add(9*tally.LearnerInterval)))
}

func TestAdvance(t *testing.T) {
	r := tally.Rule{Policy: quorum.QuorumDisk, Membership: quorum.Membership{Replicas: 3}, EpochEnd: 50}
	acks := member(t, "d1", "d1").Acks("n2", nil)
	require.EqualValues(t, 80, r.Advance(quorum.Self{Written: 90, Flush: 80}, acks, 10))
	require.EqualValues(t, 10, r.Advance(quorum.Self{Written: 90, Flush: 80}, nil, 10))
	require.EqualValues(t, 10, r.Advance(quorum.Self{Written: 90, Flush: 40}, acks, 10), "not before a record of its own epoch")
	require.EqualValues(t, 95, r.Advance(quorum.Self{Written: 90, Flush: 80}, acks, 95), "known from before")
}
