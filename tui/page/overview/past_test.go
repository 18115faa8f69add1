package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi/failover"
	"baton/node/adminapi/history"
	"baton/node/health"
	"baton/tui/data"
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

func TestFirstScreenSaysThatTheLastHourIsIncomplete(t *testing.T) {
	d := attachedAfterANight(t)
	s := d.Context.Snap
	s.Past.Gaps[0].To = s.At.Add(-30 * time.Minute).UnixMilli()
	s.Outages = []failover.Outage{{Start: s.At.Add(-30 * time.Minute)}, {Start: s.At.Add(-25 * time.Minute)}}
	require.Regexp(t, `Last hour \(incomplete\): 2 outages and 1 problem\. +z +timeline +! +list`, d.View())
}

func TestProblemKeepsItsStartUnderANewLeader(t *testing.T) {
	d := attachedAfterANight(t)
	s := d.Context.Snap
	s.Problems = []health.Problem{{
		Kind: health.NoConsumers, Severity: health.Warning, Label: "nightly", Cause: "no consumers", Since: s.At.Add(-time.Minute),
	}}
	start := s.At.Add(-8 * time.Minute)
	s.ProblemLog.Episodes = []history.Episode{{Kind: health.NoConsumers, Label: "nightly", Start: start}}
	want := "since " + start.Format(time.TimeOnly) + " (8m00s): no consumers"
	require.Contains(t, d.View(), want)
	require.Contains(t, d.Send(page.OpenMsg{View: problemsView}).View(), want)
}

// attachedAfterARestart returns a console whose past has a lag of n2, and then a restart of all nodes.
func attachedAfterARestart(t *testing.T) *pagetest.Driver {
	d := attachedAfterANight(t)
	s := d.Context.Snap
	ago := func(minutes time.Duration) time.Time { return s.ProblemLog.Since.Add(-minutes * time.Minute) }
	sample := func(from, to time.Duration, a history.Activity, behind uint64) history.Sample {
		nodes := []history.NodeSample{{ID: "n1", Activity: a}, {ID: "n2", Activity: a, Behind: behind}, {ID: "n3", Activity: a}}
		return history.Sample{From: ago(from).UnixMilli(), To: ago(to).UnixMilli() - 1, AfterGap: a == history.Starting, Nodes: nodes}
	}
	s.Past = &history.Past{Samples: history.History{
		sample(50, 27, history.Following, 0),
		sample(27, 25, history.Following, 2<<20),
		sample(22, 21, history.Starting, 0),
		sample(21, 0, history.Following, 0),
	}}
	s.Outages = []failover.Outage{{
		Start: ago(25), Duration: 4 * time.Minute, LeaderBefore: "n3", LeaderAfter: s.Leader, EpochBefore: s.Epoch - 1, Epoch: s.Epoch,
	}}
	return d
}

func TestRestartMarksEachNodeAsDown(t *testing.T) {
	view := attachedAfterARestart(t).Send("z").View()
	for _, id := range []string{"n1", "n2", "n3"} {
		require.Regexp(t, id+` .*follower.*✗`, view)
	}
}

func TestLagIsNotLabelledBeyondALaterOutage(t *testing.T) {
	require.Regexp(t, `was 2.* [▁-█]+│`, attachedAfterARestart(t).Send("z").View())
}

func TestEarlierTakeoverHasItsTime(t *testing.T) {
	d := attachedAfterARestart(t)
	s := d.Context.Snap
	s.NodeByID("n3").State = data.StateDown
	require.Contains(t, d.View(), "At "+s.LastOutage().End().In(s.At.Location()).Format(time.TimeOnly)+", "+s.Leader+" took over from n3.")
}
