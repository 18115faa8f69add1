package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi/history"
	"baton/node/health"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

// attachedAfterANight returns a console whose past has a backlog of the queue "nightly" and a missing record.
func attachedAfterANight(t *testing.T) *pagetest.Driver {
	d := pagetest.New(t, Screen, "attached", 80, 24)
	s := d.Context.Snap
	since := time.UnixMilli(s.History[0].From)
	ago := func(d time.Duration) time.Time { return since.Add(-d) }
	night := s.History[0]
	night.From, night.To = ago(20*time.Hour).UnixMilli(), since.UnixMilli()-1
	night.Queues = []history.QueueSample{{Name: "nightly", Depth: 1 << 20}}
	s.Past = &history.Past{
		Samples: history.History{night},
		Gaps:    []history.Gap{{Span: history.Span{From: night.From, To: ago(time.Hour).UnixMilli()}, Leader: "n1"}},
	}
	s.Outages = nil
	s.Problems = nil
	s.ProblemLog = &history.ProblemLog{Since: since, Episodes: []history.Episode{
		{Severity: health.Warning, Label: "nightly", Cause: "stalled", Start: ago(20 * time.Minute), End: ago(10 * time.Minute)},
	}}
	return d
}

func TestFirstScreenNamesTheLastHour(t *testing.T) {
	d := attachedAfterANight(t)
	require.Regexp(t, `Last hour: 1 problem, starting [\d:]+\. +z +timeline +! +list`, d.View())
	e := &d.Context.Snap.ProblemLog.Episodes[0]
	e.Start, e.End = e.Start.Add(-time.Hour), e.End.Add(-time.Hour)
	require.NotContains(t, d.View(), "Last hour")
}

func TestZoomShowsTheMinuteTheHourAndTheDay(t *testing.T) {
	d := attachedAfterANight(t)
	require.Contains(t, d.Send("z").View(), "n1 led, and has not answered")
	require.Contains(t, d.View(), "last 1h")
	require.Regexp(t, `last (2\dh|1d)`, d.Send("z").View())
	require.Regexp(t, `last \d+s|last 1m`, d.Send("z").View())

	d.Context.Snap.Queues = nil
	d.Context.Snap.QueuesAt = time.Time{}
	require.Contains(t, d.Send("z").View(), "nightly", "a recorded queue has a lane without a leader")
}

func TestRecordedProblemOffersNoRewind(t *testing.T) {
	d := attachedAfterANight(t).Send(page.OpenMsg{View: problemsView})
	require.Contains(t, d.View(), "No record of problems from")
	require.NotContains(t, d.View(), "rewind")
	require.Contains(t, d.Send("enter").View(), "last 1h")
}
