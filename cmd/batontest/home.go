package batontest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// TestVariables lists the BATON_ environment variables that [RunInTempHome] keeps, because they control the tests.
// "go test ./cmd" checks that the list is complete.
var TestVariables = []string{
	"BATON_APPLICATION_SECONDS",
	"BATON_BINARY_UNDER_TEST",
	"BATON_BLACKBOX_SECONDS",
	"BATON_CHILD_TEST",
	"BATON_COMPARE_FAILOVER",
	"BATON_EARLIER",
	"BATON_EXHAUSTIVE",
	"BATON_FAILOVER_ROUNDS",
	"BATON_HOST_IMAGE",
	"BATON_JAVA8",
	"BATON_JMS",
	"BATON_MANUAL",
	"BATON_ORIGINAL",
	"BATON_PAIRS",
	"BATON_PAUSE_MAX",
	"BATON_REPETITIONS",
	"BATON_REQUIRE_CLIENTS",
	"BATON_REQUIRE_DEPLOY",
	"BATON_REQUIRE_ZOOKEEPER",
	"BATON_SEED",
	"BATON_STOMPIT",
	"BATON_STOMP_PY",
	"BATON_TESTS",
	"BATON_TEST_CLUSTER",
	"BATON_TEST_ENSEMBLE_BASE",
	"BATON_TEST_ENSEMBLE_DIR",
	"BATON_TEST_PORTS",
	"BATON_TEST_RELAXING",
}

// RunInTempHome runs the tests with an empty temporary home directory, which child processes inherit.
// It unsets every BATON_ variable that is not in [TestVariables]. The tests therefore cannot reach the
// user's settings, contexts, recordings and running demos. It removes the directory, and returns the exit code
// of the tests. Every package whose tests can run a Baton command needs this function, and "go test ./cmd"
// checks that:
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

// setHome points HOME and the XDG variables to the given directory, unsets the user's settings, and disables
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
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "BATON_") && !slices.Contains(TestVariables, name) {
			err = errors.Join(err, os.Unsetenv(name))
		}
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
// needs them to find the user's modules and build cache. [testing.T.TempDir] needs GOTMPDIR, which the user
// can have set with "go env -w".
func goPaths() (map[string]string, error) {
	env := map[string]string{}
	out, err := exec.Command("go", "env", "-json", "GOCACHE", "GOENV", "GOMODCACHE", "GOPATH", "GOTMPDIR").Output()
	if errors.Is(err, exec.ErrNotFound) {
		return env, nil
	}
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	err = json.Unmarshal(out, &env)
	return env, err
}
