package tui

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/tui/component"
	"baton/tui/page/pagetest"
	"baton/tui/style"
	"baton/tui/tuitest"
)

// requireFits fails the test if lines exceed w by h cells.
func requireFits(t *testing.T, what string, lines []string, w, h int) {
	t.Helper()
	if len(lines) > h {
		t.Fatalf("%s: %d lines in %d rows", what, len(lines), h)
	}
	for i, l := range lines {
		if n := component.Width(l); n > w {
			t.Fatalf("%s: line %d has %d cells in %d columns: %q", what, i, n, w, l)
		}
	}
}

// requirePartsFit checks the screen, the top dialog, the header and the footer before View clips them.
func requirePartsFit(t *testing.T, what string, m *Model) {
	t.Helper()
	what = fmt.Sprintf("%s at %dx%d", what, m.w, m.h)
	if d, area := m.ctx.Dialogs.Top(), m.ctx.Dialogs.Area; d != nil {
		requireFits(t, "dialog of "+what, d.View(area), area.W, area.H)
	}
	if m.w < minWidth || m.h < minHeight {
		requireFits(t, what, m.renderLines(), m.w, m.h)
		return
	}
	if m.ctx.Dialogs.Top() != nil && m.ctx.H < minRowsAboveDialog {
		return
	}
	requireFits(t, "body of "+what, strings.Split(m.router.currentPage().View(), "\n"), m.ctx.W, m.ctx.H)
	requireFits(t, "header and footer of "+what, []string{m.renderHeader(), m.renderFooter()}, m.w, 2)
}

// TestSizes draws every registered screen and every dialog in every state, at sizes from 1x1 to
// 300x100. It uses a random sample of sizes. BATON_SIZES sets the number of sizes per view.
func TestSizes(t *testing.T) {
	r := rand.New(rand.NewPCG(batontest.Seed(t), 1))
	requested, _ := strconv.Atoi(os.Getenv("BATON_SIZES"))
	samples := cmp.Or(requested, 12/batontest.Stride(12))
	if raceEnabled {
		samples = 2
	}
	variants := map[string][][]string{
		"overview":   {{"x"}, {"x", "k"}, {"?"}, {"?", " "}, {"q"}, {"/"}, {":"}, {"i"}, {"T"}},
		"election":   {{"v"}},
		"logs":       {{"w"}, {"1", "enter"}},
		"failovers":  {{"enter"}, {"down", "down"}, {"left"}},
		"lesson":     {{"t"}},
		"clients":    {{"r"}, {"d"}},
		"open queue": {{"down", "down"}, {"t"}, {"p"}},
	}
	for _, st := range tuitest.States() {
		t.Run(st.Name, func(t *testing.T) {
			theme := style.New(style.Level(r.IntN(3)), false, r.IntN(2) == 1)
			forEachView(t, configFor(theme, st.Snap), st.Snap, func(name string, m *Model) {
				draw := func(keys []string, n int) {
					for i := range n {
						w, h := 1+r.IntN(300), 1+r.IntN(100)
						if i%3 > 0 { // most layout decisions are made at small sizes
							w, h = minWidth+r.IntN(110), minHeight+r.IntN(32)
						}
						m.Update(tea.WindowSizeMsg{Width: w, Height: h})
						if keys == nil && name == "overview" {
							press(m, "right")
						}
						requirePartsFit(t, fmt.Sprint(name, keys), m)
					}
				}
				draw(nil, 2*samples)
				for _, keys := range variants[name] {
					settle(t, m, keys...)
					draw(keys, max(1, samples/2))
					m.ctx.Dialogs.Clear()
					m.filter = nil
					m.fitBody()
				}
			})
		})
	}
}

// TestScrolledViewsFitAfterShrinking scrolls to the end and then shrinks the terminal.
func TestScrolledViewsFitAfterShrinking(t *testing.T) {
	snap := tuitest.MustState("two-failovers")
	check := func(name string, m *Model) {
		press(m, slices.Repeat([]string{"pgdown"}, 6)...)
		for w := 1; w <= 120; w += 17 {
			for h := 1; h <= 12; h++ {
				m.Update(tea.WindowSizeMsg{Width: w, Height: h})
				requirePartsFit(t, name, m)
			}
		}
	}
	forEachView(t, configFor(plain(), snap), snap, check)
	check("help", startModel(configFor(plain(), snap), snap, 80, 24, "?"))
}

// TestRandomInput sends random keys, clicks, sizes and snapshots, and checks that every frame fits.
func TestRandomInput(t *testing.T) {
	r := rand.New(rand.NewPCG(batontest.Seed(t), 1))
	states := tuitest.States()
	src, queues := &fakeSource{}, &pagetest.Queues{}
	m := startModelWith(screens, Config{
		Source:   src,
		Queues:   queues,
		ReadOnly: true,
		Launched: true,
		Theme:    plain(),
	}, states[0].Snap, 80, 24)
	for i := range 1000 {
		switch r.IntN(6) {
		case 0:
			deliver(t, m, snapshotMsg{snap: states[r.IntN(len(states))].Snap})
		case 1:
			m.Update(tea.WindowSizeMsg{Width: 1 + r.IntN(180), Height: 1 + r.IntN(50)})
		case 2:
			deliver(t, m, tea.MouseMsg{
				X:      r.IntN(200),
				Y:      r.IntN(60),
				Button: tea.MouseButton(r.IntN(6)),
				Action: tea.MouseActionPress,
			})
		default:
			keys := []string{"esc", "enter", "y", "n", "é", "ctrl+c", "backspace", "日"}
			for _, b := range m.activeKeys(m.router.localKeys()) {
				keys = append(keys, b.Keys...)
			}
			settle(t, m, keys[r.IntN(len(keys))])
		}
		requirePartsFit(t, fmt.Sprint("step ", i), m)
	}
	require.Empty(t, src.did)
	require.Empty(t, mutatingCalls(queues))
}
