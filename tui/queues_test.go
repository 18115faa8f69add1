package tui

import (
	"errors"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/tui/page/pagetest"
	"baton/tui/tuitest"
)

func TestQueueScreen(t *testing.T) {
	open := func(queues *pagetest.Queues, cfg Config) *Model {
		cfg.Queues, cfg.Theme, cfg.Launched = queues, plain(), true
		m := startModel(cfg, tuitest.MustState("healthy"), 80, 24)
		settle(t, m, "down", "enter")
		return m
	}
	t.Run("browse, read, turn the page", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{})
		golden(t, "queue-json-80", m.View())
		settle(t, m, "down", "down")
		golden(t, "queue-binary-80", m.View())
		settle(t, m, "n", "b")
		require.Equal(t, []string{"browse orders after ", "browse orders after 4-1047009", "browse orders after "}, queues.Calls)
		m.Update(tea.WindowSizeMsg{Width: 140, Height: 40})
		golden(t, "queue-140", m.View())
	})
	t.Run("what changes asks first", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{})
		settle(t, m, "P")
		require.Contains(t, m.View(), "gone for good")
		settle(t, m, "n")
		settle(t, m, "p", "h", "i", "esc", "M", "esc")
		require.Equal(t, []string{"browse orders after "}, queues.Calls)
		settle(t, m, "p", "h", "i", "enter", "M", "enter", "M", "*", "x", "enter", "P", "y")
		var changes []string
		for _, d := range queues.Calls {
			if d != "browse orders after " {
				changes = append(changes, d)
			}
		}
		require.Equal(t, []string{"publish orders hi", `move orders [4-1047006] all=false to=""`, `move orders [] all=true to="x"`, "purge orders"}, changes)
		require.Contains(t, m.View(), "purged 1203 of 1204 messages, 1 stay: a consumer has it")
	})
	t.Run("read-only looks and changes nothing", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{ReadOnly: true})
		settle(t, m, "p", "x", "enter", "P", "y", "M", "enter", "t", "T", "d", "y", "T", "D", "y")
		for _, d := range queues.Calls {
			require.Contains(t, d, "browse orders")
		}
	})
	t.Run("what is scheduled for a queue", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{})
		require.Contains(t, m.View(), "scheduled 2, next 12:50:00  T shows them")
		settle(t, m, "T")
		golden(t, "schedules-queue-80", m.View())
		settle(t, m, "down", "d")
		require.Contains(t, m.View(), "remove what is scheduled for /queue/orders,/topic/audit?")
		settle(t, m, "n", "d", "y", "T", "D", "y")
		require.Contains(t, m.View(), "2 removed from the schedule")
		require.Subset(t, queues.Calls, []string{`unschedule id="n1-1-4" queue="" all=false`, `unschedule id="" queue="orders" all=false`})
	})
	t.Run("all that is scheduled", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := startModel(Config{Queues: queues, Theme: plain(), Launched: true}, tuitest.MustState("healthy"), 80, 24)
		settle(t, m, "T")
		golden(t, "schedules-80", m.View())
		settle(t, m, "D", "x", "r", "D", "y")
		require.Equal(t, []string{`unschedule id="" queue="" all=true`}, queues.Calls)
	})
	t.Run("a message is traced", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{})
		settle(t, m, "t")
		require.Contains(t, queues.Calls, "trace")
		golden(t, "trace-80", m.View())
	})
	t.Run("an error is shown", func(t *testing.T) {
		m := open(&pagetest.Queues{Err: errors.New("node at 127.0.0.1:1 refused: needs a token")}, Config{})
		require.Contains(t, m.View(), "needs a token")
	})
	t.Run("nothing is asked without a way to ask", func(t *testing.T) {
		m := startModel(Config{Theme: plain(), Launched: true}, tuitest.MustState("healthy"), 80, 24, "down", "enter")
		require.Contains(t, m.View(), "messages cannot be looked at from here")
	})
}
