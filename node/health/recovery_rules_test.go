package health_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/listener"
)

// recoveredCluster returns n1 after a recovery from position 100 of epoch 3, and the removed nodes, which n2 leads.
func recoveredCluster() (input health.Cluster, n1, n2, n3 *adminapi.Status) {
	n1 = newCluster().n1
	n1.Epoch = 1004
	n1.Followers = nil
	n1.Quorum = adminapi.Quorum{Replicas: 1, Size: 1, InSync: 1, OK: true}
	end := adminapi.LogEnd{Epoch: 3, Position: 100}
	n1.History.Recoveries = []adminapi.ForcedRecovery{{Epoch: 1004, End: end, Lost: []string{"n2", "n3"}}}
	n2 = newCluster().n1
	n2.Node = "n2"
	n2.Peers = []adminapi.Peer{{Node: "n3", Admin: "n3:1"}}
	n2.History.Service = adminapi.ServicePeriod{Epoch: 3, End: start}
	n3 = newCluster().n3
	n3.Leader = "n2"
	for _, s := range []*adminapi.Status{n1, n2, n3} {
		s.Now = start
		s.Addresses[listener.Admin] = s.Node + ":1"
		input.Nodes = append(input.Nodes, adminapi.NodeReport{Node: s.Node, Status: s})
	}
	return input, n1, n2, n3
}

func TestSecondClusterIsOneCriticalProblem(t *testing.T) {
	const want = " on n2 and n3, led by n2; since a forced recovery, this cluster does not receive the messages that are confirmed there" +
		" | baton help disaster-recovery/reading-a-quarantined-log"
	input, n1, n2, _ := recoveredCluster()
	h := health.Find(input)
	require.Equal(t, "CRIT second-cluster cluster | a second cluster has served clients"+want, describe(h.Problems))
	require.Contains(t, h.Problems[0].Remedy, "Stop n2 at n2:1 and n3 at n3:1 now")
	require.Equal(t, health.Degraded, h.Condition)

	n2.History.Service.End = start.Add(-time.Minute)
	require.NotContains(t, describe(health.Find(input).Problems), "CRIT", "a stale leader confirms nothing")

	// With an empty ZooKeeper, the second cluster can have the higher epoch.
	n2.Epoch = 2000
	n1.SecondCluster = &adminapi.SecondCluster{
		Since:  start.Add(-time.Minute),
		Nodes:  []adminapi.Peer{{Node: "n2", Admin: "n2:1"}, {Node: "n3", Admin: "n3:1"}},
		Leader: "n2",
	}
	h = health.Find(input)
	require.Equal(t, "CRIT second-cluster cluster | a second cluster has served clients for at least 1m00s"+want, describe(h.Problems))
	require.Equal(t, "n1", h.LeaderID)
}

func TestQuarantinedLogSaysWhatItHolds(t *testing.T) {
	intact := func(epoch, position uint64, discarded *adminapi.DiscardedRecords) adminapi.LogCopy {
		end := adminapi.LogEnd{Epoch: epoch, Position: position}
		return adminapi.LogCopy{Name: "damaged-1", IntactUpTo: end, LastKnownEnd: end, Discarded: discarded}
	}
	const (
		rescue    = "Keep the quarantined log, which can be the only copy of these messages. Rescue them before you delete it."
		remove    = "Delete the quarantined log when you no longer need its messages."
		checkDisk = " Check the disk for errors."
	)
	corrupt := intact(3, 200, nil)
	corrupt.LastKnownEnd.Position = 300
	fifty := &adminapi.DiscardedRecords{Messages: 50, First: start, Last: start.Add(time.Minute)}
	for _, c := range []struct {
		log           adminapi.LogCopy
		cause, remedy string
	}{
		{intact(4, 90, fifty), "holds 50 messages that the cluster lacks .* between 2027-01-15 08:00:00 and 08:01:01 UTC", rescue},
		{intact(4, 90, &adminapi.DiscardedRecords{AtLeast: true}), "can include confirmed messages$", rescue},
		{intact(4, 90, &adminapi.DiscardedRecords{}), "no messages among them$", remove},
		{intact(3, 200, nil), "can include confirmed messages$", rescue},
		{corrupt, "can include confirmed messages$", rescue + checkDisk},
		{intact(2, 50, nil), "data directory$", remove},
		{intact(1004, 500, nil), "data directory$", remove + checkDisk},
	} {
		_, n1, _, _ := recoveredCluster()
		n1.Storage.Logs = []adminapi.LogCopy{c.log}
		problems := health.FindLocal(n1)
		require.Len(t, problems, 1)
		require.Regexp(t, c.cause, problems[0].Cause)
		require.Equal(t, c.remedy, problems[0].Remedy)
	}
}
