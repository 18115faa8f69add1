package data_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/repl/election"
	"baton/tui/data"
	"baton/tui/tuitest"
)

func derived(s *data.Snapshot) *data.Snapshot {
	s.Derive()
	return s
}

// A halted leader means that no leader serves. A halted follower degrades the cluster.
func TestHealthWithHaltedNode(t *testing.T) {
	halt := &adminapi.Halt{Position: 7, Epoch: 2, Error: "type-99"}
	s := tuitest.Healthy()
	l := &s.Nodes[0].Status
	l.State, l.Halt, l.Reason = adminapi.StateHalted, halt, halt.String()
	derived(s)
	require.Equal(t, data.HealthNoLeader, s.Health)
	require.Equal(t, "halted", s.Nodes[0].State.Detail())
	checks := s.Checklist()
	require.Contains(t, checks[len(checks)-1].Text, "cannot apply the batch at position 7 of epoch 2")

	s = tuitest.Healthy()
	s.Nodes[1].Status.Halt = halt
	require.Equal(t, data.HealthDegraded, derived(s).Health)
}

func TestChecklistOfAHeldLessonEndsWithTheElection(t *testing.T) {
	for _, s := range []*data.Snapshot{tuitest.MessageHeld(), tuitest.MessageElected()} {
		checks := derived(s).Checklist()
		require.Contains(t, checks[len(checks)-1].Text, s.Leader+" leads epoch")
	}
}

func TestChecklist(t *testing.T) {
	waits := func(s *data.Snapshot) string {
		for _, c := range derived(s).Checklist() {
			if c.State == data.CheckWaiting {
				return c.Name + ": " + c.Text
			}
		}
		return ""
	}
	require.Empty(t, waits(tuitest.Healthy()))
	require.Equal(t, "quorum: 1 of 3 nodes in sync, 2 required; waiting for n2, n3", waits(tuitest.NoQuorum()))
	require.Equal(t, "promoted: a quorum must store the first record of the epoch", waits(tuitest.Failover()))
	require.Contains(t, waits(tuitest.ZooKeeperDown()), "zookeeper: connect to 127.0.0.1:61610: connection refused")

	s := tuitest.Failover() // no leader is elected yet, and only one node has sealed
	s.Tree.Phase = "sealing"
	s.Tree.Leader = ""
	s.Tree.Members[1].Sealed = 7
	require.Equal(t, "sealed: 1 node sealed epoch 8, 2 required; waiting for n1, n3", waits(s))
	s = tuitest.Failover() // the leader is down and one follower suspects it
	s.Tree.Epoch = 7
	s.Tree.Phase = "elected"
	s.Tree.Leader = "n1"
	for i := range s.Tree.Members {
		s.Tree.Members[i].Sealed = 7
	}
	s.Tree.Members[0].Suspect = 7
	for i := 1; i < 3; i++ {
		s.Nodes[i].Status.Leader = "n1"
	}
	require.Equal(t, "suspicion: the leader of epoch 7 is suspected by 1 node, 2 required; waiting for n1, n3", waits(s))
	s.Tree.Members = s.Tree.Members[:1]
	require.Equal(t, "members: 1 of 3 present, 2 required; waiting for n1, n3", waits(s))
}

// A rejected non-member does not degrade a complete cluster, and the checklist shows why it was
// rejected.
func TestNonMemberDoesNotAffectHealth(t *testing.T) {
	s := tuitest.Healthy()
	n := s.Nodes[2]
	n.ID = "n4"
	n.Status.Node = "n4"
	n.Status.Role = adminapi.RoleRefused
	n.Status.Reason = "n4 is a stranger: the cluster has its 3 members (n1, n2, n3)"
	s.Nodes = append(s.Nodes, n)
	derived(s)
	require.Equal(t, data.HealthHealthy, s.Health)
	checks := s.Checklist()
	require.Equal(t, data.Check{Name: "n4", State: data.CheckUnknown, Text: n.Status.Reason}, checks[len(checks)-1])
	require.Equal(t, []string{"n2", "n3"}, s.Forecast(data.ActionKill, "n1").Candidates)
}

func TestForecast(t *testing.T) {
	healthy := derived(tuitest.Healthy())
	f := healthy.Forecast(data.ActionKill, "n1")
	require.Equal(t, []string{"n2", "n3"}, f.Candidates)
	require.Equal(t, []any{2, false}, []any{f.Remaining, f.Unavailable})
	require.Contains(t, f.QuorumText, "One more failure stops the cluster")
	require.Contains(t, f.StallText, "about 100 ms")
	require.Equal(t, "n1 remains leader", healthy.Forecast(data.ActionKill, "n2").Outcome)
	require.Contains(t, healthy.Forecast(data.ActionPause, "n1").StallText, "election timeout")

	heavy := tuitest.Healthy() // weight breaks the tie
	heavy.Tree.Members[2].Weight = 5
	require.Equal(t, []string{"n3", "n2"}, derived(heavy).Forecast(data.ActionKill, "n1").Candidates)
	oldest := tuitest.Healthy() // ZooKeeper's first sequence number is 0
	oldest.Tree.Members[2].Eid = "0000000000"
	require.Equal(t, []string{"n3", "n2"}, derived(oldest).Forecast(data.ActionKill, "n1").Candidates)
	behind := derived(tuitest.CatchingUp()) // a lagging follower cannot win
	require.Equal(t, []string{"n2"}, behind.Forecast(data.ActionKill, "n1").Candidates)

	story := derived(tuitest.TwoFailovers()) // n1 is already down, and kills were measured
	f = story.Forecast(data.ActionKill, "n2")
	require.True(t, f.Unavailable)
	require.Equal(t, []string{"no leader can be elected: n1 is down", "start n1 or start n2"}, []string{f.Outcome, f.Recovery})
	measured := tuitest.Healthy()
	measured.Failovers = tuitest.CatchingUp().Failovers
	measured.Outages = tuitest.CatchingUp().Outages
	require.Contains(t, derived(measured).Forecast(data.ActionKill, "n1").StallText, "typically lasts 62 ms (1 run)")
	require.Contains(t, derived(measured).Forecast(data.ActionPause, "n1").StallText, "election timeout", "no pause was measured")
	measured.Failovers[0].Repaired = measured.Failovers[0].Detected
	require.Zero(t, derived(measured).Forecast(data.ActionKill, "n1").Runs, "a failover that waited for an operator is not counted")
	measured.Failovers[0].Repaired = time.Time{}
	measured.Failovers[0].Cause = "n3, the leader, was killed"
	require.Equal(t, 1, derived(measured).Forecast(data.ActionKill, "n1").Runs, "the wording of the cause has no effect")
	measured.Failovers[0].Compound = true
	require.Zero(t, derived(measured).Forecast(data.ActionKill, "n1").Runs, "a failover with two causes is not counted")

	away := derived(tuitest.ZooKeeperDown())
	require.Contains(t, away.Forecast(data.ActionKill, "n1").Outcome, "ZooKeeper is unreachable")
}

// A node whose disk was full stays ineligible for some time after space is freed. It is running and
// in sync, but it does not count for an election.
func TestForecastReportsIneligibleNode(t *testing.T) {
	s := tuitest.Healthy()
	s.Tree.Members[2].UnhealthyReason = "the disk of n3 is full"
	f := derived(s).Forecast(data.ActionKill, "n1")
	require.Empty(t, f.Candidates)
	require.Contains(t, f.Outcome, "n3 is temporarily ineligible (the disk of n3 is full)")
	require.Equal(t, "start n1", f.Recovery)
	require.Equal(t, []string{"n1"}, s.Forecast(data.ActionKill, "n2").Candidates, "an ineligible follower still replicates")
}

// Every menu verb has a command line and can be used in a fault plan.
func TestVerbsHaveCommandsAndFaultPlans(t *testing.T) {
	seen := map[string]bool{}
	demo := data.CLI{Flags: "--base-port 7000"}
	attached := data.CLI{Flags: "--zk h:1"}
	for _, v := range data.Verbs() {
		require.False(t, seen[v.Key], "key %s is taken", v.Key)
		seen[v.Key] = true
		require.NotEmpty(t, v.Help)
		if v.Undo != "" {
			undo, ok := data.VerbByName(v.Undo)
			require.True(t, ok, "%s is undone by %s", v.Name, v.Undo)
			require.Equal(t, v.Scope == data.ScopeCluster, undo.Scope == data.ScopeCluster)
		}
		want := "baton chaos " + v.Name + " n2 --base-port 7000"
		if v.Scope == data.ScopeCluster {
			want = "baton chaos " + v.Name + " --base-port 7000"
		}
		require.Equal(t, want, v.Command(demo, "n2", "n1"))
		f := fault.Fault{Name: v.Name, Node: "n2", At: 12500 * time.Millisecond}
		if v.Scope == data.ScopeCluster {
			f.Node = ""
		}
		plan, err := fault.ParsePlan(f.String())
		require.NoError(t, err, v.Name)
		require.Equal(t, []fault.Fault{f}, plan)
		if v.Confirm {
			require.NotEmpty(t, v.Warning(derived(tuitest.Healthy()), v.EffectiveTarget("n1")), "%s says nothing before it asks", v.Name)
		}
	}
	verbs := data.AttachedVerbs(5 * time.Second)
	require.Equal(t, "baton node kill n2 --delay 5s --zk h:1", verbs[0].Command(attached, "n2", "n1"))
	v := verbs[len(verbs)-1]
	require.Equal(t, "baton cluster transfer-leader --to n2 --zk h:1", v.Command(attached, "n2", "n1"))
	require.Equal(t, "baton cluster transfer-leader --zk h:1", v.Command(attached, "n1", "n1"), "away from the leader")
}

// A verb that changes the load applies in any node state, and its note is its only warning.
func TestLoadVerbsIgnoreNodeState(t *testing.T) {
	s := derived(tuitest.Healthy())
	s.Nodes[1].State = data.StatePaused
	v := data.Verb{Verb: fault.Verb{
		Name:    "faster",
		Scope:   data.ScopeCluster,
		Needs:   fault.NeedsNothing,
		Confirm: true,
		Note:    "Twice as much is sent.",
	}}
	ok, why := v.Applicable(s, data.TargetAll)
	require.True(t, ok, why)
	require.Equal(t, []string{"Twice as much is sent."}, v.Warning(s, data.TargetAll))
}

// The warning for a power loss depends on the sync mode.
func TestPowerLossWarningDependsOnSyncPolicy(t *testing.T) {
	say := func(verb, policy string) string {
		s := derived(tuitest.Healthy())
		s.LeaderNode().Status.Sync = policy
		v, ok := data.VerbByName(verb)
		require.True(t, ok)
		return strings.Join(v.Warning(s, v.EffectiveTarget("n1")), " ")
	}
	require.Contains(t, say("blackout", "quorum_disk"), "no confirmed message is lost")
	require.Contains(t, say("blackout", "quorum_mem"), "confirmed messages that are not yet on disk are lost")
	require.Contains(t, say("blackout", "local_disk"), "lost if the next leader has no copy of it")
	require.Contains(t, say("power-loss", "quorum_mem"), "another node has a copy")
	require.Contains(t, say("power-loss", "local_mem"), "confirmed messages that are not yet on disk are lost")

	s := derived(tuitest.Healthy())
	all, _ := data.VerbByName("start-all")
	ok, why := all.Applicable(s, data.TargetAll)
	require.False(t, ok)
	require.Equal(t, "no node is down", why)
	blackout, _ := data.VerbByName("blackout")
	ok, _ = blackout.Applicable(s, data.TargetAll)
	require.True(t, ok)
	s.Nodes[1].State = data.StatePaused
	ok, why = blackout.Applicable(s, data.TargetAll)
	require.False(t, ok)
	require.Equal(t, "n2 is paused; resume it first", why)
}

func TestQueryZKServer(t *testing.T) {
	answer := func(text string) (data.ZKServer, error) {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer ln.Close()
		go func() { // serve one request
			c, err := ln.Accept()
			if err != nil {
				return
			}
			b := make([]byte, 4)
			_, _ = c.Read(b)
			_, _ = c.Write([]byte(text))
			c.Close()
		}()
		return data.QueryZKServer(t.Context(), ln.Addr().String(), time.Minute)
	}
	s, err := answer("Zookeeper version: 3.8.0-1, built on x\n" +
		"Latency min/avg/max: 0/0.35/9\nReceived: 6\nConnections: 4\nOutstanding: 1\n" +
		"Zxid: 0x100000002\nMode: follower\x1b[2J\nNode count: 12\n")
	require.NoError(t, err)
	require.Equal(t, []any{`follower\x1b[2J`, "3.8.0-1", 4, 12}, []any{s.Mode, s.Version, s.Connections, s.NodeCount})
	s, err = answer("This ZooKeeper instance is not currently serving requests\n")
	require.NoError(t, err, "the server is not down")
	require.Equal(t, "no quorum", s.Mode)
	_, err = answer("")
	require.ErrorContains(t, err, "4lw.commands.whitelist")
}

func TestEpochsAndBallots(t *testing.T) {
	s := derived(tuitest.TwoFailovers())
	e := s.Epochs()
	require.Len(t, e, 2)
	require.Equal(t, []any{uint64(8), "n2", true}, []any{e[0].Number, e[0].Leader, e[0].To.IsZero()})
	require.Nil(t, e[0].Outage)
	require.Equal(t, []any{"n1", "kill n1", 66 * time.Millisecond}, []any{e[1].Leader, e[1].Outage.Cause, e[1].Outage.Duration})
	b, rule := data.Ballots(s.Events, 8)
	require.Len(t, b, 2)
	require.True(t, b[0].Won)
	require.Equal(t, election.RuleLongestLog, rule)
}

func TestBallotsMarkAVoteThatContradictsTheRule(t *testing.T) {
	seal := func(node, position string) adminapi.Event {
		return adminapi.Event{Kind: adminapi.KindSealed, Node: node, Epoch: 2, Fields: map[string]string{"position": position}}
	}
	result := map[string]string{"leader": "n2", "rule": string(election.RuleLongestLog)}
	for position, want := range map[string]bool{"19": false, "20": true, "21": true} {
		events := []adminapi.Event{
			seal("n2", "20"), seal("n3", "10"), {Kind: adminapi.KindElected, Epoch: 2, Fields: result}, seal("n1", position),
		}
		ballots, _ := data.Ballots(events, 2)
		require.Equal(t, want, ballots[0].Uncounted, position)
		require.False(t, ballots[1].Uncounted || ballots[2].Uncounted)
	}
}
