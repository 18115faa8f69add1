package data_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/tuitest"
)

func TestDemoIsNotHealthyWhileItsClientsCannotReachTheLeader(t *testing.T) {
	s := tuitest.Healthy()
	for _, n := range s.Nodes {
		s.Links = []data.Link{{Kind: data.LinkClient, From: "clients", To: n.ID, Cut: true}}
		s.Derive()
		if n.ID != s.Leader {
			require.Equal(t, data.HealthHealthy, s.Health)
			continue
		}
		require.Equal(t, data.HealthStalled, s.Health)
		require.Len(t, s.Problems, 1)
		require.Contains(t, s.Problems[0].Cause, "the clients cannot reach leader "+n.ID)
	}
}

func TestHealth(t *testing.T) {
	want := map[string]data.Health{
		"healthy":     data.HealthHealthy,
		"catching-up": data.HealthDegraded,
		"failover":    data.HealthFailover,
		"failed-over": data.HealthDegraded,
		"no-quorum":   data.HealthNoQuorum,
		"zk-down":     data.HealthZKDown,
		"paused":      data.HealthDegraded,
		"stale":       data.HealthUnreachable,
		"attached":    data.HealthHealthy,
		"starting":    data.HealthStarting,
		"empty":       data.HealthUnknown,
		"five-nodes":  data.HealthHealthy,
	}
	for _, st := range tuitest.States() {
		if h, ok := want[st.Name]; ok {
			require.Equal(t, h.Label(), st.Snap.Health.Label(), st.Name)
		}
	}
}

func TestDowntimeSurvivesLeaderChange(t *testing.T) {
	s := tuitest.FailedOver() // the leader has served for two seconds
	s.Processes = nil         // as in an attached console
	s.Nodes[0].SeenAt = s.At.Add(-40 * time.Second)
	s.Derive()
	require.Contains(t, s.Problems[0].Cause, " for 40s")
}

func TestFailoverWithoutZooKeeperIsAnOutage(t *testing.T) {
	s := tuitest.MustState("failover")
	require.Equal(t, data.HealthFailover, s.Health)
	s.LastFailover().LeaderAfter = ""
	s.Tree.Error = "connection refused"
	s.Derive()
	require.Equal(t, data.HealthNoLeader, s.Health)
}

// A demo's first election is not a problem, unless it takes too long or something has failed.
func TestFirstElectionOfADemo(t *testing.T) {
	for _, epoch := range []uint64{0, 1} {
		electing := func(age time.Duration) *data.Snapshot {
			s := tuitest.Healthy()
			s.Failovers = nil
			s.Outages = nil
			s.Tree.Epoch = epoch
			for i := range s.Nodes {
				status := &s.Nodes[i].Status
				status.Role = adminapi.RoleElecting
				status.Epoch = 0
				status.Leader = ""
				status.Link = nil
			}
			for i := range s.Processes {
				s.Processes[i].Since = s.At.Add(-age)
			}
			return s
		}
		s := derived(electing(time.Second))
		require.Empty(t, s.Problems)
		require.Equal(t, data.HealthElecting, s.Health)

		attached := electing(time.Second)
		attached.Launched = false
		attached.Processes = nil
		killed := electing(time.Second)
		killed.ProcessByName("n2").State = data.ProcessExited
		faulted := electing(time.Second)
		faulted.Faults = []data.Fault{{Action: "cut", Target: "n2"}}
		reporting := map[string]*data.Snapshot{
			"late":     electing(time.Minute),
			"attached": attached,
			"killed":   killed,
			"faulted":  faulted,
		}
		for name, s := range reporting {
			s.Derive()
			require.NotEmpty(t, s.Problems, "%s, epoch %d", name, epoch)
			require.Contains(t, s.Problems[0].Cause, "no leader", "%s, epoch %d", name, epoch)
		}
	}
}

// ZooKeeper shows the new epoch before the event of the first vote arrives.
func TestElectionAfterAnAlarmIsTimedFromTheOutage(t *testing.T) {
	s := tuitest.Failover()
	run := s.LastFailover()
	s.LastOutage().Start = s.At.Add(-3 * time.Second)
	run.Alarm = true
	run.Sealed = time.Time{}
	run.Elected = time.Time{}
	s.Derive()
	require.Contains(t, s.Problems[0].Cause, "no leader for 3s")
}

func TestLogOfAFollowerThatWasPolledLater(t *testing.T) {
	s := tuitest.MustState("healthy")
	want := s.LeaderNode().Log
	later := want.End + 500
	follower := s.NodeByID("n2")
	follower.Status.Positions = adminapi.Positions{Applied: later, Commit: later, Flush: later, Append: later}
	s.Derive()
	require.Equal(t, want, follower.Log)

	follower.Follower.Received -= 100 // the acknowledgement is on its way
	follower.Follower.Flushed -= 100
	s.Derive()
	require.Equal(t, want, follower.Log)
}

// A leader reads the end of its log before it reads the acknowledgements.
func TestLeaderHasWhatItsFollowersAcknowledge(t *testing.T) {
	s := tuitest.MustState("healthy")
	f := s.NodeByID("n2").Follower
	f.Received += 500
	s.Derive()
	require.Equal(t, f.Received, s.LeaderNode().Log.End)
}

func TestDivergentTailStartsWhereTheEpochsDiffer(t *testing.T) {
	s := tuitest.Partitioned()
	s.Derive()
	old := s.NodeByID("n1")
	fork := old.Log.ValidEnd
	require.Equal(t, old.Log.End-900, fork)
	require.Equal(t, fork, old.Log.Stored())

	// The old leader has started an epoch that no other node has seen.
	s.Nodes[1].Status.Epochs[2].Epoch = 9
	old.Status.Epochs = append(old.Status.Epochs, adminapi.EpochStart{Epoch: 8, Start: fork - 100})
	s.Derive()
	require.Equal(t, fork-100, old.Log.ValidEnd)
}

func TestWarning(t *testing.T) {
	const fragile = "2 of 3 nodes remain. One more failure stops the cluster."
	for _, c := range []struct {
		state, action, target string
		want                  []string
	}{
		{"healthy", "kill", "n1", []string{"n2 or n3 takes over. Producers wait about 100 ms.", fragile}},
		{"healthy", "kill", "n2", []string{"n1 remains leader. Producers are not affected.", fragile}},
		{"healthy", "transfer", "n1", []string{"n2 or n3 takes over. Producers wait tens of milliseconds."}},
		{"healthy", "start", "n1", nil},
		{"healthy", "kill", "zookeeper", []string{"Without ZooKeeper, the leader keeps serving, but failover is impossible."}},
		{"failed-over", "kill", "n2", []string{
			"No leader can be elected: n1 is down. Producers block or get errors until the cluster recovers.",
			"The quorum will be lost: 1 of 3 nodes remain, 2 required.",
			"To recover, start n1 or start n2.",
		}},
	} {
		v, _ := data.VerbByName(c.action)
		require.Equal(t, c.want, v.Warning(tuitest.MustState(c.state), c.target), "%s: %s %s", c.state, c.action, c.target)
	}
	kill, _ := data.VerbByName(data.ActionKill)
	ensemble := tuitest.MustState("healthy")
	ensemble.Processes = slices.DeleteFunc(ensemble.Processes, func(p data.Process) bool {
		return p.Kind == data.KindZooKeeper
	})
	for _, name := range []string{"zookeeper1", "zookeeper2", "zookeeper3"} {
		ensemble.Processes = append(ensemble.Processes, data.Process{
			Name:  name,
			Kind:  data.KindZooKeeper,
			State: data.ProcessRunning,
		})
	}
	require.Contains(t, kill.Warning(ensemble, "zookeeper1")[0], "2 of 3 ZooKeeper servers remain", "the other two go on")
	ensemble.Processes[len(ensemble.Processes)-1].State = data.ProcessExited
	require.Contains(t, kill.Warning(ensemble, "zookeeper1")[0], "failover is impossible", "the last one is no quorum")
}

func TestSilentNodesDoNotShowThatZooKeeperIsUnreachable(t *testing.T) {
	for _, freshness := range []data.Freshness{data.Fresh, data.Stale, data.Unknown} {
		s := tuitest.Healthy()
		s.Launched = false
		s.Processes = nil
		s.Tree.Relayed = true
		s.Tree.Error = "no node responds"
		for i := range s.Nodes {
			s.Nodes[i].Fresh = freshness
		}
		s.Derive()
		require.True(t, s.ZooKeeperUnobserved())
		require.NotContains(t, s.DegradedReason, "ZooKeeper")
	}
}
