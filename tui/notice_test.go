package tui

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/keymap"
	"baton/tui/tuitest"
)

func TestErrorNoticeStaysUntilAKeyIsPressed(t *testing.T) {
	m := startModel(Config{Theme: plain()}, tuitest.Healthy(), 80, 24)
	m.Update(Notice{Text: "the recording has stopped: disk full", IsError: true})
	require.Contains(t, m.View(), "the recording has stopped: disk full")
	press(m, "2")
	require.NotContains(t, m.View(), "the recording has stopped")
}

func TestNonLatinKeysShowAHintOutsideTextInput(t *testing.T) {
	for _, keys := range [][]string{{"ч"}, {"x", "л"}, {"q", "н"}, {"χ"}, {"ט"}} {
		m := startModel(Config{Theme: plain(), Launched: true}, tuitest.Healthy(), 80, 24, keys...)
		require.Contains(t, m.View(), keymap.LayoutHint, keys)
		require.Equal(t, len(keys) > 1, m.ctx.Dialogs.Top() != nil, "a dialog stays open: %v", keys)
	}
	for _, keys := range [][]string{{":", "ч"}, {"6", "/", "ч"}} {
		m := startModel(Config{Theme: plain()}, tuitest.Healthy(), 80, 24, keys...)
		require.NotContains(t, m.View(), keymap.LayoutHint, keys)
		require.Contains(t, m.View(), "ч", keys)
	}
}
