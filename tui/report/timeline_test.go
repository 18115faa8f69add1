package report_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/adminapi/history"
	"baton/node/health"
	"baton/tui/data"
	"baton/tui/report"
	"baton/tui/tuitest"
)

func TestTimelineHasOneOrderOfTime(t *testing.T) {
	midnight := time.Date(2026, 5, 14, 0, 0, 0, 0, time.UTC)
	minute := func(n time.Duration) time.Time { return midnight.Add(n * time.Minute) }
	s := tuitest.MustState("healthy")
	s.At = minute(10)
	s.Problems = []health.Problem{{Count: 1}}
	s.ProblemLog = &history.ProblemLog{Since: minute(-5), Episodes: []history.Episode{
		{Kind: health.ConsumerStalled, Severity: health.Warning, Label: "[a](b)|", Cause: "stalled", Start: minute(-9), End: minute(3)},
		{Kind: health.QueuePaused, Severity: health.Warning, Label: "orders", Cause: "paused", Start: minute(4), Listed: minute(5)},
	}}
	s.Outages = []failover.Outage{
		{Start: minute(-3000), Duration: time.Second, Accuracy: failover.Exact, Cause: "too old"},
		{Start: minute(1), Duration: time.Second, Accuracy: failover.Exact, Cause: "kill n1", LeaderAfter: "n2", Epoch: 2},
	}
	displaced := data.NewActionEvent(minute(-1), "", "purge a")
	displaced.Fields[data.FieldCommand] = "baton queue purge 'a|`b`'"
	recent := data.NewActionEvent(minute(2), "", "disconnect 60 clients")
	s.Actions = []adminapi.Event{displaced, recent}
	hint := adminapi.Event{At: minute(0), Kind: data.KindConsole, Text: "a hint"}

	r := report.New(s, []adminapi.Event{hint, recent}, minute(-5))
	var kinds []string
	for _, e := range r.Timeline {
		kinds = append(kinds, string(e.Kind))
	}
	require.Equal(t, []string{"problem", "note", "action", "failover", "action", "ended", "problem"}, kinds)
	for _, want := range []string{
		"the report ends with 1 open problem",
		`| 2026-05-13 23:51:00.000 | problem | WARN \[a](b)\|: stalled |`,
		"| action | purge a; `` baton queue purge 'a\\|`b`' `` |",
		"consumer-stalled, after 12m00s |",
		"WARN orders: paused (as reported 1m00s later) (still open after 6m00s)",
	} {
		require.Contains(t, r.Markdown(), want)
	}
	require.Contains(t, r.Text(), "  2026-05-14\n  00:01:00.000  failover  kill n1: 1.00 s outage")
	for _, text := range []string{r.Text(), r.Markdown()} {
		require.Regexp(t, `(?s)Messages since.*Timeline`, text, "a long timeline must not hide the number of lost messages")
	}
}

func TestReportNamesAForcedRecovery(t *testing.T) {
	s := tuitest.MustState("two-failovers")
	s.Outages = slices.Clone(s.Outages)
	s.LastOutage().Recovery = "forced recovery: 2 minutes may be lost"
	text := report.New(s, nil, s.At).Markdown()
	require.Regexp(t, `\| recovery \| .*, ended by a forced recovery: 2 minutes may be lost \|`, text)
	require.Regexp(t, `\| sealed \| .* \| This phase waited for a forced recovery`, text)
}

func TestReportSaysWhoseRecordIsMissing(t *testing.T) {
	s := tuitest.MustState("attached")
	s.LogProblems(nil)
	night := history.Span{From: s.At.Add(-2 * time.Hour).UnixMilli(), To: s.At.Add(-time.Hour).UnixMilli()}
	s.Past = &history.Past{
		Samples:  history.History{{From: night.From, To: night.To}},
		Answered: []string{"n2", "n3"},
		Recorded: []string{"n2", "n3"},
		Gaps:     []history.Gap{{Span: night, Leader: "n1"}},
	}
	r := report.New(s, nil, s.At)
	require.Equal(t, night.From, r.From.UnixMilli())
	require.Regexp(t, `(?s)No record of problems from .*: n1 led, and has not answered.*There is no record from n1`, r.Markdown())
}
