package data_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/tuitest"
)

// These tests cover what TestForecastsAgreeWithFaultPairs in cmd/e2e does not read or cannot set up.

func warningOf(t *testing.T, s *data.Snapshot, action, target string) string {
	t.Helper()
	verb, ok := data.VerbByName(action)
	require.True(t, ok)
	return strings.Join(verb.Warning(derived(s), target), " ")
}

func TestChecklistIsUnknownWithoutZooKeeperAndALeader(t *testing.T) {
	s := tuitest.ZooKeeperDown()
	s.ProcessByName("n1").State = data.ProcessExited
	for _, id := range []string{"n2", "n3"} {
		status := &s.NodeByID(id).Status
		status.Role = adminapi.RoleElecting
		status.Leader = ""
		status.Link = nil
	}
	checks := derived(s).Checklist()
	require.Greater(t, len(checks), 1)
	assert.Equal(t, data.CheckWaiting, checks[0].State)
	for _, check := range checks[1:] {
		assert.Equal(t, data.CheckUnknown, check.State, check.Name)
	}
}

// ZooKeeper names the old leader until a node reports its failure.
func TestChecklistDoesNotElectADeadNode(t *testing.T) {
	s := tuitest.Healthy()
	for _, id := range []string{"n1", "n2", "n3"} {
		s.ProcessByName(id).State = data.ProcessExited
		s.NodeByID(id).Fresh = data.Unknown
	}
	for i := range s.Tree.Members {
		s.Tree.Members[i].Sealed = s.Tree.Epoch
	}
	for _, check := range derived(s).Checklist() {
		if check.Name == "sealed" || check.Name == "elected" {
			assert.NotEqual(t, data.CheckDone, check.State, check.Name)
		}
	}
}

// The winner of an election cannot serve until a slow follower has caught up.
func TestChecklistWaitsForThePromotionOfAWinnerWithFollowers(t *testing.T) {
	s := tuitest.Healthy()
	s.NodeByID("n1").Status.State = adminapi.StatePromoting
	for i := range s.Tree.Members {
		s.Tree.Members[i].Sealed = s.Tree.Epoch
	}
	for _, check := range derived(s).Checklist() {
		assert.Equal(t, check.Name == "promoted", check.State == data.CheckWaiting, check.Name)
	}
}

func TestWarningNamesTheLossOfAWeakSyncMode(t *testing.T) {
	const loss = "With local_disk, a failover can lose confirmed messages."
	s := tuitest.Healthy()
	assert.NotContains(t, warningOf(t, s, "cut", "n1"), "can lose")
	s.NodeByID("n1").Status.Sync = "local_disk"
	assert.Contains(t, warningOf(t, s, "cut", "n1"), loss)
	assert.Contains(t, warningOf(t, s, "kill", "n1"), loss)
	assert.NotContains(t, warningOf(t, s, "kill", "n2"), loss)
}

func TestTransferNeedsZooKeeper(t *testing.T) {
	assert.Equal(t, "The transfer fails: ZooKeeper is unreachable.", warningOf(t, tuitest.ZooKeeperDown(), "transfer", "n2"))
	for _, id := range []string{"n1", "n2"} {
		s := tuitest.Healthy()
		s.NodeByID(id).Status.ZooKeeper.Connected = false
		assert.Equal(t, "The transfer fails: "+id+" cannot reach ZooKeeper.", warningOf(t, s, "transfer", "n2"))
	}
}

// A follower without a ZooKeeper session cannot vote, but it still confirms sends.
func TestQuorumTextAgreesWithTheOutcome(t *testing.T) {
	s := tuitest.Healthy()
	s.NodeByID("n2").Status.ZooKeeper.Connected = false
	assert.Equal(t, "n1 remains leader. Producers are not affected. 2 of 3 nodes remain. One more failure stops the cluster.",
		warningOf(t, s, "kill", "n3"))
}

func TestAttachedConsoleKnowsAFullDiskFromTheStatus(t *testing.T) {
	s := tuitest.Attached()
	s.NodeByID("n1").Status.FollowerByID("n2").State = adminapi.StateLagging
	s.NodeByID("n2").Status.DiskFault = adminapi.DiskFull
	f := derived(s).Forecast(data.ActionKill, "n3")
	assert.Equal(t, "no node can confirm sends: n2 cannot write to its full disk", f.Outcome)
	assert.Equal(t, "repair the disk of n2 or start n3", f.Recovery)
}

func TestRecoveryReversesTheFaultsOfAnEnsemble(t *testing.T) {
	s := tuitest.Ensemble()
	s.Tree.Error = "connection refused"
	for i := range s.Processes {
		if s.Processes[i].Kind == data.KindZooKeeper {
			s.Processes[i].State = data.ProcessExited
		}
	}
	s.ProcessByName("zookeeper1").State = data.ProcessPaused
	assert.Equal(t, "resume zookeeper1 and start zookeeper2", derived(s).Forecast(data.ActionKill, "n1").Recovery)
}

// A node that starts must look up its leader in ZooKeeper.
func TestRestartDoesNotRestoreAQuorumWithoutZooKeeper(t *testing.T) {
	s := tuitest.ZooKeeperDown()
	s.ProcessByName("n2").State = data.ProcessExited
	assert.False(t, derived(s).RejoinsAfterStart("n2"))
	assert.Equal(t, "start ZooKeeper and n2, or start ZooKeeper and n3", s.Forecast(data.ActionKill, "n3").Recovery)
}

func TestStaleLeaderIsNotTheNextLeader(t *testing.T) {
	s := tuitest.Healthy()
	stale := &s.NodeByID("n3").Status
	stale.Role = adminapi.RoleLeader
	stale.Epoch--
	for i := range s.Nodes {
		s.Nodes[i].Status.Sync = "local_disk"
	}
	for i, link := range s.Links {
		s.Links[i].Cut = link.From == "n3" || link.To == "n3"
	}
	assert.Empty(t, derived(s).Forecast(data.ActionKill, "n1").Candidates)
}

func TestFollowerThatKeepsUpHasNoDiskFault(t *testing.T) {
	s := tuitest.Healthy()
	s.NodeByID("n2").Status.DiskFault = adminapi.DiskFull
	require.False(t, derived(s).Idle())
	assert.False(t, s.Forecast(data.ActionKill, "n3").Unavailable)
}
