package tui

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/tuitest"
)

func TestHelpSaysWhetherSuspendingCutsLinks(t *testing.T) {
	for launched, want := range map[bool]string{
		true:  "suspend the console, which cuts all links of the demo",
		false: "suspend the console",
	} {
		m := startModel(Config{Launched: launched, Theme: plain()}, tuitest.Healthy(), 80, 24)
		binding, found := m.activeKeys(nil).Find("ctrl+z")
		require.True(t, found)
		require.Equal(t, want, binding.Help)
	}
}
