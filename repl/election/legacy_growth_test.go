package election_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

var (
	onlyN1   = map[string]string{"n1": "i1"}
	allThree = map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"}
)

// singleMemberView is a cluster whose only member is n1. The given nodes run with --replicas 3.
func singleMemberView(running ...string) election.View {
	v := election.View{Connected: true, Exists: true, Version: 3, Cluster: election.Cluster{
		ID: "c", Replicas: 1, Members: onlyN1, Epoch: 5, Phase: election.PhaseElected, Leader: "n1"}}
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
	return election.Self{Node: "n1", Incarnation: "i1", ClusterID: "c", Replicas: 3, LastEpoch: 5, Sealed: 5,
		LoggedMembership: election.Membership{Replicas: len(members), Members: members}}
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

func TestUnfinishedLegacyGrowthIsCompleted(t *testing.T) {
	outgoing := election.Configuration{Replicas: 1, Members: onlyN1}
	v := threeMemberView(func(v *election.View) { v.Cluster.Outgoing = outgoing })
	p := startLoop(v, self("n1", func(s *election.Self) { s.Voters, s.Outgoing = allThree, outgoing }))
	p.followers.Ready = true
	p.loop.Advance()
	require.Empty(t, p.drain(), "both quorums must store the joint membership first")
	p.followers.MembershipCommitted = true
	p.loop.Advance()
	require.Equal(t, []string{"write change"}, p.drain())
	require.Zero(t, p.step.Cluster.Outgoing)
	require.Equal(t, allThree, p.step.Cluster.Members)
	require.NotZero(t, p.step.Cluster.MembershipVersion)
}

func TestLegacyGrowthSurvivesZooKeeperLoss(t *testing.T) {
	t.Run("a member restores the membership after a rollback", func(t *testing.T) {
		d := decideAfterGrace(singleMemberView("n1"), restartedN1(allThree))
		require.Equal(t, election.StartElection, d.Kind)
		require.Equal(t, allThree, d.Cluster.Members)
	})
	t.Run("a leader restores the membership after a rollback", func(t *testing.T) {
		s := restartedN1(allThree)
		s.Leading, s.Size, s.Voters = 7, 3, allThree
		d := decideAfterGrace(singleMemberView("n1", "n2", "n3"), s)
		require.Equal(t, election.Elect, d.Kind)
		require.Equal(t, 3, d.Cluster.Replicas)
	})
	t.Run("a member that missed the growth does not recreate the cluster", func(t *testing.T) {
		v := singleMemberView("n1")
		v.Exists, v.Cluster = false, election.Cluster{}
		require.Equal(t, election.Wait, decideAfterGrace(v, restartedN1(onlyN1)).Kind)
		v.Members = append(v.Members, election.Member{Node: "n2", Incarnation: "i2", Replicas: 3, Sequence: 1, LastEpoch: 5, Sealed: 5})
		require.Equal(t, "waiting for n2 to bootstrap the cluster", decideAfterGrace(v, restartedN1(onlyN1)).Reason)
	})
}

// missedGrowthView is a ZooKeeper copy from before n1, n2 and n3 grew to five members in epoch 6.
// The running members have sealed epoch 6, but their logs end in epoch 5.
func missedGrowthView(running ...string) election.View {
	v := singleMemberView(running...)
	v.Cluster.Replicas, v.Cluster.Members, v.Cluster.Leader = 3, allThree, "n3"
	for i := range v.Members {
		m := &v.Members[i]
		m.Replicas, m.LastEpoch, m.Sealed = 5, 5, 6
	}
	return v
}

func TestMemberThatMayHaveMissedLegacyGrowthDoesNotVote(t *testing.T) {
	n1 := restartedN1(allThree)
	n1.Replicas, n1.Sealed = 5, 6
	sealing := func(v election.View) election.View {
		v.Cluster = election.NextElection(v.Cluster, 6, "", "b")
		return v
	}

	t.Run("it does not start an election", func(t *testing.T) {
		d := decideAfterGrace(missedGrowthView("n1", "n2"), n1)
		require.Equal(t, election.Wait, d.Kind)
		require.True(t, d.NeedsOperator)
		require.Contains(t, d.Reason, "--replicas 3")
		require.Contains(t, d.Reason, "baton member add")
	})
	t.Run("it does not seal an election that another member started", func(t *testing.T) {
		require.Equal(t, election.Wait, decideAfterGrace(sealing(missedGrowthView("n1", "n2")), n1).Kind)
	})
	t.Run("it waits for a running member that has the growth in its log", func(t *testing.T) {
		v := missedGrowthView("n1", "n2", "n3")
		v.Members[2].LastEpoch = 6
		require.Equal(t, election.Wait, decideAfterGrace(sealing(v), n1).Kind)
	})
	t.Run("it remembers a growth that it observed", func(t *testing.T) {
		e, s := election.New(election.Config{}), n1
		s.Sealed = 5
		v := missedGrowthView("n1", "n2")
		v.Cluster.Outgoing = election.Configuration{Replicas: 3, Members: allThree}
		v.Cluster.Replicas, v.Cluster.Epoch, v.Cluster.Phase = 5, 6, election.PhaseSealing
		require.Equal(t, election.Seal, e.Decide(t0, v, s).Kind)
		require.Equal(t, election.Wait, e.Decide(t0, sealing(missedGrowthView("n1", "n2")), n1).Kind)
	})
	t.Run("it votes when all members show that there was no growth", func(t *testing.T) {
		require.Equal(t, election.Seal, decideAfterGrace(sealing(missedGrowthView("n1", "n2", "n3")), n1).Kind)
	})
	t.Run("it votes when the member with the newer epoch is a candidate", func(t *testing.T) {
		v := missedGrowthView("n1", "n2", "n3")
		v.Members[2].LastEpoch = 6
		require.Equal(t, election.StartElection, decideAfterGrace(v, n1).Kind)
		v = sealing(v)
		v.Members[2].Sealed, v.Members[2].Ballot, v.Members[2].Position = 7, "b", 100
		require.Equal(t, election.Seal, decideAfterGrace(v, n1).Kind)
	})
	t.Run("it does not trust a log that has lost data", func(t *testing.T) {
		v := missedGrowthView("n1", "n2", "n3")
		v.Members[2].Loss = record.Loss{Possible: record.LogEnd{Epoch: 6}}
		require.Equal(t, election.Wait, decideAfterGrace(sealing(v), n1).Kind)
	})
	t.Run("it votes after a forced recovery", func(t *testing.T) {
		v := sealing(missedGrowthView("n1", "n2"))
		v.Cluster.Forced.Epoch = v.Cluster.Epoch
		require.Equal(t, election.Seal, decideAfterGrace(v, n1).Kind)
	})
	t.Run("it follows a leader", func(t *testing.T) {
		v := missedGrowthView("n1", "n3")
		v.Cluster.Epoch, v.Members[1].Address = 6, "n3:1"
		require.Equal(t, election.Follow, decideAfterGrace(v, n1).Kind)
	})
	t.Run("its own seals do not stop a running member", func(t *testing.T) {
		e, s := election.New(election.Config{}), n1
		s.Sealed = 5
		e.Decide(t0, missedGrowthView("n1", "n2"), s)
		require.Equal(t, election.Seal, e.Decide(t0, sealing(missedGrowthView("n1", "n2")), n1).Kind)
	})
}
