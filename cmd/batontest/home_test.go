package batontest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/internal/cli"
)

func TestMain(m *testing.M) { os.Exit(batontest.RunInTempHome(m)) }

type suite func() int

func (s suite) Run() int { return s() }

func TestRunHidesTheFilesAndSettingsOfTheUser(t *testing.T) {
	buildCache := func() string {
		out, err := exec.Command("go", "env", "GOCACHE").Output()
		require.NoError(t, err)
		return string(out)
	}
	require.NoError(t, cli.SetCurrentContext("prod"))
	settings := []string{cli.EnvName("cluster"), cli.EnvName("output"), cli.EnvName("future-setting")}
	for _, name := range settings {
		t.Setenv(name, "prod")
	}
	t.Setenv("BATON_JMS", "jars")
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME"} {
		t.Setenv(name, os.Getenv(name)) // restores the variable for the next test
	}
	userHome := os.Getenv("HOME")

	var home string
	code := batontest.RunInTempHome(suite(func() int {
		home = os.Getenv("HOME")
		require.NotEqual(t, userHome, home)
		require.Empty(t, cli.CurrentContext())
		for _, name := range settings {
			require.Empty(t, os.Getenv(name), name)
		}
		require.Equal(t, "jars", os.Getenv("BATON_JMS"))
		state, err := cli.StateDir()
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(state, filepath.Clean(home)), state)
		require.NotContains(t, buildCache(), home)
		return 7
	}))
	require.Equal(t, 7, code)
	require.NoDirExists(t, home)
}
