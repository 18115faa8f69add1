package tui

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi/failover"
	"baton/tui/data"
	"baton/tui/tuitest"
)

func TestScreensStateTheOutageInsteadOfTheElection(t *testing.T) {
	s := tuitest.MustState("two-failovers")
	o := s.LastOutage()
	o.Start = o.End().Add(-28 * time.Second)
	o.Duration = 28 * time.Second
	o.Accuracy = failover.About
	m := startModel(Config{Theme: plain()}, s, 140, 45)
	for _, screen := range []string{"1", "2", "4", "5"} {
		press(m, screen)
		require.Contains(t, m.View(), "about 28.0 s", "screen %s", screen)
		require.NotRegexp(t, `66 ms`, m.View(), "screen %s", screen)
	}
}

func TestPhasesAndClientsCountFromTheStartOfTheOutage(t *testing.T) {
	s := tuitest.MustState("client-impact")
	o := s.LastOutage()
	o.Start = o.End().Add(-28 * time.Second)
	o.Duration = 28 * time.Second
	o.Accuracy = failover.AtLeast
	screen := startModel(Config{Theme: plain()}, s, 80, 24, "5").View()
	require.Regexp(t, `suspected +27.9 s`, screen)
	require.Regexp(t, `promoted +at least 28.0 s`, screen)
	require.Contains(t, screen, "slowest after 29.2 s")
}

func TestOverviewNamesAnEarlierOutageWithoutAnElection(t *testing.T) {
	s := tuitest.MustState("past-outages")
	s.Outages = s.Outages[:3]
	require.Contains(t, startModel(Config{Theme: plain()}, s, 80, 24).View(), "15.0 s outage")
}

func TestReplayOfAnUnobservedFailoverOpensTheList(t *testing.T) {
	withoutEvents := tuitest.MustState("past-outages")
	withoutEvents.Failovers = nil
	for _, s := range []*data.Snapshot{tuitest.MustState("past-outages"), withoutEvents} {
		m := startModel(Config{Theme: plain()}, s, 80, 24)
		press(m, "A")
		require.Contains(t, m.View(), "outages and leader changes")
		require.Contains(t, m.View(), "did not observe")
	}
}
