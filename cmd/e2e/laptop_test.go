package e2e

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
)

// One demo runs in an environment that is set up for another cluster, with an unusable home
// directory, and with a binary that is replaced.
func TestDemoIsIndependentOfItsEnvironment(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "Ann's [work] files")
	base := strconv.Itoa(clustertest.FreeBase(t))
	require.NoError(t, os.Mkdir(dir, 0o700))
	binary := filepath.Join(dir, "baton")
	recording := filepath.Join(dir, "a b.recording")
	missing := filepath.Join(dir, "missing")
	require.NoError(t, exec.Command("cp", os.Getenv(builtAs), binary).Run())
	credentials := []string{
		"XDG_STATE_HOME=",
		"HOME=" + binary,
		"TMPDIR=" + dir,
		"http_proxy=http://127.0.0.1:1",
		"BATON_LOGIN=ops",
	}
	for _, name := range []string{"TOKEN_FILE", "CA", "ZK_TLS", "ZK_PASSWORD_FILE", "USERS", "DATA_DIR"} {
		credentials = append(credentials, "BATON_"+name+"="+missing)
	}
	env := append([]string{
		"BATON_ZK=127.0.0.1:1",
		"BATON_ZK_PATH=/prod",
		"BATON_URI=127.0.0.1:1",
		"BATON_SYNC=none",
		"BATON_NODES=a,b",
		"BATON_ADVERTISE_REPL=127.0.0.1:1",
	}, credentials...)

	demo := exec.Command(binary, "demo", "--headless", "--for", "10m", "--rate", "10", "--base-port", base, "--record", recording)
	var stderr strings.Builder
	demo.Env = append(append(cleanEnv(), env...), "BATON_CONFIG="+missing)
	demo.Stderr = &stderr
	require.NoError(t, demo.Start())
	t.Cleanup(func() { _ = demo.Process.Kill() })
	eventually := func(env []string, line string) {
		t.Helper()
		var o outcome
		require.Eventually(t, func() bool {
			o = batonWith(t, env, "", strings.Fields(line)...)
			return o.code == 0
		}, patience, 100*time.Millisecond, "%s: %s", line, &o)
	}
	eventually(credentials, "status")
	selectDemo := "--zk 127.0.0.1:" + base + " --zk-path /baton/demo"
	require.Contains(t, batonWith(t, env, "", "status").stderr, "select the running demo with "+selectDemo)
	eventually(append(env, "BATON_CLUSTER=prod", "BATON_CONFIG="+missing, "BATON_ENDPOINTS=127.0.0.1:1"), "send other --body x "+selectDemo)
	require.NoDirExists(t, missing)

	if runtime.GOOS == "linux" {
		require.NoError(t, os.Remove(binary))
		require.NoError(t, os.WriteFile(binary, []byte("#!/bin/sh\nexit 1\n"), 0o700))
	}
	eventually(env, "chaos kill n1")
	eventually(env, "chaos start n1")
	eventually(env, "status "+selectDemo)

	require.NoError(t, demo.Process.Signal(os.Interrupt))
	_ = demo.Wait() // an interrupted demo has a nonzero exit code
	_, rest, _ := strings.Cut(stderr.String(), "baton recording report ")
	word, _, _ := strings.Cut(rest, "\n")
	out, err := exec.Command("sh", "-c", "printf %s "+word).Output()
	require.NoError(t, err)
	require.Equal(t, recording, string(out))
}

func TestConsoleReportsAFailedStart(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	for _, c := range []struct {
		script, want string
		code         int
	}{
		{`ulimit -n 256; "$0" demo --base-port $1`, "ulimit", 3},
		{`TMPDIR=/dev/null "$0" demo --base-port $1`, "set TMPDIR", 3},
		{`"$0" attach --endpoints 127.0.0.1:$2 --serve 0.0.0.0:0`, "requires authentication", exitUsage},
		{`"$0" recording play none.recording --serve 0.0.0.0:0`, "requires authentication", exitUsage},
		{`"$0" demo --base-port $1 --serve 127.0.0.1:$2`, "address already in use", exitUsage},
	} {
		taken := takenPort(t)
		console := onTerminal(t, t.TempDir(), exec.Command("sh", "-c", c.script+`; echo "exit code $?."`,
			os.Getenv(builtAs), strconv.Itoa(clustertest.FreeBase(t)), taken[strings.LastIndex(taken, ":")+1:]))
		require.Eventually(t, func() bool {
			return strings.Contains(console.output(), "exit code ")
		}, patience, 10*time.Millisecond, c.script)
		require.Contains(t, console.output(), c.want)
		require.Contains(t, console.output(), "exit code "+strconv.Itoa(c.code)+".")
	}
}

// Large messages write as much log in seconds as the default workload writes in ten minutes.
// One follower stays down, and the consumers stop at the end. The demo starts at a low rate, because a high
// --rate raises its disk budget.
func TestDemoLimitsItsDiskUsage(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	dir := t.TempDir()
	base := strconv.Itoa(clustertest.FreeBase(t))
	demo := start(t, "demo", "--headless", "--for", "10m", "--base-port", base, "--data-dir", dir, "--queues", "orders",
		"--body-size", "256KiB", "--rate", "1")
	run := func(line string, done func(outcome) bool) {
		t.Helper()
		var o outcome
		require.Eventually(t, func() bool {
			o = baton(t, "", strings.Fields(line)...)
			return o.code == 0 && done(o)
		}, 4*patience, 200*time.Millisecond, "%s: %s", line, &o)
	}
	waitForCount := func(key string, least int) {
		t.Helper()
		run("queue list -o json --zk-path /baton/demo --zk 127.0.0.1:"+base, func(o outcome) bool {
			m := regexp.MustCompile(`"` + key + `": *(\d+)`).FindStringSubmatch(o.stdout + `"` + key + `":0`)
			n, _ := strconv.Atoi(m[1])
			return n >= least
		})
	}
	succeeded := func(outcome) bool { return true }
	run("chaos kill follower --base-port "+base, succeeded)
	for range 8 {
		run("chaos double-rate --base-port "+base, succeeded)
	}
	waitForCount("enqueued", 4*60)
	run("chaos hold-consumers --base-port "+base, succeeded)
	waitForCount("bytes", 12<<20)
	// The two running nodes have written over 140 MiB. They delete old segments in the background.
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		var used int64
		usedByDir := map[string]int64{}
		require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, _ error) error {
			if info, err := d.Info(); err == nil { // a node may delete the file meanwhile
				used += info.Size()
				usedByDir[filepath.Dir(path)] += info.Size()
			}
			return nil
		}))
		require.Less(t, used, int64(120<<20))
		for path, size := range usedByDir {
			require.Less(t, size, int64(57<<20), "%s exceeds the budget of a leader's log", path)
		}
	}, patience, 100*time.Millisecond)

	require.NoError(t, demo.cmd.Process.Signal(os.Interrupt))
	require.Contains(t, demo.line(t), "PASSED: no confirmed message was lost")
}
