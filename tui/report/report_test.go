package report_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"baton/demo/runreport"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/data"
	"baton/tui/report"
	"baton/tui/tuitest"
)

func TestReportNamesItsTimeZone(t *testing.T) {
	for offset, want := range map[int]string{0: "00:00:00 UTC", 8 * 3600: "08:00:00 UTC+08:00"} {
		at := time.Unix(0, 0).In(time.FixedZone("", offset))
		r := runreport.Report{From: at, To: at}
		require.Contains(t, r.Text(), want+" ")
		require.Contains(t, r.Markdown(), want+".")
	}
}

func TestReportSaysWhatItsTotalsCover(t *testing.T) {
	s := tuitest.MustState("healthy")
	check := func(want string) {
		r := report.New(s, nil, s.At)
		require.Contains(t, r.Text(), want)
		require.Contains(t, r.Markdown(), want)
	}
	check("Messages since the start of the demo")
	s.Ledger.Restarted = true
	check("Messages since the start of the last lesson on this cluster")
	s.Lesson = &data.Lesson{ClusterFlags: "--zk 127.0.0.1:1"}
	check("Messages since the start of the last lesson, which has its own cluster")
}

func TestReportDescribesFailover(t *testing.T) {
	s := tuitest.TwoFailovers()
	s.Derive()
	r := report.New(s, s.Events, s.Events[0].At)
	require.Equal(t, "degraded", r.Health)
	require.Len(t, r.Failovers, 2)
	f := r.Failovers[1]
	require.Equal(t, []any{"kill n1", "n1", "n2", 66.0}, []any{f.Cause, f.LeaderBefore, f.LeaderAfter, *f.TotalMS})
	for _, p := range f.Phases {
		require.NotEmpty(t, p.Why)
	}
	require.Equal(t, f.TotalMS, f.Phases[failover.PhasePromoted].AtMS)
	require.Equal(t, []runreport.Ballot{
		{Node: "n2", Position: 1048210, LastEpoch: 7, Won: true},
		{Node: "n3", Position: 1048208, LastEpoch: 7},
	}, f.Candidates)
	require.Contains(t, f.Phases[0].Why, "n2 detected the failure first")
	require.Contains(t, f.Phases[1].Why, "n2 at 1048210")
	require.Equal(t, []runreport.Action{{
		At:      s.Events[1].At,
		Text:    "kill n1",
		Command: "baton chaos kill n1",
		Plan:    "--fault kill:n1@14m0s",
	}}, r.Actions)
	require.Equal(t, runreport.ActionStats{
		Action:   "kill",
		Runs:     2,
		MinMS:    62,
		MedianMS: 64,
		MaxMS:    66,
	}, r.Compared[0])
	require.Empty(t, r.Problems)

	text, md := r.Text(), r.Markdown()
	require.Contains(t, text, "Failover: kill n1, n1 to n2, epoch 7 to 8, 66 ms outage")
	for _, want := range []string{"kill n1: 66 ms outage", "confirmed 418203", "--fault kill:n1@14m0s"} {
		require.Contains(t, text, want)
	}
	for line := range strings.Lines(text) {
		require.LessOrEqual(t, utf8.RuneCountInString(strings.TrimSuffix(line, "\n")), 80, line)
	}
	require.Contains(t, md, "| suspected | 12 ms |")
	b, err := json.Marshal(r)
	require.NoError(t, err)
	require.Contains(t, string(b), `"first receipt"`)
}

func TestCleanShutdownIsNotAFailure(t *testing.T) {
	for _, action := range []string{"stop", "restart"} {
		s := tuitest.TwoFailovers()
		s.Derive()
		s.Failovers[1].Action = action
		r := report.New(s, s.Events, s.Events[0].At)
		explanation := r.Failovers[1].Phases[0].Why
		require.Contains(t, explanation, "clean shutdown")
		require.NotContains(t, explanation, "failure")
	}
}

func TestReportListsLossAndUnfinishedFailover(t *testing.T) {
	s := tuitest.TwoFailovers()
	s.Ledger.Lost, s.Ledger.Duplicates = 2, 1
	s.Failovers = append(s.Failovers, failover.Run{
		ID:           3,
		Action:       "pause",
		Cause:        "pause n2",
		Fault:        s.At.Add(-60e9),
		LeaderBefore: "n2",
		EpochBefore:  8,
	},
		failover.Run{ID: 4, Cause: "suspected", Fault: s.At.Add(-50e9), Alarm: true})
	s.Outages = append(s.Outages, failover.Outage{Start: s.At.Add(-time.Minute), Ongoing: true, EpochBefore: 8})
	s.Derive()
	r := report.New(s, s.Events, s.At)
	require.Len(t, r.Failovers, 3, "a false alarm is no failover")
	require.Nil(t, r.Failovers[2].TotalMS)
	require.Equal(t, []string{
		"2 confirmed messages were lost",
		"1 message was delivered twice",
		"the report ends during an outage",
		"no send was confirmed after a failover (pause n2)",
	}, r.Problems)
	require.Contains(t, r.Text(), "! 2 confirmed messages were lost")
}

// Text from a node must not be able to inject a table row.
func TestMarkdownEscapesUntrustedText(t *testing.T) {
	s := tuitest.TwoFailovers()
	s.Failovers[1].Cause = "kill n1 | <b> | `x`\n| a | b |"
	s.Outages[1].Cause = s.Failovers[1].Cause
	s.Derive()
	md := report.New(s, s.Events, s.At).Markdown()
	require.NotContains(t, md, "<b>")
	for line := range strings.SplitSeq(md, "\n") {
		require.False(t, strings.HasPrefix(line, "| a |"), line)
	}
}

func TestComparisonOmitsRepairedFailovers(t *testing.T) {
	s := tuitest.TwoFailovers()
	s.Failovers[0].Repaired = s.Failovers[0].Detected
	s.Outages[1].Duration = 70 * time.Millisecond
	require.Equal(t, []runreport.ActionStats{{Action: "kill", Runs: 1, MinMS: 70, MedianMS: 70, MaxMS: 70}}, report.Compare(s))
}

func TestReportListsEveryKindOfOutage(t *testing.T) {
	s := tuitest.MustState("past-outages")
	s.Outages = append(s.Outages, failover.Outage{Start: s.At.Add(-3 * time.Second), Accuracy: failover.AtLeast, Ongoing: true})
	r := report.New(s, s.Events, s.At)
	for _, want := range []string{
		"unknown cause: outage of unknown duration, leader ? to n2",
		"all nodes went down: about 28.0 s outage, leader n2 again",
		"n2 lost its quorum: 15.0 s outage, leader n2 stayed (missing: n1, n3)",
		"n3 froze: 4.80 s outage, leader n3 to n1",
		"at least 3.00 s outage so far",
		"the report ends during an outage",
	} {
		require.Contains(t, r.Text(), want)
		require.Contains(t, r.Markdown(), want)
	}
	require.Nil(t, r.Outages[0].DurationMS)
	require.Equal(t, 4800.0, *r.Outages[4].DurationMS)
}

func TestReportListsClientImpact(t *testing.T) {
	s := tuitest.MustState("client-impact")
	s.Failovers[1].Clients.Clients[2].Name = "a|b"
	r := report.New(s, s.Events, s.At)
	require.Contains(t, r.Text(), "clients: 4 of 5 returned, slowest after 1.24 s")
	require.Regexp(t, `STOMP 127.0.0.1 +to tasks +not returned \? +- +-\n`, r.Text())
	require.Contains(t, r.Text(), failover.Legend)
	require.Contains(t, r.Markdown(), `| a\|b | from tasks | 160 ms | - | up to 12 |`)
	b, err := json.Marshal(r)
	require.NoError(t, err)
	require.Contains(t, string(b), `"resent":{"accuracy":"unknown"}`, "an unknown count has no value")
}

// A recording can contain any number of events, and any number in a field.
func TestReportOfCraftedSnapshotIsBounded(t *testing.T) {
	s := tuitest.TwoFailovers()
	s.Lesson = &data.Lesson{Name: "failover", Step: -5}
	run := s.LastFailover()
	var events []adminapi.Event
	for i := range 2000 {
		events = append(events, adminapi.Event{
			At:     run.Fault,
			Kind:   adminapi.KindSealed,
			Epoch:  run.Epoch,
			Node:   strconv.Itoa(i) + strings.Repeat("x", 8000),
			Fields: map[string]string{"position": strings.Repeat("9", 8000)},
		})
	}
	require.Less(t, len(report.New(s, events, s.At).Text()), 200_000)
}

// After a blackout, the old leader can be the first node that asks for an election.
func TestOldLeaderDoesNotDetectItsOwnFailure(t *testing.T) {
	s := tuitest.TwoFailovers()
	run := *s.LastElection()
	run.Action = "blackout"
	events := []adminapi.Event{{At: run.Detected, Node: run.LeaderBefore, Kind: adminapi.KindSuspected, Epoch: run.EpochBefore}}
	why := report.NewFailover(run, events).Phases[0].Why
	require.NotContains(t, why, "detected the failure")
	require.NotContains(t, why, "follower")
}

func TestElectionWithoutItsFirstEventsHasNoPhases(t *testing.T) {
	run := failover.Run{Action: failover.ActionElection, Fault: tuitest.At(), Promoted: tuitest.At(), Epoch: 2}
	require.Nil(t, failover.Outage{EpochBefore: 1, Epoch: 2}.FindRun([]failover.Run{run}))
}
