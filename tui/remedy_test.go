package tui

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/health"
	"baton/tui/data"
	"baton/tui/page/pagetest"
	"baton/tui/tuitest"
)

// withSymptoms returns an attached cluster whose leader has reported the symptoms for two minutes.
func withSymptoms(symptoms ...adminapi.Symptom) *data.Snapshot {
	s := tuitest.MustState("attached")
	leader := &s.LeaderNode().Status
	leader.History = adminapi.History{}
	for _, x := range symptoms {
		x.Since = leader.Now.Add(-2 * time.Minute)
		leader.History.Symptoms = append(leader.History.Symptoms, x)
		if q := s.QueueByName(x.Name); q != nil {
			q.Symptom = x.Kind
			q.Paused = x.Kind == string(health.QueuePaused)
		}
	}
	s.Derive()
	return s
}

var (
	stalledConsumer = adminapi.Symptom{
		Kind:     string(health.ConsumerStalled),
		Name:     "orders",
		Client:   "billing-7",
		Messages: 20,
		Prefetch: 20,
	}
	deadLetters = adminapi.Symptom{
		Kind:     string(health.DeadLettering),
		Name:     "DLQ",
		Origin:   "payments",
		Details:  "NACK by pay-1",
		Messages: 276,
		Rate:     2.3,
	}
	pausedQueue = adminapi.Symptom{Kind: string(health.QueuePaused), Name: "payments", Messages: 88}
)

func TestEnterOpensCauseAndNextAction(t *testing.T) {
	for _, c := range []struct {
		snap                  *data.Snapshot
		cause, screen, remedy string
	}{
		{
			withSymptoms(stalledConsumer),
			"orders stalled for 2m00s: billing-7",
			"clients",
			"$ baton client disconnect billing-7 --cluster prod",
		},
		{withSymptoms(deadLetters), "from payments (NACK by pay-1)", "queue", "Inspect the dead letters."},
		{withSymptoms(pausedQueue), "payments paused", "queue", "$ baton queue resume payments --cluster prod"},
		{
			withSymptoms(adminapi.Symptom{Kind: string(health.OldTransaction), Name: "1:bb:02"}),
			"transaction prepared",
			"transactions",
			"prepared transactions",
		},
		{tuitest.MustState("paused"), "n3 paused", "logs", "Start or reconnect n3."},
		{tuitest.MustState("no-quorum"), "CRIT cluster no quorum", "election", "Start or reconnect n2 or n3."},
		{tuitest.MustState("zk-down"), "CRIT zookeeper unreachable", "election", "Start or reconnect ZooKeeper"},
	} {
		cfg := configFor(plain(), c.snap)
		cfg.Queues = &pagetest.Queues{}
		cfg.CLI.Flags = "--cluster prod"
		m := startModelWith(screens, cfg, c.snap, 80, 24)
		require.Contains(t, m.View(), c.cause)
		require.NotContains(t, m.View(), "HEALTHY")
		if c.snap.Launched {
			press(m, "!")
		}
		settle(t, m, "enter")
		require.Equal(t, c.screen, m.ctx.Screen, c.cause)
		require.Contains(t, m.View(), c.remedy)
	}
}

func TestProblemCommandSelectsTheDemo(t *testing.T) {
	clip := &clipboard{}
	cfg := Config{Theme: plain(), Queues: &pagetest.Queues{}, Clipboard: clip}
	cfg.CLI.Flags = "--base-port 7000"
	cfg.CLI.DemoFlags = "--zk h:7000"
	settle(t, startModelWith(screens, cfg, withSymptoms(pausedQueue), 80, 24), "enter", "Y")
	require.Equal(t, "baton queue resume payments --zk h:7000", clip.text(t))
}

func TestRemedyPaneFollowsTheProblem(t *testing.T) {
	queues, clip := &pagetest.Queues{}, &clipboard{}
	m := startModelWith(screens, Config{Theme: plain(), Queues: queues, Clipboard: clip},
		withSymptoms(stalledConsumer, pausedQueue), 80, 24)
	require.Regexp(t, `orders .* STALLED`, m.View())
	settle(t, m, "down")
	m.Update(snapshotMsg{snap: withSymptoms(stalledConsumer, deadLetters, pausedQueue)})
	settle(t, m, "enter")
	require.Contains(t, m.View(), "Z resume delivery", "the cursor stayed on the paused queue")
	settle(t, m, "Y", "Z")
	require.Equal(t, "baton queue resume payments", clip.text(t))
	require.Equal(t, []string{`resume payments [] to=""`}, mutatingCalls(queues))

	m.Update(snapshotMsg{snap: withSymptoms()})
	require.Contains(t, m.View(), "no longer reported")
	settle(t, m, "esc")
	require.Contains(t, m.View(), "HEALTHY")
	require.NotContains(t, m.View(), "no longer reported")
	require.Equal(t, "n1", m.router.currentState().Node)
}

func TestRemedyPaneFitsTheRemediesOfLimits(t *testing.T) {
	for setting, command := range map[string]string{
		health.SettingQueues:      "baton queue list",
		health.SettingDurables:    "baton subscription list",
		health.SettingConnections: "baton client list",
		health.SettingConsumers:   "baton client list",
	} {
		symptom := adminapi.Symptom{Kind: string(health.LimitNear), Name: setting, Details: "80000 of 100000"}
		m := startModel(Config{Theme: plain()}, withSymptoms(symptom), 80, 24)
		press(m, "!", "enter")
		require.Contains(t, m.View(), "$ "+command, "the command is the last line of the pane")
	}
}

func TestProblemListScrolls(t *testing.T) {
	var symptoms []adminapi.Symptom
	for name := range strings.FieldsSeq("a b c d e f g h last") {
		symptoms = append(symptoms, adminapi.Symptom{Kind: string(health.QueuePaused), Name: name})
	}
	m := startModel(Config{Theme: plain()}, withSymptoms(symptoms...), 80, 24)
	require.Contains(t, m.View(), "! 5 more")
	press(m, "!", "end")
	require.Contains(t, m.View(), "▸ WARN last")
}

func TestProblemCommandKeepsEscapedName(t *testing.T) {
	snap := withSymptoms(adminapi.Symptom{Kind: string(health.QueuePaused), Name: "a\u200d\\u202eb"})
	require.Equal(t, "baton queue resume 'a\u200d\\u202eb'", snap.Problems[0].Command)
}

func TestStaleLeaderIsNotDrawnAsTheLeader(t *testing.T) {
	snap := tuitest.MustState("healthy")
	old := &snap.NodeByID("n2").Status
	old.Role, old.Epoch = adminapi.RoleLeader, old.Epoch-1
	snap.Derive()
	view := startModel(Config{Theme: plain()}, snap, 140, 40).View()
	require.Equal(t, 1, strings.Count(view, "LEADER  12 clients"))
	require.Contains(t, view, "STALE LEADER")
	require.Contains(t, view, "replaced by a newer leader")
}

func TestFirstScreenWhenNoNodeResponds(t *testing.T) {
	snap := tuitest.MustState("attached")
	for i, n := range snap.Nodes {
		snap.Nodes[i] = data.Node{
			ID:      n.ID,
			Admin:   n.Admin,
			Error:   "x509: unknown authority",
			Failure: adminapi.NodeUntrusted,
		}
	}
	snap.Derive()
	require.Len(t, snap.Problems, 1)
	require.Regexp(t, "certificate not trusted.*x509: unknown authority", snap.Problems[0].Cause)

	snap.Tree.Members = nil
	for i := range snap.Nodes {
		snap.Nodes[i].Failure = adminapi.NodePortClosed
	}
	snap.Derive()
	view := startModel(Config{Theme: plain()}, snap, 80, 24).View()
	require.Contains(t, view, "NO QUORUM")
	require.Contains(t, view, "0 of 3 nodes reachable")
}

func TestEnterSelectsNoUnrelatedRow(t *testing.T) {
	stalled := func(client, remote string) adminapi.Symptom {
		return adminapi.Symptom{Kind: string(health.ConsumerStalled), Name: "orders", Client: client, Remote: remote}
	}
	summary := func(kind health.Kind) *data.Snapshot {
		s := withSymptoms()
		s.LeaderNode().Status.History.Omitted = map[string]int{string(kind): 5}
		s.Derive()
		return s
	}
	symptom := func(kind health.Kind, name, origin string) *data.Snapshot {
		return withSymptoms(adminapi.Symptom{Kind: string(kind), Name: name, Origin: origin})
	}
	selectedRow := regexp.MustCompile(`│▸ `)
	for name, c := range map[string]struct {
		snap   *data.Snapshot
		action string // key of an action on the selected row
	}{
		"client has left":             {withSymptoms(stalled("gone", "")), "d"},
		"another client has the name": {withSymptoms(stalled("billing-2", "10.0.0.1:1")), "d"},
		"refused clients":             {symptom(health.ClientsRefused, "shop", ""), "d"},
		"connection churn":            {symptom(health.ConnectionChurn, "10.0.0.1", ""), "d"},
		"topic is gone":               {symptom(health.TopicDropping, "gone", ""), "r"},
		"transaction has ended":       {symptom(health.OldTransaction, "1:cc:03", ""), "c"},
		"dead letters are gone":       {symptom(health.DeadLettering, "DLQ", "orders"), "R"},
		"several queues":              {summary(health.QueuePaused), "enter"},
		"several topics":              {summary(health.TopicDropping), "r"},
		"several transactions":        {summary(health.OldTransaction), "b"},
		"ZooKeeper":                   {tuitest.MustState("zk-down"), "enter"},
	} {
		t.Run(name, func(t *testing.T) {
			m := startModelWith(screens, Config{Theme: plain(), Queues: &pagetest.Queues{}}, c.snap, 140, 40)
			settle(t, m, "!", "enter")
			screen := m.ctx.Screen
			require.NotRegexp(t, selectedRow, m.View())
			settle(t, m, c.action)
			require.Equal(t, screen, m.ctx.Screen)
			require.NotRegexp(t, `will be redelivered|decision is permanent|Fix the cause first`, m.View())
		})
	}
}

func TestEnterSelectsTheBlockOfAProblem(t *testing.T) {
	queues := &pagetest.Queues{Blocked: []adminapi.Block{{ID: 4, ClientID: "shop"}, {ID: 9, ClientID: "billing"}}}
	snap := withSymptoms(health.BlockSymptom(queues.Blocked[1]))
	m := startModelWith(screens, Config{Theme: plain(), Launched: true, Queues: queues}, snap, 80, 24)
	settle(t, m, "!", "enter")
	require.Contains(t, m.View(), "u lift the selected block")
	settle(t, m, "u", "y")
	require.Equal(t, []string{"unblock 9"}, mutatingCalls(queues))
}

func TestEnterSelectsTheLaggingFollower(t *testing.T) {
	m := startModelWith(screens, Config{Theme: plain()}, tuitest.MustState("catching-up"), 80, 24)
	settle(t, m, "!", "enter")
	require.Equal(t, "replication", m.ctx.Screen)
	require.Equal(t, "n3", m.router.currentState().Node)
}

func TestConsoleShowsTheErrorOfAnExitedNode(t *testing.T) {
	const message = "address already in use"
	snap := tuitest.MustState("failed-over")
	snap.Processes[0].Error = message
	snap.Derive()
	require.Contains(t, snap.Problems[0].Cause, message)
	m := startModelWith(screens, Config{Theme: plain()}, snap, 80, 24)
	settle(t, m, "!", "enter")
	require.Contains(t, m.View(), "exited with an error: "+message)
}

func TestRemedyPaneKeepsTheSpacesOfACommand(t *testing.T) {
	for _, name := range []string{"late  orders", "a\u3000b"} {
		m := startModel(Config{Theme: plain()}, withSymptoms(adminapi.Symptom{Kind: string(health.QueuePaused), Name: name}), 80, 24)
		press(m, "!", "enter")
		require.Contains(t, m.View(), "$ baton queue resume '"+name+"'")
	}
}

func TestRemedyOmitsAdviceThatIsInForce(t *testing.T) {
	remedy := func(kind health.Kind, setting string, inForce ...string) string {
		symptom := adminapi.Symptom{Kind: string(kind), Name: setting, Setting: setting, Operation: string(health.Sends), InForce: inForce}
		return withSymptoms(symptom).Problems[0].Remedy
	}
	for _, kind := range []health.Kind{health.LimitNear, health.ClientsRefused} {
		require.Contains(t, remedy(kind, health.SettingQueues), "Set inactive-timeout")
		require.Contains(t, remedy(kind, health.SettingQueues), "baton queue delete --pattern")
		require.NotContains(t, remedy(kind, health.SettingQueues, health.KeyInactiveTimeout), "Set inactive-timeout")
		require.Contains(t, remedy(kind, health.SettingQueues, health.KeyInactiveTimeout), "add expiry")
		require.NotContains(t, remedy(kind, health.SettingQueues, health.KeyInactiveTimeout, health.KeyExpiry), "expiry")
		require.NotContains(t, remedy(kind, health.SettingDurables, health.KeyOfflineTimeout), "Set offline-timeout")
		require.Contains(t, remedy(kind, health.SettingConsumers), "baton client disconnect --user")
	}
}
