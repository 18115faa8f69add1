package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
	"baton/node/adminapi"
	"baton/node/health"
	"baton/store/sysdep"
	"baton/tui/data"
)

// TestChaosRunsEveryVerb injects and undoes each fault of the action menu with baton chaos. No
// confirmed message may be lost.
func TestChaosRunsEveryVerb(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	base := strconv.Itoa(clustertest.FreeBase(t))
	dir := t.TempDir()
	file := filepath.Join(dir, "run.recording")
	demo := exec.Command(os.Getenv(builtAs), "demo", "--headless", "-o", "json", "--for", "10m",
		"--base-port", base, "--record", file, "--data-dir", memoryDir(t),
		"--fault", "cut-clients:n1@9m") // this fault makes the demo start the client proxies
	demo.Env = append(cleanEnv(), "XDG_STATE_HOME="+dir)
	var out strings.Builder
	demo.Stdout = &out
	require.NoError(t, demo.Start())
	t.Cleanup(func() {
		_ = demo.Process.Kill() // has no effect after a normal exit
		_ = demo.Wait()
	})
	env := []string{"XDG_STATE_HOME=" + dir}
	chaos := func(words string) outcome {
		return batonWith(t, env, "", append([]string{"chaos", "--base-port", base}, strings.Fields(words)...)...)
	}
	healthy := func() {
		t.Helper()
		require.Eventually(t, func() bool {
			o := chaos("-o json")
			var s struct{ Health string }
			return o.code == 0 && json.Unmarshal([]byte(o.stdout), &s) == nil && s.Health == "HEALTHY"
		}, 2*patience, 50*time.Millisecond)
	}
	do := func(command, says string) { // retries, because the previous fault may still be in progress
		t.Helper()
		var o outcome
		require.Eventually(t, func() bool {
			o = chaos(command)
			return o.code == 0
		}, 2*patience, 50*time.Millisecond, command)
		require.Contains(t, o.stdout, says)
	}
	for _, v := range data.Verbs() {
		if v.Name == "start" || v.Name == "start-all" || v.Name == "resume" || v.Name == data.ActionHeal {
			continue // these verbs undo other faults
		}
		healthy()
		command := strings.TrimPrefix(v.Command(data.CLI{}, "n2", ""), "baton chaos ")
		do("--dry-run "+command, "not executed")
		do(command, "done in")
		if undo, ok := data.VerbByName(v.Undo); ok {
			do(strings.TrimPrefix(undo.Command(data.CLI{}, "n2", ""), "baton chaos "), "done in")
		}
	}
	healthy()
	require.Contains(t, batonWith(t, env, "", "chaos").stdout, "targets: leader", "the only demo needs no name, whatever its ports are")
	require.Contains(t, batonWith(t, env, "", "chaos", "--zk", "127.0.0.1:"+base).stdout, "targets: leader")
	noMatch := batonWith(t, env, "", "chaos", "--zk", "127.0.0.1:1", "kill", "n1")
	noMatch.refused(t, exitUsage, "no running demo matches", "which demo", "--zk 127.0.0.1:"+base)
	chaos("explode n2").refused(t, exitUsage, "unknown action", "kill, stop")
	chaos("start n2").refused(t, 1, "n2 is running")
	require.NoError(t, demo.Process.Signal(os.Interrupt))
	_ = demo.Wait() // an interrupted demo has a nonzero exit code
	chaos("kill n2").refused(t, 3, "no demo is running", "baton demo")

	o := baton(t, "", "recording", "report", file, "-o", "json")
	require.Zero(t, o.code, o.stderr)
	var got struct {
		Sent, Lost, Duplicates uint64
		Actions                []struct{ Text, Command, Fault string }
	}
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &got))
	require.NotZero(t, got.Sent)
	require.Zero(t, got.Lost+got.Duplicates)
	require.Equal(t, "baton chaos kill n2 --base-port "+base, got.Actions[0].Command)
	require.Contains(t, got.Actions[0].Fault, "--fault kill:n2@")
}

func TestChaosListsItsVerbs(t *testing.T) {
	o := baton(t, "", "chaos", "--help")
	require.Zero(t, o.code)
	for _, v := range data.Verbs() {
		require.Contains(t, o.stdout, v.Name)
	}
	batonWith(t, []string{"XDG_STATE_HOME=" + t.TempDir()}, "", "chaos", "kill", "n1").refused(t, 3, "no demo is running")
}

// TestChaosForecastsMatchOutcomes checks the forecast for killing the leader in three difficult
// states: a stale leader, an isolated follower, and a follower with a new disk. The suggested
// recovery step must produce a leader.
func TestChaosForecastsMatchOutcomes(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	base := strconv.Itoa(clustertest.FreeBase(t))
	start(t, "demo", "--headless", "--for", "1h", "--base-port", base, "--data-dir", memoryDir(t))
	chaos := func(words string) outcome {
		return baton(t, "", append([]string{"chaos", "--base-port", base}, strings.Fields(words)...)...)
	}
	until := func(t *testing.T, what string, words string, fits func(o outcome) bool) (o outcome) {
		t.Helper()
		require.Eventually(t, func() bool {
			o = chaos(words)
			return fits(o)
		}, patience, 100*time.Millisecond, "%s: %s", what, &o)
		return o
	}
	state := func(o outcome) (s struct{ Health, Leader string }) {
		_ = json.Unmarshal([]byte(o.stdout), &s) // the output is empty while the demo is unreachable
		return s
	}
	for name, c := range map[string]struct{ before, says string }{
		"isolated leader":   {"cut leader", `No leader can be elected: (n\d) is isolated`},
		"isolated follower": {"cut follower", `No leader can be elected: (n\d) is isolated`},
		"wiped follower is a learner": {
			"throttle follower, wipe follower",
			`No leader can be elected: (n\d) has a new disk and cannot vote yet`,
		},
		// This text appears once the demo's producers are sending. The forecast for an idle cluster
		// would be outdated as soon as they start.
		"healthy cluster": {"", `n\d or n\d takes over`},
	} {
		if t.Failed() {
			return // the cluster still has the faults of the failed case
		}
		t.Run(name, func(t *testing.T) {
			until(t, "healthy", "-o json", func(o outcome) bool { return state(o).Health == "HEALTHY" })
			target := ""
			for step := range strings.SplitSeq(c.before, ", ") {
				if verb, role, ok := strings.Cut(step, " "); ok {
					if target == "" {
						target = role
					}
					o := until(t, "done", verb+" "+target, func(o outcome) bool { return o.code == 0 })
					target = regexp.MustCompile(`(?m)^` + verb + ` (n\d): done`).FindStringSubmatch(o.stdout)[1]
				}
			}
			o := until(t, "forecast", "--dry-run kill leader", func(o outcome) bool {
				return o.code == 0 && regexp.MustCompile(c.says).MatchString(o.stdout)
			})
			leader := regexp.MustCompile(`kill (n\d): not executed`).FindStringSubmatch(o.stdout)[1]
			require.Zero(t, chaos("kill "+leader).code)
			if !strings.Contains(o.stdout, "No leader can be elected") {
				s := state(until(t, "a new leader is elected", "-o json", func(o outcome) bool {
					s := state(o)
					return s.Leader != "" && s.Leader != leader
				}))
				require.Contains(t, o.stdout, s.Leader)
				require.Zero(t, chaos("start "+leader).code)
				return
			}
			until(t, "the cluster has no leader", "-o json", func(o outcome) bool {
				s := state(o)
				return s.Health == "NO QUORUM" || s.Health == "NO LEADER"
			})
			way := regexp.MustCompile(`To recover, (\w+ n\d)`).FindStringSubmatch(o.stdout)[1]
			require.Zero(t, chaos(way).code, way)
			until(t, "a leader is elected after "+way, "-o json", func(o outcome) bool {
				s := state(o)
				return s.Health == "DEGRADED" || s.Health == "HEALTHY"
			})
			require.Zero(t, chaos("heal").code)
			chaos("start-all") // the recovery step may already have started the only stopped node
		})
	}
}

// The nodes cannot distinguish an injected kill from a crash, so the demo must tell them.
func TestOnlyUnrequestedElectionsAreAProblem(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	port := strconv.Itoa(clustertest.FreeBase(t))
	start(t, "demo", "--headless", "--for", "1h", "--base-port", port, "--data-dir", memoryDir(t), "--election-timeout", silence.String())
	type status struct {
		Health, Leader string
		Epoch          uint64
		Nodes          []struct{ Status adminapi.Status }
		Problems       []health.Problem
	}
	await := func(what string, fits func(status) bool) (s status) {
		t.Helper()
		require.Eventually(t, func() bool {
			s = status{}
			o := baton(t, "", "status", "-o", "json", "--zk", "127.0.0.1:"+port, "--zk-path", "/baton/demo")
			return json.Unmarshal([]byte(o.stdout), &s) == nil && fits(s)
		}, 2*patience, 50*time.Millisecond, what)
		return s
	}
	chaos := func(verb, node string) {
		require.Eventually(t, func() bool {
			return baton(t, "", "chaos", "--base-port", port, verb, node).code == 0
		}, patience, 50*time.Millisecond, verb)
	}
	failOverThreeTimes := func(kill func(leader adminapi.Status)) {
		for range 3 {
			before := await("a healthy cluster", func(s status) bool { return s.Health == "healthy" })
			for _, n := range before.Nodes {
				if n.Status.Node == before.Leader {
					kill(n.Status)
				}
			}
			await("a new leader", func(s status) bool { return s.Epoch > before.Epoch })
			chaos("start", before.Leader)
		}
	}
	isReported := func(s status) bool {
		return slices.ContainsFunc(s.Problems, func(p health.Problem) bool {
			return p.Kind == health.RepeatedElections
		})
	}
	failOverThreeTimes(func(l adminapi.Status) { chaos("kill", l.Node) })
	await("injected kills are no problem", func(s status) bool { return s.Health == "healthy" && !isReported(s) })
	failOverThreeTimes(func(l adminapi.Status) { require.NoError(t, sysdep.Kill(l.PID, syscall.SIGKILL)) })
	await("crashes are a problem", isReported)
}
