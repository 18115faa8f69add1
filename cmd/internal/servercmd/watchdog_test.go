package servercmd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWatchdogIsOffByDefault(t *testing.T) {
	enabled, err := RunCommand().Flags().GetBool("watchdog")
	require.NoError(t, err)
	require.False(t, enabled)
}
