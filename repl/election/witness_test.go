package election_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

func end5(p record.Position) record.LogEnd { return record.LogEnd{Epoch: 5, Position: p} }

// voter is the state in which a member seals an election. The zero value is down.
type voter struct {
	position        int64 // end of the voter's intact log; -1 for a witness
	known, possible record.Position
}

func sealedBy(voters [3]voter) election.View {
	v := threeMemberView(sealing("n1", "n2", "n3"))
	members := v.Members
	v.Members = nil
	for i, m := range members {
		if x := voters[i]; x != (voter{}) {
			m.Address, m.Position = "", x.position
			if x.possible > 0 {
				m.Loss.Possible = end5(x.possible)
			}
			if x.known > 0 {
				m.Loss.Known = end5(x.known)
			}
			v.Members = append(v.Members, m)
		}
	}
	return v
}

func TestElectionWithLostData(t *testing.T) {
	for _, c := range []struct {
		name   string
		voters [3]voter
		leader string // expected winner; "" if the cluster must wait
	}{
		{"the intact log covers the data lost by both witnesses", [3]voter{{-1, 100, 100}, {-1, 100, 100}, {position: 100}}, "n3"},
		{"the intact log covers the data lost by one witness", [3]voter{{-1, 200, 200}, {-1, 100, 100}, {position: 100}}, "n3"},
		{"the intact log covers the data lost by neither witness", [3]voter{{-1, 200, 200}, {-1, 101, 101}, {position: 100}}, ""},
		{"a witness and a stale log", [3]voter{{-1, 200, 200}, {}, {position: 100}}, ""},
		{"two intact logs outvote a witness", [3]voter{{-1, 200, 200}, {position: 100}, {position: 90}}, "n2"},
		{"only witnesses", [3]voter{{-1, 100, 100}, {-1, 100, 100}, {-1, 100, 100}}, ""},
		{"possible data loss on all nodes", [3]voter{{100, 0, 150}, {110, 0, 150}, {100, 0, 150}}, "n2"},
		{"possible data loss while a node is down", [3]voter{{100, 0, 150}, {}, {position: 100}}, ""},
		{"the winner's log covers a possible data loss", [3]voter{{100, 0, 150}, {}, {position: 150}}, "n3"},
		{"possible data loss on one node and known loss on another", [3]voter{{100, 0, 150}, {-1, 150, 150}, {position: 100}}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := sealedBy(c.voters)
			e := connectedElector()
			s := self("n1", func(s *election.Self) {
				s.Leading = 0
				s.Sealed = 6
				s.SealedHere = 6
			})
			d := e.Decide(t0, v, s)
			require.Equal(t, c.leader, d.Cluster.Leader, d.Reason)
			require.Equal(t, c.leader == "", election.Diagnose(v).Forcible)
			if c.leader == "" {
				d = e.Decide(t0.Add(time.Hour), v, s)
				require.Equal(t, election.Wait, d.Kind, "a new epoch would not help")
				require.Contains(t, d.Reason, "the log of n1 is corrupt")
				require.Contains(t, d.Reason, "baton cluster recover --yes")
			}
		})
	}
}

func TestCorruptLeaderPublishesCommitAsLoss(t *testing.T) {
	p := startLoop(threeMemberView(), self("n1", func(s *election.Self) {
		s.Voters = threeMemberView().Cluster.Members
	}))
	p.followers.Ready, p.commit = true, 80
	p.loop.Advance()
	p.loop.MarkCorrupt("checksum", 0)
	require.Equal(t, record.Loss{Known: end5(80), Possible: end5(80)}, p.loop.Self.PublishedLoss())

	p = startLoop(threeMemberView(), self("n2"))
	p.commit = 80
	p.loop.MarkCorrupt("checksum", 0)
	require.Equal(t, end5(p.end), p.loop.Self.PublishedLoss().Known, "a follower does not know the final commit position")
}

func TestLossIsClearedOnlyAfterCatchingUp(t *testing.T) {
	p := startLoop(threeMemberView(), self("n2", func(s *election.Self) {
		s.Loss = record.Loss{Known: end5(500), Possible: end5(500)}
	}))
	p.loop.Advance()
	require.Empty(t, p.drain())
	p.loop.LinkIsInSync()
	p.loop.Advance()
	require.Equal(t, []string{"clear loss"}, p.drain())
	require.Zero(t, p.loop.Self.PublishedLoss())
}

func TestEarlierCatchUpDoesNotClearTheLossOfADeletedLog(t *testing.T) {
	p := startLoop(threeMemberView(), self("n2"))
	p.loop.LinkIsInSync()
	loss := record.Loss{Known: end5(120), Possible: end5(120)}
	p.loop.ReplaceLog(func() bool {
		p.end = 0
		p.loss = loss
		return true
	})
	p.loop.Advance()
	require.Equal(t, loss, p.loop.Self.PublishedLoss())
}

// ZooKeeper was rolled back to a copy in which n1 is a learner. Before the rollback, n1 may have
// been promoted and may have committed up to position 200 together with n3. The log of n3 is
// damaged, and the log of n2 ends at position 100.
func TestElectionWithPossibleLossIncludesLearners(t *testing.T) {
	const force = "baton cluster recover --yes"
	intact, damaged := voter{position: 100}, voter{-1, 100, 200}
	for _, c := range []struct {
		name   string
		voters [3]voter
		says   string // part of the wait reason; "" if n2 must be elected
	}{
		{
			"the learner has lost newer records",
			[3]voter{{-1, 200, 200}, intact, damaged},
			"the log of n1 is corrupt or was deleted (it previously ended at position 200",
		},
		{"the learner has newer records", [3]voter{{position: 200}, intact, damaged}, "the log of learner n1 ends at position 200"},
		{"the learner is stopped", [3]voter{{}, intact, damaged}, "start n1, which may have the data"},
		{"the learner has no newer records", [3]voter{intact, intact, damaged}, ""},
		{"the learner may have a torn write", [3]voter{{100, 0, 200}, intact, damaged}, ""},
		{"a quorum of intact voters ignores a stopped learner", [3]voter{{}, intact, intact}, ""},
		{"a quorum of intact voters ignores the learner's loss", [3]voter{{-1, 200, 200}, intact, intact}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := sealedBy(c.voters)
			v.Cluster.Members["n1"] = ""
			d := connectedElector().Decide(t0, v, self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 }))
			require.Equal(t, c.says != "", election.Diagnose(v).Forcible, d.Reason)
			if c.says == "" {
				require.Equal(t, "n2", d.Cluster.Leader, d.Reason)
				return
			}
			require.True(t, d.NeedsOperator, d.Reason)
			require.Contains(t, d.Reason, c.says)
			require.Contains(t, d.Reason, force)
		})
	}
}

// A learner that restarts after sealing publishes its log end only in the next election.
func TestElectionIsRepeatedForRestartedLearner(t *testing.T) {
	v := sealedBy([3]voter{{position: -1}, {position: 100}, {-1, 100, 200}})
	e := connectedElector()
	v.Cluster.Members["n1"], v.Members[0].Ballot = "", ""
	s := self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 })
	require.Equal(t, election.Wait, e.Decide(t0, v, s).Kind)
	require.Equal(t, election.StartElection, e.Decide(t0.Add(time.Hour), v, s).Kind)
}
