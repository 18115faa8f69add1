package tui

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/tui/data"
	"baton/tui/playback"
	"baton/tui/recording"
	"baton/tui/style"
	"baton/tui/tuitest"
)

// modelAfterFailover returns a console that received snapshots before and after n1 was killed.
func modelAfterFailover(t *testing.T, th style.Theme) *Model {
	before := tuitest.Healthy()
	after := tuitest.MustState("two-failovers")
	r := after.Failovers[1]
	before.At = r.Fault.Add(-200 * time.Millisecond)
	before.Failovers = after.Failovers[:1]
	before.Events, before.EventsTotal = after.Events[:1], 1
	before.Derive()
	heard := *after
	heard.At = r.FirstReceipt.Add(300 * time.Millisecond)
	m := startModel(Config{Launched: true, Theme: th}, before, 140, 40, "A")
	require.Contains(t, m.View(), "did not observe", "n3 was killed long before this console began")
	press(m, "esc")
	m.Update(snapshotMsg{&heard, time.Time{}})
	m.Update(snapshotMsg{after, time.Time{}})
	return m
}

func TestReplayDescribesEachFailoverPhase(t *testing.T) {
	m := modelAfterFailover(t, plain())
	press(m, "3", "A")
	require.True(t, m.playback.Replaying())
	at := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	seen := ""
	sentence := regexp.MustCompile(`^ ▸ (.*?\.)  `)
	for range 400 {
		at = at.Add(40 * time.Millisecond)
		m.Update(playback.FrameMsg{At: at, Generation: 1})
		require.Regexp(t, "replay (in slow motion|paused)", m.renderHeader())
		if text := sentence.FindStringSubmatch(m.playback.Caption())[1]; !strings.HasSuffix(seen, text) {
			seen += "\n" + text
			require.Contains(t, m.View(), text)
		}
	}
	require.Equal(t, `
n1 is the leader of epoch 7.
kill n1. No follower has detected the fault yet.
A follower suspects that n1 failed.
A quorum voted for epoch 8 (sealed it), and now rejects epoch 7.
n2 is elected because it has the longest log.
n2 committed a record and accepts clients. The outage ends.
Sends are confirmed again.`, seen)
	require.Contains(t, m.View(), "first receipt")
	for _, size := range [][2]int{{80, 24}, {140, 40}} {
		m.Update(tea.WindowSizeMsg{Width: size[0], Height: size[1]})
		for text := range strings.SplitSeq(seen, "\n") {
			require.Contains(t, m.View(), text, "the explanations accumulate")
		}
	}
	press(m, "esc")
	require.Nil(t, m.ctx.Snap.Playback)
	require.Equal(t, "replication", m.ctx.Screen, "back where it was begun")
}

// duringSecondFailover returns the state "two-failovers" before the promotion of its last leader.
func duringSecondFailover() *data.Snapshot {
	running := tuitest.TwoFailovers()
	r := &running.Failovers[1]
	running.At = r.Elected
	r.Promoted = time.Time{}
	r.FirstReceipt = time.Time{}
	running.Derive()
	return running
}

func TestReplayRequestedDuringFailoverStartsAfterIt(t *testing.T) {
	done := tuitest.MustState("two-failovers")
	before := tuitest.MustState("healthy")
	before.At = done.LastFailover().Fault.Add(-200 * time.Millisecond)
	m := startModel(Config{Launched: true, Theme: plain()}, before, 80, 24)
	m.Update(snapshotMsg{duringSecondFailover(), time.Time{}})
	press(m, "A")
	require.False(t, m.playback.Replaying())
	m.Update(snapshotMsg{done, time.Time{}})
	require.True(t, m.playback.Replaying(), m.ctx.Status.Text)
}

func TestReplayAfterHistoryEviction(t *testing.T) {
	m := startModel(Config{Launched: true, Theme: plain()}, nil, 80, 24)
	begin := tuitest.MustState("two-failovers")
	r := begin.Failovers[1]
	for i := range 1500 {
		s := *begin
		s.At = r.Fault.Add(time.Duration(i-2) * 250 * time.Millisecond)
		if s.At.Before(r.FirstReceipt) {
			s.Failovers = s.Failovers[:1]
			s.Events = s.Events[:1]
			s.EventsTotal = 1
		}
		m.Update(snapshotMsg{&s, time.Time{}})
	}
	press(m, slices.Repeat([]string{"["}, 1500)...)
	require.True(t, m.ctx.Snap.At.After(r.FirstReceipt.Add(time.Minute)), "the failover has left the history")
	press(m, "A")
	require.True(t, m.playback.Replaying(), m.ctx.Status.Text)
	require.True(t, m.ctx.Snap.At.Before(r.Fault))
}

func TestPlayerNamesItsKeys(t *testing.T) {
	s := tuitest.MustState("healthy")
	s.Failovers = nil
	s.Outages = nil
	s.Playback = &data.PlaybackStatus{Length: time.Minute, Speed: 1, Playing: true}
	m := startModel(Config{Player: &recording.Player{}, ReadOnly: true, Theme: plain()}, s, 80, 24)
	require.Contains(t, m.View(), "space pause/play  ( back  ) forward  - slower  + faster")
	press(m, "A")
	require.Contains(t, m.View(), "no failover to replay yet; press ) to skip forward")
}

func TestViewerFollowsThePresentersReplay(t *testing.T) {
	trainer := modelAfterFailover(t, plain())
	hub := NewHub(&fakeSource{})
	trainer.cfg.Source = hub
	source := hub.Viewer()
	viewer := startModel(Config{ReadOnly: true, Theme: plain()}, tuitest.Healthy(), 140, 40, "3")
	hub.mu.viewers[source] = struct{}{}
	trainerPresses := func(key string) {
		press(trainer, key)
		viewer.Update(playback.FollowMsg{Frame: <-source.replay})
	}
	trainerPresses("A")
	viewer.Update(snapshotMsg{tuitest.Healthy(), time.Time{}})
	require.Equal(t, "overview", viewer.ctx.Screen)
	require.Same(t, trainer.ctx.Snap, viewer.ctx.Snap)
	trainerPresses("esc")
	require.Equal(t, "replication", viewer.ctx.Screen)
	require.Nil(t, viewer.ctx.Snap.Playback)

	trainerPresses("A")
	press(viewer, "esc")
	trainerPresses("]")
	require.Nil(t, viewer.ctx.Snap.Playback, "the viewer has left the replay")
}

// A loss is known only after the queues have drained, which is later than the end of the replay.
func TestReplayDoesNotClaimThatNothingWasLost(t *testing.T) {
	noLoss := regexp.MustCompile(`(?i)lost +(✓ )?0|0 lost`)
	m := modelAfterFailover(t, plain())
	require.Regexp(t, noLoss, m.View())
	press(m, "A")
	require.True(t, m.playback.Replaying())
	require.NotRegexp(t, noLoss, m.View())
	press(m, "5")
	require.True(t, m.playback.Replaying())
	require.NotRegexp(t, noLoss, m.View())
}
