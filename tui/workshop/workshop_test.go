package workshop_test

import (
	"context"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/tui/data"
	"baton/tui/tuitest"
	"baton/tui/workshop"
)

// The screen must fit every terminal size with seats in every state.
func TestTrainerScreenListsSeatsAndInjectsFaults(t *testing.T) {
	story := tuitest.TwoFailovers()
	story.Derive()
	var sent []string
	m := workshop.New(t.Context(), workshop.Config{
		Seats: func() []workshop.Seat {
			return []workshop.Seat{{Number: 1, Login: "anna", Consoles: 1, BasePort: 61710, Snapshot: story}, {Number: 2, Login: "bert", Snapshot: story},
				{Number: 3, Login: "cleo", Consoles: 1}, {Number: 4, Login: "dora", Consoles: 1, StartError: "no node came up"}, {Number: 5}}
		},
		InjectFault: func(_ context.Context, verb, target string) string {
			sent = append(sent, verb+" "+target)
			return "applied to 4 of 4 seats"
		},
		SSHInfo: func() *data.SSHInfo { return &data.SSHInfo{Command: "ssh -p 2222 10.0.0.1", Fingerprint: "SHA256:x"} },
		Budget:  "5 seats: up to 750 MiB",
	})
	for _, w := range [][2]int{{140, 40}, {80, 24}, {20, 5}} {
		m.Update(tea.WindowSizeMsg{Width: w[0], Height: w[1]})
		require.NotEmpty(t, m.View())
	}
	m.Update(tea.WindowSizeMsg{Width: 140, Height: 40})
	for _, want := range []string{"4 of 5 seats taken", "ssh -p 2222 10.0.0.1", "anna", "bert (left)", "starting", "no node came up", "free", "93 ms", "61710"} {
		require.Contains(t, m.View(), want)
	}
	press := func(k tea.KeyMsg) tea.Cmd { _, cmd := m.Update(k); return cmd }
	press(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune("x")})
	require.Contains(t, m.View(), "enter apply")
	press(tea.KeyMsg{Type: tea.KeyRight})
	m.Update(press(tea.KeyMsg{Type: tea.KeyEnter})())
	require.Equal(t, []string{"kill follower"}, sent)
	require.Contains(t, m.View(), "applied to 4 of 4 seats")
	press(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune("q")})
	require.Nil(t, press(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune("n")}), "any other key stays")
	press(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune("q")})
	require.IsType(t, tea.QuitMsg{}, press(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune("y")})())
}
