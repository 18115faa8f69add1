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
		v.Members[i].LastEpoch = 0
		v.Members[i].Sealed = 0
		v.Members[i].Address = ""
	}
	lost := record.LogEnd{Epoch: 5, Position: 100}
	v.Members[0].Sealed = 5
	v.Members[0].Sequence = 20
	v.Members[0].Loss = record.Loss{Possible: lost}
	d := election.New(election.Config{}).Decide(t0, v, election.Self{Node: "n2", Incarnation: "i2", Replicas: 3})
	require.Equal(t, election.Wait, d.Kind)
	require.True(t, d.NeedsOperator)
	require.Regexp(t, "is mounted.*baton cluster recover", d.Reason)
}

// The learner n3 sealed epoch 9 before ZooKeeper was wiped. It cannot follow epoch 5.
func TestLearnerWithHigherSealStartsElection(t *testing.T) {
	v := threeMemberView(func(v *election.View) { v.Cluster.Members["n3"], v.Members[2].Sealed = "", 9 })
	s := self("n3", func(s *election.Self) {
		s.Sealed = 9
		s.Following = 0
		s.LinkUp = false
	})
	e := election.New(election.Config{})
	require.Equal(t, election.Wait, e.Decide(t0, v, s).Kind, "the voters go first")
	d := e.Decide(t0.Add(2*time.Second), v, s)
	require.Equal(t, election.StartElection, d.Kind)
	require.EqualValues(t, 10, d.Cluster.Epoch)
}

// ZooKeeper was wiped, and the running disks of the leader n1 include no quorum of its voters. The
// leader must recreate the cluster znode, so that the outage can be diagnosed. No node may elect a
// leader.
func TestLeaderWithoutVotersOffersRecoveryAfterWipe(t *testing.T) {
	all := map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"}
	for _, c := range []struct {
		name      string
		voters    map[string]string
		running   int
		lastEpoch record.Epoch // of the logs of n2 and n3
	}{
		{"the leader missed the registration of n3", map[string]string{"n1": "i1", "n2": "i2"}, 3, 0},
		{"the new disks are empty", all, 3, 0},
		{"the new disks have older logs", all, 3, 4},
		{"the new disks have caught up", all, 3, 5},
		{"one disk is new and one node is down", all, 2, 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := threeMemberView(newDisk(1), newDisk(2), func(v *election.View) {
				v.Exists, v.Cluster = false, election.Cluster{}
				v.Members[1].LastEpoch, v.Members[2].LastEpoch = c.lastEpoch, c.lastEpoch
				v.Members = v.Members[:c.running]
			})
			d := election.New(election.Config{}).Decide(t0, v, self("n1", func(s *election.Self) { s.Voters = c.voters }))
			require.Equal(t, election.CreateCluster, d.Kind, d.Reason)
			require.Equal(t, c.voters, d.Cluster.Members, "a new disk must not become a voter")
			require.True(t, d.Cluster.Restored, "a node that registers later must become a learner")

			v.ApplyWrite(d.Step, v.Version, v.Reads)
			require.True(t, election.Diagnose(v).Forcible)
			d = election.New(election.Config{}).Decide(t0, v, self("n2", withDeadLink, func(s *election.Self) { s.Incarnation = "newn2" }))
			require.Equal(t, election.Wait, d.Kind)
			require.Regexp(t, "is mounted.*baton cluster recover", d.Reason)
		})
	}
}

// The cluster znode was recreated from the log of n1. The stopped node n3 may have a later epoch
// and a later membership, whose numbers a forced recovery must not use again.
func TestForceAfterWipeSkipsEpochsOfStoppedMembers(t *testing.T) {
	v := threeMemberView(newDisk(1), newDisk(2), func(v *election.View) { v.Cluster.Restored = true })
	offers := map[string]election.Offer{"n1": {End: end5(90)}}
	c, _, err := election.Force(v, offers, "", "b")
	require.NoError(t, err)
	require.EqualValues(t, 6, c.Epoch, "all members have published their seals")

	v.Members = v.Members[:2]
	c, _, err = election.Force(v, offers, "", "b")
	require.NoError(t, err)
	require.EqualValues(t, 1006, c.Epoch)
	require.NotZero(t, c.MembershipVersion)
}
