package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClustersDirFollowsTheManual(t *testing.T) {
	t.Setenv("HOME", "/Users/ann")
	for configHome, want := range map[string]string{
		"":         "/Users/ann/.config/baton",
		"relative": "/Users/ann/.config/baton",
		"/config":  "/config/baton",
	} {
		t.Setenv("XDG_CONFIG_HOME", configHome)
		dir, err := ClustersDir()
		require.NoError(t, err)
		require.Equal(t, want, dir)
	}

	t.Setenv("HOME", "")
	t.Setenv("XDG_CONFIG_HOME", "")
	_, err := ClustersDir()
	require.ErrorContains(t, err, "set HOME or XDG_CONFIG_HOME")
}
