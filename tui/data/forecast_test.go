package data_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/repl/quorum"
	"baton/repl/repltest/sim"
	"baton/tui/data"
	"baton/tui/tuitest"
)

// situations lists cluster scenarios with the expected forecast. A script consists of sim.Scenario.Do
// commands and durations. The forecast is for the last step, or for no action if that step is a
// duration.
var situations = []struct {
	replicas int
	script   string
	want     string
}{
	{3, "kill n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{3, "kill n2", "n1 remains leader"},
	{3, "pause n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{3, "cut n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{3, "cut-zookeeper n1", "n1 remains leader"},
	{3, "busy, 1s, kill n1", "the node with the longest log becomes leader (n2 or n3). Tie-break: n2 (joined first)"},
	{3, "busy, kill n3, 2s, kill n1", "no leader can be elected: n3 is down; start n1 or start n3"},
	{3, "heavy n3, 1s, kill n1", "n3 becomes leader because it has the highest weight of the nodes with the newest log"},
	{3, "kill n3, 8s, kill n1", "no leader can be elected: n3 is down; start n1 or start n3"},
	{3, "kill n3, 8s, kill n2", "n1 remains leader but cannot commit: n3 is down; start n2 or start n3"},
	{3, "cut n1, 8s, kill n2", "no leader can be elected: n1 is isolated; heal n1 or start n2"},
	{3, "cut n1, 8s, kill n3", "n2 remains leader but cannot commit: n1 is isolated; heal n1 or start n3"},
	{3, "cut n1, 8s, pause n2", "no leader can be elected: n1 is isolated; heal n1 or resume n2"},
	{3, "cut n1, 8s, kill n2, 8s", "no leader can be elected: n1 is isolated, n2 is down; heal n1 or start n2"},
	{3, "cut n1, 8s", "n2 is already the leader"},
	{3, "cut n1, 8s, heal n1, 3s, kill n2", "n3 becomes leader because it joined first of the nodes with the newest log"},
	{3, "zookeeper-down, 8s, kill n1", "no leader can be elected: ZooKeeper is unreachable; restore ZooKeeper"},
	{3, "zookeeper-down, 8s, kill n2", "n1 remains leader"},
	{3, "zookeeper-down, 8s, kill n1, 8s", "no leader can be elected: ZooKeeper is unreachable, n1 is down; restore ZooKeeper"},
	{
		3,
		"zookeeper-down, kill n3, 8s, kill n1",
		"no leader can be elected: ZooKeeper is unreachable, n3 is down; restore ZooKeeper and start n1, or restore ZooKeeper and start n3",
	},
	{3, "cut-zookeeper n2, 8s, kill n1", "no leader can be elected: n2 cannot reach ZooKeeper; start n1 or heal n2"},
	{3, "cut-zookeeper n2, 8s, kill n3", "n1 remains leader"},
	{3, "cut-zookeeper n1, 8s, kill n2", "n1 remains leader"},
	{3, "cut-zookeeper n1, 8s, kill n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{
		3,
		"cut-zookeeper n2, cut-zookeeper n3, 8s, kill n1",
		"no leader can be elected: n2 cannot reach ZooKeeper, n3 cannot reach ZooKeeper; start n1 and heal n2, or start n1 and heal n3, or heal n2 and n3",
	},
	{3, "pause n2, 8s, kill n1", "no leader can be elected: n2 is paused; start n1 or resume n2"},
	{3, "pause n1, 8s, kill n2", "no leader can be elected: n1 is paused; resume n1 or start n2"},
	{3, "pause n1, 8s, continue n1, 3s, kill n2", "n3 becomes leader because it joined first of the nodes with the newest log"},
	{3, "wipe n3, 100ms, kill n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{3, "wipe n3, 10s, kill n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{3, "cut n1 n3, wipe n3, 8s, kill n1", "no leader can be elected: n3 has a new disk and cannot vote yet; start n1"},
	{3, "wipe n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{3, "wipe n2", "n1 remains leader"},
	{3, "kill n3, 8s, wipe n1", "no leader can be elected: n1 has a new disk and cannot vote yet, n3 is down; start n3"},
	{3, "kill n3, 8s, wipe n2", "n1 remains leader but cannot commit: n2 has a new disk and cannot vote yet, n3 is down; start n3"},
	{1, "wipe n1", "no leader can be elected: n1 has a new disk and cannot vote yet"},
	{3, "cut n1 n2, 8s, kill n3", "n1 remains leader but cannot commit: n1 and n2 cannot reach each other; heal n1 or heal n2 or start n3"},
	{3, "cut n1 n2, 8s, kill n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{3, "cut n2 n3, 8s, kill n1", "no leader can be elected: n2 and n3 cannot reach each other; start n1 or heal n2 or heal n3"},
	{
		3,
		"deaf n2 n1, 8s, kill n3",
		"n1 remains leader but cannot commit: n1 and n2 cannot reach each other; heal n1 or heal n2 or start n3",
	},
	{
		3,
		"deaf n1 n2, 8s, kill n3",
		"n1 remains leader but cannot commit: n1 and n2 cannot reach each other; heal n1 or heal n2 or start n3",
	},
	{3, "deaf n2 n3, 8s, kill n1", "no leader can be elected: n2 and n3 cannot reach each other; start n1 or heal n2 or heal n3"},
	{3, "kill n1, 8s, start n1, 3s, kill n2", "n3 becomes leader because it joined first of the nodes with the newest log"},
	{3, "kill n1, 8s, kill n2, 8s", "no leader can be elected: n1 is down, n2 is down; start n1 or start n2"},
	{3, "kill n1, kill n2, 8s, kill n3", "no leader can be elected: n1 is down, n2 is down; start any 2 of n1, n2, n3"},
	{3, "kill n1, kill n2, kill n3, 8s", "no leader can be elected: n1 is down, n2 is down, n3 is down; start any 2 of n1, n2, n3"},
	{3, "kill n3, 8s, cut n1", "no leader can be elected: n3 is down; heal n1 or start n3"},
	{3, "start n4, 3s, kill n1", "n2 becomes leader because it joined first of the nodes with the newest log"},
	{5, "kill n1", "n2 or n3 becomes leader. " + n2Favoured},
	{5, "kill n2, 8s, kill n1", "n3 becomes leader because it joined first of the nodes with the newest log"},
	{5, "busy, 1s, kill n1", "the node with the longest log becomes leader (n2 or n3 or n4 or n5). Tie-break: n2 (joined first)"},
	{
		7,
		"kill n1",
		"n2 or n3 or n4 becomes leader. " + n2Favoured,
	},
	{5, "kill n2, kill n3, 8s, kill n1", "no leader can be elected: n2 is down, n3 is down; start n1 or start n2 or start n3"},
	{5, "cut n1, 8s, cut n2, 8s, kill n3", "no leader can be elected: n1 is isolated, n2 is isolated; heal n1 or heal n2 or start n3"},
	{5, "pause n4, pause n5, 8s, cut n1", "no leader can be elected: n4 is paused, n5 is paused; heal n1 or resume n4 or resume n5"},
	{
		5,
		"pause n4, cut n5, kill n3, 8s",
		"n1 remains leader but cannot commit: n3 is down, n4 is paused, n5 is isolated; start n3 or resume n4 or heal n5",
	},
	{1, "kill n1", "no leader can be elected: too few eligible nodes (0 of 1 running, 1 required); start n1"},
}

// Each forecast must match the simulated cluster, and each recovery option must restore a leader.
func TestForecastsMatchSimulatedCluster(t *testing.T) {
	for _, c := range batontest.Sample(situations, 4) {
		t.Run(strings.ReplaceAll(c.script, " ", "_"), func(t *testing.T) {
			scenario, last := runScript(c.replicas, c.script)
			verb, target, _ := strings.Cut(last, " ")
			s := snapshotOf(scenario, strings.Contains(c.script, "busy"))
			f := s.CurrentForecast()
			if verb != "" {
				f = s.Forecast(verb, target)
				scenario.Do(last)
			}
			text := f.Outcome
			if f.Recovery != "" {
				text += "; " + f.Recovery
			}
			scenario.Run(40 * time.Second)
			leader, epoch := scenario.ServingLeader()
			t.Logf("forecast %q, then %q leads epoch %d", text, leader, epoch)
			if len(f.Candidates) == 0 {
				require.Empty(t, leader)
				if strings.Contains(text, "cannot vote yet") {
					require.False(t, snapshotOf(scenario, false).Quorum.OK, "a new disk is counted")
				}
			} else {
				require.Contains(t, f.Candidates, leader)
			}
			require.Equal(t, c.want, text)
			for _, way := range parseRecovery(f.Recovery) {
				again, _ := runScript(c.replicas, c.script)
				if verb != "" {
					again.Do(last)
				}
				again.Run(10 * time.Second)
				for _, what := range way {
					again.Do(what)
				}
				again.Run(40 * time.Second)
				leader, _ := again.ServingLeader()
				require.NotEmpty(t, leader, way)
			}
		})
	}
}

func TestWarningAdvisesOnlyWhatRecovers(t *testing.T) {
	warning := func(script string) string {
		scenario, last := runScript(3, script)
		action, target, _ := strings.Cut(last, " ")
		v, _ := data.VerbByName(action)
		return strings.Join(v.Warning(snapshotOf(scenario, false), target), " ")
	}
	oneDiskLost := warning("kill n3, 8s, wipe n1")
	assert.Contains(t, oneDiskLost, "To recover, start n3.")
	assert.NotContains(t, oneDiskLost, "forced recovery")

	twoDisksLost := warning("kill n3, 8s, wipe n2, 8s, wipe n1")
	assert.Contains(t, twoDisksLost, "forced recovery")
	assert.NotContains(t, twoDisksLost, "start")

	assert.NotContains(t, warning("kill n3, 8s, restart n1"), "start n1", "n1 starts by itself")
}

// In a demo, the links to an isolated node stay blocked until that node is healed.
func TestRecoveryHealsTheIsolatedNode(t *testing.T) {
	for _, c := range []struct {
		script string
		faults []data.Fault
		want   string
	}{
		{"kill n3, 8s, cut n1", nil, "heal n1 or start n3"},
		{"cut n1, 8s, kill n2", []data.Fault{{Action: "cut-in", Target: "n1"}}, "heal n1 or start n2"},
		{"kill n3, 8s, cut-zookeeper n2, 8s, cut n1", nil, "heal n1"},
		{
			"kill n3, 8s, cut n2, 1s, cut n1",
			[]data.Fault{{Action: "cut", Target: "n2"}},
			"heal n1 and n2, or heal n1 and start n3, or heal n2 and start n3",
		},
	} {
		scenario, last := runScript(3, c.script)
		action, target, _ := strings.Cut(last, " ")
		s := snapshotOf(scenario, false)
		s.Faults = c.faults
		assert.Equal(t, c.want, s.Forecast(action, target).Recovery, c.script)
	}
}

// parseRecovery parses the recovery text of a forecast into the commands of each option.
func parseRecovery(text string) (out [][]string) {
	if verb, rest, ok := strings.Cut(text, " any 2 of "); ok {
		names := strings.Split(rest, ", ")
		return [][]string{
			{verb + " " + names[0], verb + " " + names[1]},
			{verb + " " + names[1], verb + " " + names[2]},
		}
	}
	for way := range strings.SplitSeq(strings.ReplaceAll(text, ", or ", " or "), " or ") {
		verb := ""
		var set []string
		for what := range strings.SplitSeq(way, " and ") {
			if v, _, ok := strings.Cut(what, " "); ok {
				verb = v
			} else if what != "" {
				what = verb + " " + what
			}
			if what == "restore ZooKeeper" {
				what = "zookeeper-up"
			}
			if what != "" {
				set = append(set, strings.Replace(what, "resume ", "continue ", 1))
			}
		}
		if len(set) > 0 {
			out = append(out, set)
		}
	}
	return out
}

// runScript runs a script. If the last step is a command, it returns that step instead of running
// it.
func runScript(replicas int, script string) (*sim.Scenario, string) {
	scenario := sim.NewScenario(sim.Config{Seed: 1, Replicas: replicas, Policy: quorum.Default})
	steps := strings.Split(script, ", ")
	for i, step := range steps {
		if d, err := time.ParseDuration(step); err == nil {
			scenario.Run(d)
		} else if i == len(steps)-1 {
			return scenario, step
		} else {
			scenario.Do(step)
		}
	}
	return scenario, ""
}

// snapshotOf returns the snapshot that a console would collect from a simulated cluster.
func snapshotOf(c *sim.Scenario, busy bool) *data.Snapshot {
	now := time.Unix(1000, 0)
	v := c.ZooKeeper()
	s := &data.Snapshot{
		At:       now,
		Launched: true,
		Tree: data.Tree{
			At:       now,
			Path:     "/b",
			View:     v,
			Replicas: v.Cluster.Replicas,
			Epoch:    uint64(v.Cluster.Epoch),
			Phase:    string(v.Cluster.Phase),
			Leader:   v.Cluster.Leader,
		},
	}
	if !v.Connected {
		s.Tree.Error = "ZooKeeper does not answer"
	}
	for id := range v.Cluster.Members {
		s.Tree.Registered = append(s.Tree.Registered, id)
	}
	slices.Sort(s.Tree.Registered)
	for _, m := range v.Members {
		s.Tree.Members = append(s.Tree.Members, data.Member{
			Node:     m.Node,
			Epoch:    uint64(m.LastEpoch),
			Position: m.Position,
			Sealed:   uint64(m.Sealed),
			Suspect:  uint64(m.Suspect),
			Weight:   m.Weight,
			Address:  m.Address,
		})
	}
	for _, a := range c.Nodes() {
		p := data.Process{Name: a.ID, Kind: "node", State: data.ProcessRunning}
		n := data.Node{
			ID:       a.ID,
			Admin:    a.ID + ":1",
			Fresh:    data.Fresh,
			SeenAt:   now,
			ByteRate: -1,
			Status:   statusOf(a, v.Cluster.Members[a.ID], uint64(v.Cluster.Epoch)),
		}
		switch {
		case !a.Up:
			p.State, n.Fresh = data.ProcessExited, data.Unknown
		case a.Paused:
			p.State, n.Fresh = data.ProcessPaused, data.Unknown
		}
		if busy {
			n.ByteRate = 1000
		}
		s.Nodes = append(s.Nodes, n)
		s.Processes = append(s.Processes, p)
	}
	for _, way := range c.Partitions() {
		kind := data.LinkReplication
		if way[1] == "zookeeper" {
			kind = data.LinkZooKeeper
		}
		s.Links = append(s.Links, data.Link{Kind: kind, From: way[0], To: way[1], Cut: true})
	}
	s.Derive()
	return s
}

// statusOf returns the status that a simulated node would report.
func statusOf(a sim.NodeState, registered string, epoch uint64) adminapi.Status {
	self, end := a.Self, uint64(a.End)
	st := adminapi.Status{
		Node:        a.ID,
		Incarnation: self.Incarnation,
		Role:        adminapi.RoleElecting,
		State:       adminapi.StateWaiting,
		Epoch:       epoch,
		Sealed:      uint64(self.Sealed),
		Sync:        "quorum_disk",
		Positions:   adminapi.Positions{Append: end, Flush: end, Commit: end},
		ZooKeeper:   adminapi.ZooKeeper{Path: "/b", Connected: a.Connected},
		Quorum:      adminapi.Quorum{Replicas: self.Replicas, Size: quorum.Size(self.Replicas)},
	}
	switch {
	case self.Leading != 0:
		st.Role = adminapi.RoleLeader
		st.State = adminapi.StateServing
		st.Epoch = uint64(self.Leading)
		st.Leader = a.ID
		st.Quorum.InSync = 1 + len(a.InSync)
		st.Quorum.OK = st.Quorum.InSync >= st.Quorum.Size
		if !st.Quorum.OK {
			st.State = adminapi.StateNoQuorum
		}
		for _, id := range a.InSync {
			st.Followers = append(st.Followers, adminapi.Follower{
				Node:      id,
				State:     adminapi.StateInSync,
				Voter:     true,
				Connected: true,
			})
		}
	case a.Decision.Kind.String() == "refuse":
		st.Role = adminapi.RoleRefused
	case self.Following != 0 && self.LinkDead == 0:
		st.Role = adminapi.RoleFollower
		st.State = adminapi.StateInSync
		st.Epoch = uint64(self.Following)
		if self.LinkUp && registered != self.Incarnation {
			st.Role = adminapi.RoleLearner
		}
		st.Link = &adminapi.Link{Connected: self.LinkUp}
	}
	return st
}

func BenchmarkForecast(b *testing.B) {
	for _, c := range []struct {
		name     string
		replicas int
		script   string
	}{
		{"three healthy nodes", 3, "busy, 1s"},
		{"isolated leader", 3, "cut n1, 8s"},
		{"seven healthy nodes", 7, "busy, 1s"},
		{"five of seven nodes down", 7, "kill n1, kill n2, kill n3, kill n4, kill n5, 8s"},
	} {
		scenario, _ := runScript(c.replicas, c.script)
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				s := snapshotOf(scenario, strings.HasPrefix(c.script, "busy")) // a new snapshot has an empty cache
				b.StartTimer()
				s.Forecast(data.ActionKill, s.Leader)
			}
		})
	}
}

func TestForecastConsidersASlowFollower(t *testing.T) {
	for lag, want := range map[float64]string{
		0.01: "n2 or n3 takes over. Producers wait about 100 ms.",
		0.4:  "n2 or n3 takes over. Producers wait until n2 has caught up.",
		1.5:  "n3 takes over. Producers wait until n2 has caught up.",
	} {
		s := tuitest.MustState("healthy")
		s.LeaderNode().ByteRate = 1000
		slow := s.NodeByID("n2")
		slow.LagSeconds = lag
		slow.ByteRate = 0 // it receives nothing more before the election
		slow.Status.Positions.Flush -= 1000
		assert.Equal(t, want, s.Forecast(data.ActionKill, "n1").Summary(), "lag %v", lag)
	}
}

// A slow follower receives the data in transit until the election starts. It can then win a tie.
func TestForecastNamesAFollowerThatCanCatchUp(t *testing.T) {
	for _, c := range []struct {
		state    data.State
		lagBytes float64
		want     []string
	}{
		{data.StateInSync, 80_000, []string{"n2", "n3"}},
		{data.StateLagging, 80_000, []string{"n2", "n3"}},
		{data.StateLagging, 1_000_000, []string{"n3"}},
		{data.StateLagging, math.NaN(), []string{"n3"}},
	} {
		s := tuitest.MustState("healthy")
		s.NodeByID("n3").ByteRate = 0
		slow := s.NodeByID("n2")
		slow.State, slow.LagBytes = c.state, c.lagBytes
		slow.LagSeconds = 7
		slow.ByteRate = fault.ThrottleAmount
		slow.Status.Positions.Flush -= 1000
		assert.ElementsMatch(t, c.want, s.Forecast(data.ActionPause, "n1").Candidates, "%+v", c)

		s.LeaderNode().ByteRate = 0
		assert.ElementsMatch(t, c.want, s.Forecast(data.ActionPause, "n1").Candidates, "idle leader, %+v", c)
	}
}

// The old leader votes in the election of a transfer, so one follower suffices.
func TestForecastOfATransferWhileAFollowerIsDown(t *testing.T) {
	s := tuitest.FailedOver()
	s.Derive()
	f := s.Forecast("transfer", s.Leader)
	assert.False(t, f.Unavailable, f.Summary())
	assert.Equal(t, []string{"n3"}, f.Candidates)
}

// ZooKeeper can name the winner before any node has reported its seal.
func TestForecastKnowsTheWinnerBeforeItsStatus(t *testing.T) {
	s := tuitest.Failover()
	before := tuitest.Healthy()
	for i := 1; i < len(s.Nodes); i++ {
		s.Nodes[i].Status = before.Nodes[i].Status
	}
	s.Nodes[1].Status.Positions.Flush -= 1000
	f := derived(s).CurrentForecast()
	assert.Equal(t, []string{"n2"}, f.Candidates)
	assert.Empty(t, f.Recovery)
}

// throughLeader removes the statuses of n2 and n3, as if the console reached only the leader n1.
func throughLeader(s *data.Snapshot) *data.Snapshot {
	s.Launched = false
	s.Processes = nil
	for i := 1; i < len(s.Nodes); i++ {
		s.Nodes[i] = data.Node{ID: s.Nodes[i].ID, Failure: adminapi.NodePortClosed}
	}
	s.Derive()
	return s
}

func TestForecastWithoutTheStatusesOfTheFollowers(t *testing.T) {
	candidates := func(s *data.Snapshot) []string { return throughLeader(s).Forecast(data.ActionKill, "n1").Candidates }
	assert.ElementsMatch(t, []string{"n2", "n3"}, candidates(tuitest.Healthy()))
	assert.Equal(t, []string{"n2"}, candidates(tuitest.CatchingUp()), "n3 is behind")

	s := tuitest.Healthy()
	s.Tree.Members = slices.DeleteFunc(s.Tree.Members, func(m data.Member) bool { return m.Node == "n3" })
	assert.Empty(t, candidates(s), "n3 has no ZooKeeper session")
}

func TestForecastCountsTheVoteOfARestartingNode(t *testing.T) {
	run := func(s *data.Snapshot, age time.Duration) {
		p := s.ProcessByName("n1")
		p.State = data.ProcessRunning
		p.PID++
		p.Since = s.At.Add(-age)
	}
	phases := map[string]func(s *data.Snapshot){
		"the demo delays the start": func(s *data.Snapshot) { s.ProcessByName("n1").StartPending = true },
		"no response yet":           func(s *data.Snapshot) { run(s, 0) },
		"no response after 3 s":     func(s *data.Snapshot) { run(s, 3*time.Second) },
		"the node opens its store": func(s *data.Snapshot) {
			run(s, 0)
			n := s.NodeByID("n1")
			n.Fresh = data.Fresh
			n.Status = adminapi.Status{Node: "n1", Role: adminapi.RoleStarting}
		},
	}
	for name, apply := range phases {
		s := tuitest.TwoFailovers() // n1 is down
		s.NodeByID("n1").Status.PID = s.ProcessByName("n1").PID
		apply(s)
		f := derived(s).Forecast(data.ActionKill, "n2")
		assert.Equal(t, []string{"n3"}, f.Candidates, "%s: %s", name, f.Outcome)
		assert.Equal(t, 2, f.Remaining, name)

		wipe := data.NewActionEvent(s.At, "n1", "wipe n1")
		wipe.Fields[data.FieldAction] = "wipe"
		s.Events = append(s.Events, wipe)
		assert.True(t, derived(s).Forecast(data.ActionKill, "n2").Unavailable, "%s: a wiped node cannot vote", name)
	}
}

const n2Favoured = "Unless the others form a quorum first, n2 wins because it joined first of the nodes with the newest log"
