package tui

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/tui/page"
	"baton/tui/tuitest"
)

// killRecorder records the nodes that the console passes to the lesson.
type killRecorder struct {
	page.LessonRunner
	chosen []string
}

func (k *killRecorder) ChooseKill(node string) error {
	k.chosen = append(k.chosen, node)
	return nil
}

func TestHeldStepIsNoFault(t *testing.T) {
	for _, state := range []string{"message-held", "message-elected"} {
		for _, screen := range []string{"1", "7"} {
			view := startModel(Config{Launched: true, Theme: plain()}, tuitest.MustState(state), 100, 30, screen).View()
			require.Contains(t, view, "lesson's cluster  ‖ HELD  the lesson holds")
			require.Contains(t, view, "A is on 2 of 3 disks")
			require.NotRegexp(t, `(?i)stalled|degraded|CRIT|WARN|problem|failover [#\d]`, view, "%s, screen %s", state, screen)
		}
		view := startModel(Config{Launched: true, Theme: plain()}, tuitest.MustState(state), 140, 40, "2").View()
		require.Contains(t, view, "The lesson holds the cluster at this step")
	}
}

func TestKillFromTheMenuLeadsToThePrediction(t *testing.T) {
	for _, screen := range []string{"1", "7"} {
		source, lessons := &fakeSource{}, &killRecorder{}
		cfg := Config{Launched: true, Theme: plain(), Source: source, Lesson: lessons}
		m := startModel(cfg, tuitest.MustState("message-held"), 100, 30, screen, "x", "k")
		require.Contains(t, m.View(), "The lesson explains", "a forecast would give away the answer")
		settle(t, m, "y")
		require.Equal(t, []string{"n1"}, lessons.chosen)
		require.Empty(t, source.did)
		require.Equal(t, page.LessonScreen, m.ctx.Screen)
	}
}

func TestHeldClusterOffersOnlyTheKill(t *testing.T) {
	offered := func(state string) (names []string) {
		m := startModel(Config{Launched: true, Theme: plain()}, tuitest.MustState(state), 100, 30, "6")
		for _, e := range m.menu.PaletteEntries("") {
			if e.Disabled == "" {
				names = append(names, e.Name)
			}
		}
		for _, b := range m.ctx.Offered(m.activeKeys(m.router.localKeys())) {
			if b.Mutates {
				names = append(names, b.Label)
			}
		}
		return names
	}
	require.Equal(t, []string{"kill n1", "kill n2", "kill n3"}, offered("message-held"))
	require.Empty(t, offered("message-elected"))
}

func TestHistoryOfTheDemoSurvivesALessonCluster(t *testing.T) {
	m := modelAfterFailover(t, plain())
	demo := *m.ctx.Live
	press(m, " ")

	own := tuitest.MustState("message-held")
	own.At = demo.At.Add(time.Second)
	m.Update(snapshotMsg{snap: own})
	require.Same(t, own, m.ctx.Snap, "the freeze has ended")
	press(m, "[")
	require.Same(t, own, m.ctx.Snap, "the lesson's cluster has no earlier snapshot")

	demo.At = own.At.Add(time.Second)
	m.Update(snapshotMsg{snap: &demo})
	press(m, "[")
	require.False(t, m.ctx.Snap.OfLessonCluster())
	press(m, "L", "A")
	require.True(t, m.playback.Replaying())
}
