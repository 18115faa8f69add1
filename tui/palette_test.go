package tui

import (
	"slices"
	"strings"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/tui/dialog"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/tuitest"
)

// enterCommand pastes a query into the command palette and presses enter. It reports whether the
// console quit.
func enterCommand(t *testing.T, m *Model, query string) (quit bool) {
	t.Helper()
	press(m, ":")
	m.Update(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune(query), Paste: true})
	return deliver(t, m, pagetest.Key("enter"))
}

func TestEveryNounOpensItsScreen(t *testing.T) {
	src, queues := &fakeSource{}, &pagetest.Queues{}
	m := startModelWith(screens, Config{Source: src, Queues: queues, Theme: plain()}, tuitest.MustState("healthy"), 80, 24)
	for _, s := range screens {
		for _, noun := range append([]string{s.Name}, s.Nouns...) {
			plural := strings.TrimSuffix(noun, "s") + "s"
			namesOther := func(other page.Screen) bool { return other.Name != s.Name && dialog.IsNoun(noun, other.Name) }
			if slices.ContainsFunc(screens, namesOther) {
				continue // the name of a screen has priority
			}
			for _, query := range []string{plural, strings.ToUpper(strings.ReplaceAll(noun, "-", " "))} {
				m.ctx.Dialogs.Clear()
				m.ctx.Show("lesson")
				require.False(t, enterCommand(t, m, query), query)
				require.Equal(t, s.Name, m.ctx.Screen, query)
			}
		}
	}
	require.Empty(t, src.did)
	require.Empty(t, mutatingCalls(queues))
}

// Most words in the descriptions of actions are nouns that no screen declares.
func TestPaletteRunsOnlyNamedActions(t *testing.T) {
	src := &fakeSource{}
	m := startModel(Config{Source: src, Launched: true, Theme: plain()}, tuitest.MustState("healthy"), 80, 24)
	for _, query := range []string{"consumers", "producers", "traffic", "speed", "demo", "confirmation", "faults", "column"} {
		m.ctx.Dialogs.Clear()
		require.False(t, enterCommand(t, m, query), query)
		require.Empty(t, src.did, query)
		require.NotContains(t, m.View(), "to confirm", query)
	}
	m.ctx.Dialogs.Clear()
	enterCommand(t, m, "speed")
	settle(t, m, "down", "enter")
	require.Equal(t, []string{"normal-load all"}, src.did, "the user selected the action")
	enterCommand(t, m, "q")
	require.True(t, deliver(t, m, pagetest.Key("y")))
}

func TestPaletteOpensObjects(t *testing.T) {
	names := []string{"quit", "می\u200cخواهم", "👩\u200d💻 jobs", "Orders"}
	snap := tuitest.MustState("healthy")
	for i, name := range names {
		snap.Queues[i].Name = name
	}
	dlq := snap.Queues[0]
	dlq.Name, dlq.DeadLetterQueue = "ActiveMQ.DLQ", true
	snap.Queues = append(snap.Queues, dlq)
	clip := &clipboard{}
	m := startModel(Config{Queues: &pagetest.Queues{}, Theme: plain(), Clipboard: clip}, snap, 80, 24)
	for _, name := range names {
		for _, query := range []string{name, "queue " + name, "/queue/" + name} {
			require.False(t, enterCommand(t, m, query))
			require.Contains(t, m.View(), "─ "+name+" ─")
			settle(t, m, "6", "y")
			require.Equal(t, name, clip.text(t))
		}
	}
	enterCommand(t, m, "n3")
	require.Contains(t, m.View(), "source n3")
	enterCommand(t, m, "dlq")
	require.Equal(t, "queue", m.router.currentState().Title)
	require.Contains(t, m.View(), "─ ActiveMQ.DLQ ─")
	enterCommand(t, m, "nonsense")
	require.Contains(t, m.View(), "nonsense: no view, queue, node or action has this name")
}

func TestConsoleShowsNamesThatCommandsReadAsTheSameQueue(t *testing.T) {
	for name, label := range map[string]string{
		"/queue/jobs":  "/queue//queue/jobs",
		"/":            "/queue//",
		"queue://jobs": "/queue/queue://jobs",
		"-jobs":        "/queue/-jobs",
		`/a\u202e`:     `/queue//a\u202e`,
	} {
		snap := tuitest.MustState("healthy")
		snap.Queues[0].Name = name
		clip := &clipboard{}
		m := startModel(Config{Queues: &pagetest.Queues{}, Theme: plain(), Clipboard: clip}, snap, 80, 24)
		for _, query := range []string{label, "queue " + label} {
			require.False(t, enterCommand(t, m, query))
			require.Contains(t, m.View(), "─ "+label+" ─")
			settle(t, m, "6", "y")
			require.Equal(t, label, clip.text(t))
		}
	}
}

func TestResolveTransaction(t *testing.T) {
	queues := &pagetest.Queues{}
	m := startModel(Config{Queues: queues, Theme: plain()}, tuitest.MustState("healthy"), 80, 24)
	enterCommand(t, m, "transaction 1:bb:02")
	settle(t, m, "c", "y", "enter")
	require.Empty(t, queues.Calls, "an attached console requires the ID")
	settle(t, m, "b", "1:bb:02", "enter")
	require.Equal(t, []string{"resolve 1:bb:02 commit=false"}, queues.Calls)
}

func TestReadOnlyConsoleOffersNoChanges(t *testing.T) {
	hints := []string{
		"d disconnect", "Z pause", "M move", "D delete", "P purge", "x actions", "c commit",
		"undo", "menu of faults", "delete all", "press x",
	}
	forEachView(t, Config{ReadOnly: true, Theme: plain()}, tuitest.MustState("attached"), func(name string, m *Model) {
		for _, keys := range [][]string{nil, {"K"}, {"?"}, {"T"}, {":", "xa", "enter"}, {":", "un"}} {
			m.ctx.Dialogs.Clear()
			settle(t, m, keys...)
			_, hasListMenu := m.router.localKeys().Find(page.MenuKey) // it has actions that change nothing
			for _, hint := range hints {
				if hint != "x actions" || !hasListMenu {
					require.NotContains(t, m.View(), hint, name)
				}
			}
		}
	})
}

func TestTabsAreNamedAt80Columns(t *testing.T) {
	m := startModelWith(screens, Config{Theme: plain()}, tuitest.MustState("healthy"), 80, 24)
	require.Regexp(t, `^( [1-9][ ▸][a-z]{4,})+ *$`, strings.Split(m.View(), "\n")[22])
}
