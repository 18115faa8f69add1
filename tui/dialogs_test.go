package tui

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/component"
	"baton/tui/tuitest"
)

// requireWholeBoxes fails the test if a box at the left edge of the view lacks its top or bottom border.
func requireWholeBoxes(t *testing.T, view string) {
	t.Helper()
	open := false
	for line := range strings.SplitSeq(view, "\n") {
		inside := strings.HasPrefix(line, "│") || strings.HasPrefix(line, "├") || strings.HasPrefix(line, "╰")
		require.Equal(t, open, inside, "a box is incomplete at %q:\n%s", line, view)
		open = strings.HasPrefix(line, "╭") || strings.HasPrefix(line, "│") || strings.HasPrefix(line, "├")
	}
}

func TestDialogsLeaveTheNodesVisible(t *testing.T) {
	dialogs := [][]string{{"x"}, {"x", "."}, {"x", "k"}, {"x", "t"}, {"x", "A"}, {"x", "P"}, {"x", "B"}, {":"}, {"q"}}
	for _, state := range []string{"healthy", "five-nodes", "failed-over", "attached"} {
		for _, size := range [][2]int{{80, 24}, {100, 30}, {140, 40}, {200, 55}} {
			for _, keys := range dialogs {
				snap := tuitest.MustState(state)
				m := startModel(Config{Launched: snap.Launched, Theme: plain()}, snap, size[0], size[1])
				isLastNode := func(row string) bool { return strings.Contains(row, "○ "+snap.Nodes[len(snap.Nodes)-1].ID) }
				rows := 1 + slices.IndexFunc(strings.Split(m.View(), "\n"), isLastNode)
				require.Positive(t, rows)
				before := strings.Split(m.View(), "\n")[:rows]
				press(m, keys...)
				view := m.View()
				require.Equal(t, before, strings.Split(view, "\n")[:rows], fmt.Sprint(state, size, keys))
				requireWholeBoxes(t, view)
			}
		}
	}
}

func TestDialogsCutNoPane(t *testing.T) {
	snap := tuitest.MustState("two-failovers")
	forEachView(t, configFor(plain(), snap), snap, func(_ string, m *Model) {
		m.setSize(80, 24)
		for _, key := range []string{"x", "q", "?", "i", ":"} {
			press(m, key)
			requireWholeBoxes(t, m.View())
			press(m, "esc")
		}
	})
}

func TestConfirmationReplacesTheMenu(t *testing.T) {
	m := startModel(Config{Launched: true, Theme: plain()}, tuitest.MustState("healthy"), 80, 24, "x")
	require.NotContains(t, m.View(), "nodes remain", "only the confirmation has the forecast")
	press(m, "k")
	require.Empty(t, menuLabels(m))
	box := m.ctx.Dialogs.Top().View(m.ctx.Dialogs.Area)
	require.Len(t, box, 4)
	require.Equal(t, 80, component.Width(box[0]))
	require.Contains(t, box[0], "kill n1, the leader?")
	require.Contains(t, box[1], "n2 or n3 takes over")
}

func TestConfirmationFollowsTheCluster(t *testing.T) {
	src := &fakeSource{}
	m := startModel(Config{Source: src, Launched: true, Theme: plain()}, tuitest.MustState("healthy"), 80, 24, "x", "k")
	m.Update(snapshotMsg{snap: tuitest.MustState("paused")})
	require.NotContains(t, m.View(), "takes over")
	require.Contains(t, m.View(), "No leader can be elected: n3 is paused.")
	settle(t, m, "y")
	require.Equal(t, []string{"kill n1"}, src.did)
}

func TestConfirmationIsRefusedIfTheTargetChanged(t *testing.T) {
	for name, c := range map[string]struct {
		from, to string
		keys     []string
		reason   string
	}{
		"follower became the leader": {"healthy", "failed-over", []string{"x", "right", "k"}, "n2 is now the leader"},
		"leader became a follower":   {"failed-over", "healthy", []string{"x", "T"}, "n2 is no longer the leader"},
		"target died":                {"healthy", "failed-over", []string{"x", "k"}, "n1 is down"},
	} {
		src := &fakeSource{}
		m := startModel(Config{Source: src, Launched: true, Theme: plain()}, tuitest.MustState(c.from), 80, 24, c.keys...)
		m.Update(snapshotMsg{snap: tuitest.MustState(c.to)})
		require.Contains(t, m.View(), c.reason, name)
		settle(t, m, "y")
		require.Empty(t, src.did, name)
		require.Contains(t, m.renderFooter(), c.reason, name)
	}
}
