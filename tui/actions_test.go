package tui

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/tuitest"
)

var menuRow = regexp.MustCompile(`│ [▸ ] \S  ([a-z-]+(?: [a-z]+)?)  `)

// menuLabels returns the labels of the rows that the open action menu lists.
func menuLabels(m *Model) (labels []string) {
	for _, match := range menuRow.FindAllStringSubmatch(m.View(), -1) {
		labels = append(labels, match[1])
	}
	return labels
}

// attachedAs returns an attached cluster whose nodes report a role for the console.
func attachedAs(role string) *data.Snapshot {
	s := tuitest.MustState("attached")
	for i := range s.Nodes {
		s.Nodes[i].Status.CallerRole = role
	}
	return s
}

func TestActionMenuHasTwoLevels(t *testing.T) {
	m := startModel(Config{Launched: true, Theme: plain()}, tuitest.MustState("healthy"), 80, 24, "x")
	first := []string{"kill", "stop", "restart", "pause", "transfer", "cut", "heal", "more actions"}
	require.Equal(t, first, menuLabels(m))
	press(m, ".")
	require.Contains(t, menuLabels(m), "cut-in")
	press(m, "esc")
	require.Equal(t, first, menuLabels(m))

	m = startModel(Config{Launched: true, Theme: plain()}, tuitest.MustState("failed-over"), 80, 24, "x", "left")
	require.Equal(t, []string{"start", "heal", "more actions"}, menuLabels(m), "n1 is down")
}

func TestAttachedConsoleOffersOnlyWhatItCanRun(t *testing.T) {
	stopping := attachedAs("admin")
	stopping.Nodes[2].Status.Stopping = true
	for name, c := range map[string]struct {
		snap *data.Snapshot
		n1   []string // actions that apply to n1
	}{
		"admin":             {attachedAs("admin"), []string{"kill", "stop", "restart", "rolling-restart", "transfer"}},
		"operate":           {attachedAs("operate"), []string{"transfer"}},
		"view":              {attachedAs("view"), nil},
		"quorum is at risk": {stopping, []string{"transfer"}},
	} {
		m := startModel(Config{Theme: plain()}, c.snap, 80, 24, "x")
		require.Equal(t, c.n1, menuLabels(m), name)
		for _, verb := range []string{"kill", "stop", "restart", "transfer", "start", "wipe", "pause"} {
			m.ctx.Dialogs.Clear()
			press(m, ":", verb+" n1")
			require.Equal(t, slices.Contains(c.n1, verb),
				regexp.MustCompile(`[▸ ] `+verb+` n1   .* \S  `).MatchString(m.View()), "%s: %s\n%s", name, verb, m.View())
		}
		m.ctx.Dialogs.Clear()
		for key, verb := range map[string]string{"K": "kill", "A": "kill", "R": "restart", "p": "pause"} {
			press(m, key)
			require.Equal(t, slices.Contains(c.n1, verb), regexp.MustCompile(`press x`).MatchString(m.View()), "%s: %s", name, key)
		}
		for _, b := range m.ctx.Offered(m.activeKeys(nil)) {
			require.NotEqual(t, "undo", b.Label, name)
		}
	}
}

func TestAttachedConfirmations(t *testing.T) {
	src := &fakeSource{}
	m := startModel(Config{Source: src, Theme: plain()}, attachedAs("admin"), 80, 24, "x", "t")
	require.Contains(t, m.View(), "The cluster is prod-eu.")
	require.Contains(t, m.View(), "systemctl start baton")
	settle(t, m, "esc", "+", "+", "+", "+", "+", "-", "k", "n1", "enter")
	require.NotContains(t, m.View(), "undo")
	settle(t, m, "x", "A", "n1", "enter", "A", "prod-eu", "enter")
	require.Equal(t, []string{"kill 25s n1", "rolling-restart all"}, src.did)
}

func TestActionKeySelectsItsRow(t *testing.T) {
	m := startModel(Config{Theme: plain()}, attachedAs("admin"), 80, 24, "x", "A")
	press(m, "esc")
	require.Contains(t, m.View(), "▸ A  rolling-restart")
}

func TestRollingRestartShowsProgress(t *testing.T) {
	m := startModel(Config{Theme: plain()}, attachedAs("admin"), 80, 24, "x", "A", "prod-eu", "enter") // the action never ends
	s := attachedAs("admin")
	s.Events = append(s.Events, adminapi.Event{
		At:   s.At.Add(time.Second),
		Kind: data.KindProgress,
		Text: "restarting n2 (1 of 3)",
	})
	m.Update(snapshotMsg{snap: s})
	require.Contains(t, m.renderFooter(), "restarting n2 (1 of 3)")
	press(m, "x")
	require.Empty(t, menuLabels(m))
	require.Contains(t, m.View(), "rolling-restart is in progress")
	press(m, "esc")
	require.False(t, deliver(t, m, pagetest.Key("q")))
	require.Contains(t, m.View(), "quit during a restart")
}

func TestKillTargetsTheLeaderUntilTheUserChoosesANode(t *testing.T) {
	for _, launched := range []bool{true, false} {
		before, after := tuitest.MustState("healthy"), tuitest.MustState("failed-over")
		before.Launched, after.Launched = launched, launched
		for _, screen := range screens {
			m := startModel(Config{Launched: launched, Theme: plain()}, before, 140, 40)
			press(m, "enter", "esc", "x", "esc") // the details of the first leader, and its actions
			m.Update(snapshotMsg{after, time.Time{}})
			if screen.Name == page.LogsScreen {
				continue // it still shows the node that the user has opened
			}
			m.ctx.Show(screen.Name)
			press(m, "x")
			require.Regexp(t, `actions .* n2 LEADER`, m.View(), "%s, launched %v", screen.Name, launched)
		}
	}
	for _, screen := range []string{"1", "2", "3"} {
		m := startModel(Config{Launched: true, Theme: plain()}, tuitest.MustState("healthy"), 140, 40, screen, "down", "down")
		m.Update(snapshotMsg{tuitest.MustState("healthy"), time.Time{}})
		press(m, "x", "k")
		require.Contains(t, m.View(), "kill n3, a follower?", "screen %s", screen)
	}
}
