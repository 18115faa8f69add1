package tui

import (
	"context"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/playback"
	"baton/tui/tuitest"
)

// changeRecorder is a console that records every change to the cluster, a queue or a lesson.
type changeRecorder struct {
	*Model
	source  fakeSource
	queues  pagetest.Queues
	lessons int // number of calls of the lesson runner
}

func (c *changeRecorder) countLessonCall() error {
	c.lessons++
	return nil
}

func (c *changeRecorder) Guess(int)                           { c.lessons++ }
func (c *changeRecorder) Next()                               { c.lessons++ }
func (c *changeRecorder) Solve(context.Context) error         { c.lessons++; return nil }
func (c *changeRecorder) EndReplay()                          { c.lessons++ }
func (c *changeRecorder) Reveal()                             { c.lessons++ }
func (c *changeRecorder) TogglePause()                        { c.lessons++ }
func (c *changeRecorder) Act(context.Context) error           { return c.countLessonCall() }
func (c *changeRecorder) Start(context.Context, string) error { return c.countLessonCall() }
func (c *changeRecorder) ChooseKill(string) error             { return c.countLessonCall() }
func (c *changeRecorder) Leave() error                        { return c.countLessonCall() }

func (c *changeRecorder) changes() int {
	return len(c.source.did) + len(mutatingCalls(&c.queues)) + c.lessons
}

// startChangeRecorder returns a console that follows the link. In a demo, it has an action to undo.
func startChangeRecorder(t *testing.T, snap *data.Snapshot, link page.Link) *changeRecorder {
	c := &changeRecorder{}
	cfg := Config{Theme: plain(), Launched: snap.Launched, Source: &c.source, Queues: &c.queues, Lesson: c}
	c.Model = startModel(cfg, snap, 80, 24)
	if snap.Launched && snap.Message() == nil {
		settle(t, c.Model, "x", "k", "y")
	}
	if cmd := c.ctx.Open(link); cmd != nil && link.Item != "" {
		deliver(t, c.Model, cmd())
	}
	c.ctx.Status.Clear()
	return c
}

// pastViews lists the ways in which a view of the past begins.
var pastViews = map[string]func(*Model){
	"frozen":       func(m *Model) { runGlobalKey(m, " ") },
	"stepped back": func(m *Model) { runGlobalKey(m, "[") },
	"replay": func(m *Model) {
		screen := m.ctx.Screen
		frame := *m.ctx.Live
		frame.Playback = &data.PlaybackStatus{Failover: true}
		m.Update(playback.FollowMsg{Frame: &frame})
		m.ctx.Show(screen)
	},
}

// runGlobalKey runs the global binding of a key, even if the screen overrides it.
func runGlobalKey(m *Model, key string) {
	b, _ := m.activeKeys(nil).Find(key)
	m.ctx.Run(b)
}

func linksToAllViews() []page.Link {
	links := []page.Link{{Screen: page.QueueScreen, Item: "orders"}}
	for _, s := range screens {
		links = append(links, page.Link{Screen: s.Name})
	}
	return links
}

// allInputs returns each key, each palette entry and each click on the footer of the current screen. The keys
// that follow an input accept its dialog.
func allInputs(m *Model) (inputs [][]tea.Msg) {
	add := func(first tea.Msg, keys ...string) {
		input := []tea.Msg{first}
		for _, key := range append(keys, "y", "enter") {
			input = append(input, pagetest.Key(key))
		}
		inputs = append(inputs, input)
	}
	for _, b := range m.activeKeys(m.router.localKeys()) {
		if len(b.Keys) > 0 && b.Label != "suspend" {
			add(pagetest.Key(b.Keys[0]))
		}
		if b.Mutates || b.Votes {
			add(pagetest.Key(paletteKey), b.Label, "enter")
		}
	}
	add(pagetest.Key(paletteKey), "kill n2", "enter")
	add(pagetest.Key(paletteKey), "transactions", "enter", "c")
	add(pagetest.Key(paletteKey), "schedules", "enter", "D")
	add(pagetest.Key("x"), "k")
	add(pagetest.Key("x"), "k", m.ctx.Live.Leader, "enter") // an attached cluster asks for the name
	add(pagetest.Key("?"), "U")
	for x := 0; x < m.w; x += 8 {
		add(tea.MouseMsg{X: x, Y: m.h - 1, Button: tea.MouseButtonLeft, Action: tea.MouseActionPress})
	}
	return inputs
}

func TestNothingChangesBehindAViewOfThePast(t *testing.T) {
	names := []string{"frozen", "stepped back", "replay"}
	for _, state := range []string{"lesson", "message-held", "attached"} {
		snap := tuitest.MustState(state)
		changesWhileLive := 0
		for view, link := range linksToAllViews() {
			for i, input := range allInputs(startChangeRecorder(t, snap, link).Model) {
				if (i+view)%batontest.Stride(5) != 0 {
					continue
				}
				name := names[i%len(names)]
				c := startChangeRecorder(t, snap, link)
				pastViews[name](c.Model)
				for _, msg := range input {
					wasPast := c.playback.Frozen()
					before := c.changes()
					deliver(t, c.Model, msg)
					if wasPast {
						require.Equal(t, before, c.changes(), "%s, %s, %s: %v of %v", state, link.Screen, name, msg, input)
					}
					changesWhileLive += c.changes() - before
				}
			}
		}
		require.Positive(t, changesWhileLive, "%s: the test detects changes", state)
	}
}

func TestViewOfThePastNamesTheWayBack(t *testing.T) {
	sizes := [][2]int{{20, 2}, {29, 5}, {30, 6}, {46, 12}, {80, 24}, {140, 40}}
	for name, begin := range pastViews {
		for _, state := range []string{"lesson", "no-quorum", "attached"} {
			for _, link := range linksToAllViews() {
				m := startChangeRecorder(t, tuitest.MustState(state), link).Model
				begin(m)
				press(m, "~") // a status message replaces the footer
				for _, size := range sizes {
					m.Update(tea.WindowSizeMsg{Width: size[0], Height: size[1]})
					require.Regexp(t, `^.*(FROZEN.* L|replay.* esc) live`, m.View(), "%s, %s, %s, %v", name, state, link.Screen, size)
				}
				press(m, "L")
				require.Same(t, m.ctx.Live, m.ctx.Snap)
			}
		}
	}
}

func TestReplayDoesNotBeginBehindAConfirmation(t *testing.T) {
	m := startModel(Config{Launched: true, Theme: plain()}, tuitest.MustState("healthy"), 80, 24, "x", "k")
	pastViews["replay"](m)
	require.Same(t, m.ctx.Live, m.ctx.Snap)
	require.Contains(t, m.View(), "kill n1, the leader?")
}

func TestEscapeCancelsARequestedReplay(t *testing.T) {
	m := startModel(Config{Launched: true, Theme: plain()}, duringSecondFailover(), 80, 24, "A", "esc")
	m.Update(snapshotMsg{tuitest.MustState("two-failovers"), time.Time{}})
	require.False(t, m.playback.Replaying())
}
