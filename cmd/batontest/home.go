package batontest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// selectors lists the environment variables that lead a command to one of the user's clusters or files.
var selectors = []string{
	"BATON_CLUSTER",
	"BATON_CONFIG",
	"BATON_DATA_DIR",
	"BATON_ENDPOINTS",
	"BATON_RECORD",
	"BATON_RECORD_DIR",
	"BATON_URI",
	"BATON_USERS",
	"BATON_ZK",
}

// RunInTempHome runs the tests with an empty temporary home directory, which child processes inherit.
// It removes the directory, and returns the exit code of the tests. The tests therefore cannot reach the
// user's contexts, recordings and running demos. Every package whose tests can run a Baton command needs
// this function, and "go test ./cmd" checks that:
//
//	func TestMain(m *testing.M) { os.Exit(batontest.RunInTempHome(m)) }
func RunInTempHome(m interface{ Run() int }) int {
	const failure = "cannot prepare a home directory for the tests:"
	home, err := os.MkdirTemp("", "baton-") // the name is short, because socket paths start with it
	if err != nil {
		fmt.Fprintln(os.Stderr, failure, err)
		return 1
	}
	defer os.RemoveAll(home)
	if err := setHome(home); err != nil {
		fmt.Fprintln(os.Stderr, failure, err)
		return 1
	}
	return m.Run()
}

// setHome points HOME and the XDG variables to the given directory, unsets the selectors, and disables
// Go telemetry. It keeps the paths of the Go toolchain.
func setHome(home string) error {
	env, err := goPaths()
	if err != nil {
		return err
	}
	env["HOME"] = home
	env["USERPROFILE"] = home // Windows
	env["APPDATA"] = filepath.Join(home, "config")
	env["XDG_CACHE_HOME"] = filepath.Join(home, "cache")
	env["XDG_CONFIG_HOME"] = filepath.Join(home, "config")
	env["XDG_DATA_HOME"] = filepath.Join(home, "data")
	env["XDG_STATE_HOME"] = filepath.Join(home, "state")
	for name, value := range env {
		err = errors.Join(err, os.Setenv(name, value))
	}
	for _, name := range selectors {
		err = errors.Join(err, os.Unsetenv(name))
	}
	if err != nil {
		return err
	}
	return disableGoTelemetry()
}

// disableGoTelemetry has the effect of "go telemetry off". The go command would otherwise start a
// background process that creates the home directory again after its removal.
func disableGoTelemetry() error {
	config, err := os.UserConfigDir()
	if err != nil {
		return err
	}
	dir := filepath.Join(config, "go", "telemetry")
	err = os.MkdirAll(dir, 0o700)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "mode"), []byte("off"), 0o600)
}

// goPaths returns the settings that Go derives from the home directory. A test that builds a program
// needs them to find the user's modules and build cache.
func goPaths() (map[string]string, error) {
	env := map[string]string{}
	out, err := exec.Command("go", "env", "-json", "GOCACHE", "GOENV", "GOMODCACHE", "GOPATH").Output()
	if errors.Is(err, exec.ErrNotFound) {
		return env, nil
	}
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	err = json.Unmarshal(out, &env)
	return env, err
}
