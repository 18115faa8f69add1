package overview

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/lesson"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/repl/election"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/style"
	"baton/tui/tuitest"
)

func TestGolden(t *testing.T) {
	for _, state := range []string{
		"healthy", "catching-up", "failover", "failed-over", "no-quorum", "zk-down", "paused",
		"stale", "attached", "starting", "empty", "partitioned", "one-node", "five-nodes",
	} {
		pagetest.GoldenSizes(t, Screen, state, state)
	}
	pagetest.GoldenSizes(t, Screen, "activemq", "activemq")
	pagetest.New(t, Screen, "no-quorum", 80, 24).Send(page.OpenMsg{View: problemsView}).Golden("problems")
}

func TestShortOutageDoesNotHideALongerOne(t *testing.T) {
	d := pagetest.New(t, Screen, "attached", 80, 24)
	s := d.Context.Snap
	s.Outages = []failover.Outage{
		{Start: s.At.Add(-48 * time.Hour), Duration: time.Hour},
		{Start: s.At.Add(-8 * time.Hour), Duration: 21 * time.Second, Accuracy: failover.About},
	}
	require.NotContains(t, d.View(), "A longer outage")
	s.Outages = append(s.Outages, failover.Outage{Start: s.At.Add(-time.Hour), Duration: 44 * time.Millisecond})
	require.Contains(t, d.View(), "A longer outage (about 21.0 s)")
}

func TestGoldenSizes(t *testing.T) {
	pagetest.New(t, Screen, "catching-up", 46, 12).Golden("small")
	pagetest.New(t, Screen, "failover", 46, 12).Golden("small-failover")
	pagetest.New(t, Screen, "healthy", 60, 16).Golden("narrow")
	pagetest.New(t, Screen, "catching-up", 100, 30).Golden("middle")
	pagetest.New(t, Screen, "catching-up", 200, 60).Golden("wide")
}

func TestScreenFillsItsHeight(t *testing.T) {
	for _, nodes := range []int{1, 2, 5, 9, 99} {
		d := pagetest.New(t, Screen, "no-quorum", 80, 24)
		f := d.Context.Frame
		f.Snap.Nodes = slices.Repeat(f.Snap.Nodes[:1], nodes)
		for _, f.DialogRows = range []int{0, 5, 30} {
			for f.H = 0; f.H <= 60; f.H += batontest.Stride(7) {
				for _, listOpen := range []bool{false, true} {
					p := &Page{ctx: d.Context, listOpen: listOpen}
					require.Len(t, p.render(f).lines, f.H, "%d nodes, %d rows of a dialog", nodes, f.DialogRows)
				}
			}
		}
	}
}

func TestGoldenThemes(t *testing.T) {
	check := func(name, state string, w, h int, level style.Level, ascii bool) {
		d := pagetest.New(t, Screen, state, w, h)
		d.Context.Theme = style.New(level, false, ascii)
		d.Golden(name)
	}
	check("ascii", "catching-up", 80, 24, style.Plain, true)
	check("ascii-failover", "failover", 140, 40, style.Plain, true)
	check("mono", "failed-over", 80, 24, style.Mono, false)
	check("colour", "failover", 80, 24, style.Colour, false)
	check("colour", "catching-up", 140, 40, style.Colour, false)
}

func TestStalledCatchUpHasNoEstimate(t *testing.T) {
	d := pagetest.New(t, Screen, "catching-up", 80, 24)
	s := d.Context.Snap
	require.Equal(t, 1, strings.Count(d.View(), "%"))
	require.Equal(t, 1, strings.Count(d.View(), "about 4s left"))

	c := s.Nodes[2].Follower.CatchUp
	c.ETASecs, c.Stalled = 0, true
	s.Derive()
	require.NotContains(t, d.View(), "s left")
	require.Contains(t, d.View(), "cannot catch up")
}

// The notice must fit beside the plaintext warnings, which an imported cluster also has.
func TestAnonymousAccessIsShown(t *testing.T) {
	d := pagetest.New(t, Screen, "attached", 80, 24)
	require.NotContains(t, d.View(), "anonymous")
	d.Context.Snap.Nodes[0].Status.Security.Plain = []string{"openwire", "stomp"}
	d.Context.Snap.Nodes[2].Status.Users = &adminapi.Users{Anonymous: &adminapi.AnonymousAccess{User: "guest"}}
	require.Contains(t, d.View(), "anonymous access is on; n1 accepts connections without TLS")
}

// rowOf returns the index of the first row that matches a pattern, or -1.
func rowOf(view, pattern string) int {
	return slices.IndexFunc(strings.Split(view, "\n"), regexp.MustCompile(pattern).MatchString)
}

func TestLanesKeepTheirPlaces(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {100, 30}, {140, 40}} {
		places := func(state string, msgs ...tea.Msg) (rows []int) {
			view := pagetest.New(t, Screen, state, size[0], size[1]).Send(msgs...).View()
			for _, part := range []string{"^│.. n1 ", "^│.. n3 ", "^│.election"} {
				rows = append(rows, rowOf(view, part))
			}
			return rows
		}
		want := places("healthy")
		require.NotContains(t, want, -1)
		for _, state := range []string{"failover", "failed-over", "no-quorum", "catching-up", "zk-down", "attached", "starting"} {
			require.Equal(t, want, places(state), "%s at %v", state, size)
		}
		require.Equal(t, want, places("no-quorum", page.OpenMsg{View: problemsView}), "the problem list at %v", size)
	}
}

func TestWorstProblemIsAlwaysVisible(t *testing.T) {
	for _, state := range []string{"no-quorum", "failed-over", "partitioned", "catching-up", "zk-down", "stale"} {
		for h := 8; h <= 50; h++ {
			d := pagetest.New(t, Screen, state, 80, h)
			d.Context.Snap.Faults = slices.Repeat([]data.Fault{{Action: "delay", Target: "n3"}}, 40)
			worst := d.Context.Snap.Problems[0]
			require.Contains(t, d.View(), worst.Severity.Label()+" "+worst.Label+" "+worst.Cause[:10], "%s in %d rows", state, h)
		}
	}
}

func TestFailoverIsNamedAfterItHasLeftTheAxis(t *testing.T) {
	require.Contains(t, pagetest.New(t, Screen, "catching-up", 80, 24).View(), "kill n3 14m00s ago: 62 ms outage")
}

func TestLongNodeIDsStayDistinct(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	for i := range d.Context.Snap.Nodes {
		d.Context.Snap.Nodes[i].ID = fmt.Sprintf("broker-prod-%d-eu-west-1.example", i+1)
	}
	require.Regexp(t, "(?s)prod-1-.*prod-2-.*prod-3-", d.View())
}

func TestCursorFollowsTheLeaderUntilTheUserMovesIt(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	show := func(state string) string {
		d.Context.Snap = tuitest.MustState(state)
		d.Context.Live = d.Context.Snap
		return d.Send(page.SnapshotMsg{}).View()
	}
	require.Contains(t, show("failed-over"), "▸● n2")
	d.Send(page.Down)
	require.Contains(t, show("healthy"), "▸○ n3")
	d.Send(page.Up, page.Up)
	require.Contains(t, show("failed-over"), "▸● n2")
}

func TestClickSelectsTheLaneOrProblemUnderIt(t *testing.T) {
	d := pagetest.New(t, Screen, "no-quorum", 80, 24)
	click := func(pattern string) string { return d.Send(page.ClickMsg{X: 30, Y: rowOf(d.View(), pattern)}).View() }
	require.Contains(t, click("^│.. n3"), "▸✗ n3")
	require.Contains(t, click("^│ orders"), "▸orders")
	require.Contains(t, click("CRIT"), "─ problems")
}

func TestInjectedFaultsAreListed(t *testing.T) {
	for _, state := range []string{"healthy", "failover", "failed-over", "catching-up"} {
		d := pagetest.New(t, Screen, state, 80, 24)
		d.Context.Snap.Faults = []data.Fault{{Action: "delay", Target: "n3"}}
		require.Contains(t, d.View(), "Injected: n3's links are delayed by 200 ms", state)
		d.Context.Snap.Faults = append(d.Context.Snap.Faults, data.Fault{Action: "slow-disk"}, data.Fault{Action: "cut", Target: "n1"})
		require.Contains(t, d.View(), "Injected: delay n3, slow-disk, cut n1", state)
	}
	require.NotContains(t, pagetest.New(t, Screen, "healthy", 80, 24).View(), "Injected")
}

func TestProblemIsListedAfterFailoverOnSmallTerminal(t *testing.T) {
	require.Contains(t, pagetest.New(t, Screen, "failed-over", 80, 24).View(), "one more failure loses quorum")
}

func TestHintNamesWhatBlocksTheElection(t *testing.T) {
	d := pagetest.New(t, Screen, "failover", 80, 24)
	s := d.Context.Snap
	down := tuitest.ZooKeeperDown()
	s.Tree = down.Tree
	for i := 1; i < len(s.Nodes); i++ {
		s.Nodes[i].Status.ZooKeeper = down.Nodes[i].Status.ZooKeeper
	}
	s.Derive()
	d.Context.Hints.Undo = "start n1"
	require.Regexp(t, "Next: .*ZooKeeper", d.View())
}

// The event of a promotion can arrive before the first status of the new leader.
func TestHintOffersNoRestartWhileTheHeaderShowsAFailover(t *testing.T) {
	d := pagetest.New(t, Screen, "failover", 80, 24)
	s := d.Context.Snap
	s.Failovers = tuitest.FailedOver().Failovers
	run := s.LastFailover()
	s.NodeByID(run.LeaderAfter).SeenAt = run.Promoted.Add(-time.Millisecond)
	s.Derive()
	require.Nil(t, s.ActiveFailover())
	require.Equal(t, data.HealthFailover, s.Health)
	d.Context.Hints.Undo = "start n1"
	require.Contains(t, d.View(), "Next: watch the election")
}

func TestHintOffersNoRestartAfterTheLossOfTwoDisks(t *testing.T) {
	d := pagetest.New(t, Screen, "failover", 80, 24)
	s := d.Context.Snap
	s.Tree.View = election.View{
		Exists: true,
		Cluster: election.Cluster{
			ID:       "demo",
			Replicas: 3,
			Members:  map[string]string{"n1": "old", "n2": "old", "n3": "old"},
			Epoch:    7,
			Phase:    election.PhaseElected,
			Leader:   "n1",
		},
	}
	for i := 1; i < len(s.Nodes); i++ {
		s.Nodes[i].Status.Incarnation = "new"
	}
	s.Derive()
	d.Context.Hints.Undo = "start n1"
	require.Regexp(t, "Next: .*forced recovery", d.View())
}

func TestHintLeadsThroughTheTour(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	show := func(s *data.Snapshot, undo string) string {
		s.Failovers = s.Failovers[max(0, len(s.Failovers)-1):]
		s.Derive()
		d.Context.Snap = s
		d.Context.Live = s
		d.Context.Hints.Undo = undo
		return d.Send(page.SnapshotMsg{}).View()
	}
	require.Contains(t, d.View(), "x  then  k  then  y  to kill the leader")
	require.Contains(t, d.Send(page.Down).View(), "select the leader n1")
	require.Contains(t, show(tuitest.FailedOver(), "start n1"), "A  to replay")
	d.Context.Replay = []page.ReplayStep{{Text: "step"}}
	require.Contains(t, d.Send(page.SnapshotMsg{}).View(), "esc  to return")
	d.Context.Replay = nil
	require.Contains(t, d.View(), "U  to restart n1")
	require.Contains(t, show(tuitest.CatchingUp(), ""), "watch the lag of n3")
	wiped := tuitest.CatchingUp()
	wiped.Nodes[2].Status.Role = adminapi.RoleLearner
	require.Contains(t, show(wiped, ""), "watch the lag of n3")
	recovered := tuitest.Healthy()
	recovered.Failovers = tuitest.CatchingUp().Failovers
	recovered.Outages = tuitest.CatchingUp().Outages
	require.Contains(t, show(recovered, ""), "7  to start the first lesson")
	recovered.Lesson = &data.Lesson{Book: []lesson.CatalogEntry{{Passed: true}, {}}}
	require.Contains(t, show(recovered, ""), "7  to start the next lesson")
	recovered.Lesson.Name = "first"
	recovered.Lesson.Steps = make([]lesson.StepView, 1)
	require.Contains(t, show(recovered, ""), "7  to continue the lesson")
	recovered.Lesson.Step = 1
	require.Contains(t, show(recovered, ""), "7  to start the next lesson")
	recovered.Lesson.Book[1].Passed = true
	require.Contains(t, show(recovered, ""), "you have passed all lessons")
	recovered.Lesson = nil
	require.NotContains(t, pagetest.New(t, Screen, "attached", 80, 24).View(), "Next:")
}

func TestHintNamesTheSecondKillOnlyDuringTheLongCatchUp(t *testing.T) {
	show := func(change func(*data.Snapshot), msgs ...tea.Msg) string {
		d := pagetest.New(t, Screen, "catching-up", 80, 24)
		s := d.Context.Snap
		s.Links = []data.Link{{Kind: data.LinkReplication, From: "n3", To: "n1", CatchUp: true, LongCatchUp: true}}
		change(s)
		s.Derive()
		d.Context.Hints.Undo = ""
		return d.Send(msgs...).View()
	}
	const kill = "x  then  k  then  y  to kill the leader during this catch-up"
	twoSteps := make([]lesson.StepView, 2)
	require.Contains(t, show(func(*data.Snapshot) {}), kill)
	require.Contains(t, show(func(*data.Snapshot) {}, page.Down), "to kill it during this catch-up")
	require.Contains(t, show(func(s *data.Snapshot) { s.Lesson = &data.Lesson{Name: "done", Steps: twoSteps, Step: 2} }), kill)
	for name, change := range map[string]func(*data.Snapshot){
		"a short catch-up":     func(s *data.Snapshot) { s.Links[0].LongCatchUp = false },
		"the node starts":      func(s *data.Snapshot) { s.Nodes[2].Status.Role = adminapi.RoleStarting },
		"a lesson has begun":   func(s *data.Snapshot) { s.Lesson = &data.Lesson{Name: "begun", Steps: twoSteps} },
		"no quorum would stay": func(s *data.Snapshot) { s.ProcessByName("n2").State = data.ProcessExited },
	} {
		require.NotContains(t, show(change), "to kill", name)
	}
}

func TestOverviewHasNoPositionsOrZnodeNumbers(t *testing.T) {
	d := pagetest.New(t, Screen, "catching-up", 200, 60)
	require.NotRegexp(t, `\d{10}|1 048 210|pid|rss|cpu`, d.View())
}

func TestTextDoesNotRepeatTheTimeline(t *testing.T) {
	view := pagetest.New(t, Screen, "failed-over", 140, 40).View()
	require.Equal(t, 1, strings.Count(view, "66 ms"), view)
	require.NotContains(t, view, "Injected")
	require.Len(t, strings.Split(view, "\n")[rowOf(view, "^╰")+1:], 4)
}

func TestOneRowSaysThatProducersAreBlocked(t *testing.T) {
	for name, fill := range map[string]func(*adminapi.Status){
		"leader's disk": func(s *adminapi.Status) { s.DiskShortage.HeadroomBytes = 256 << 20 },
		"followers' disks": func(s *adminapi.Status) {
			s.DiskShortage = adminapi.DiskShortage{Nodes: []string{"n2", "n3"}, HeadroomBytes: 256 << 20}
		},
		"store": func(s *adminapi.Status) { s.Usage.Store = adminapi.Utilization{Used: 100 << 20, Limit: 100 << 20} },
	} {
		f := pagetest.New(t, Screen, "healthy", 80, 24).Context.Frame
		fill(&f.Snap.Nodes[0].Status)
		f.Snap.Derive()
		rows := new(problemList).summaryRows(f, 1, false)
		require.Len(t, rows, 1, name)
		assert.Contains(t, rows[0].text, "producers are blocked", name)
	}
}
