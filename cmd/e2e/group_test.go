package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
	"baton/demo/control"
	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/data"
	"baton/tui/diagram/diagramtest"
	"baton/tui/recording"
)

// The test cuts off the leader of five nodes with one follower, heals them, and then kills such a group.
func TestLeaderInTheMinority(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	basePort := clustertest.FreeBase(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "run.recording")
	env := []string{"XDG_STATE_HOME=" + dir}
	demo := exec.Command(os.Getenv(builtAs), "demo", "--headless", "--nodes", "5", "--for", "10m", "-o", "json",
		"--base-port", strconv.Itoa(basePort), "--record", file, "--data-dir", memoryDir(t),
		"--election-timeout", trialElectionTimeout.String())
	demo.Env = append(cleanEnv(), env...)
	var out strings.Builder
	demo.Stdout = &out
	require.NoError(t, demo.Start())
	t.Cleanup(func() {
		_ = demo.Process.Kill() // has no effect after a normal exit
		_ = demo.Wait()
	})

	chaos := func(result any, words ...string) bool {
		o := batonWith(t, env, "", append([]string{"chaos", "--base-port", strconv.Itoa(basePort), "-o", "json"}, words...)...)
		return o.code == 0 && json.Unmarshal([]byte(o.stdout), result) == nil
	}
	await := func(what string, done func() bool) {
		t.Helper()
		require.Eventually(t, done, 2*patience, 50*time.Millisecond, what)
	}
	var state control.State
	healthy := func() bool { return chaos(&state) && state.Health == "HEALTHY" }
	status := func(id string) adminapi.Status {
		const adminOffset = 1
		admin := adminapi.Client{Address: fmt.Sprint("127.0.0.1:", basePort+10*slices.Index(state.Targets, id)+adminOffset)}
		st, _ := admin.Status(t.Context()) // the zero status fails the checks
		return st
	}
	await("the cluster is healthy", healthy)
	old := state.Leader
	// A replay begins before its fault, so the recording needs frames of the running cluster.
	await("the load runs", func() bool { return status(old).Counters.Enqueued > 100 })

	// The majority elects a leader. The minority keeps its inner link, but commits nothing.
	var cut control.Response
	require.True(t, chaos(&cut, "cut", "leader+follower"))
	mate := slices.DeleteFunc(fault.Members(cut.Target), func(id string) bool { return id == old })[0]
	await("the old leader has no quorum", func() bool { return status(old).State == adminapi.StateNoQuorum })
	commit, enqueued := status(old).Positions.Commit, status(old).Counters.Enqueued
	await("the majority confirms sends", func() bool {
		return chaos(&state) && state.Leader != "" && state.Leader != old && status(state.Leader).Counters.Enqueued > enqueued+300
	})
	require.False(t, fault.Includes(cut.Target, state.Leader))
	await("the follower has the uncommitted records of its leader", func() bool {
		leader, follower := status(old), status(mate)
		return follower.Link != nil && follower.Link.Connected && follower.Positions.Flush == leader.Positions.Append
	})
	require.Greater(t, status(old).Positions.Append, commit, "the minority has received no send")
	require.Equal(t, commit, status(old).Positions.Commit)

	healed := time.Now()
	require.True(t, chaos(new(control.Response), "heal", cut.Target))
	await("the minority has rejoined", healthy)
	var kill control.Response
	epoch := status(state.Leader).Epoch
	require.True(t, chaos(&kill, "kill", "leader+follower"))
	require.True(t, chaos(new(control.Response), "start", kill.Target))
	await("the killed nodes have rejoined", func() bool { return healthy() && status(state.Leader).Epoch > epoch })

	require.NoError(t, demo.Process.Signal(os.Interrupt))
	_ = demo.Wait() // an interrupted demo has a nonzero exit code
	var report struct {
		Confirmed, Received, Lost, Duplicates uint64
		Drained                               bool
	}
	require.NoError(t, json.Unmarshal([]byte(out.String()), &report))
	require.True(t, report.Drained, out.String())
	require.NotZero(t, report.Confirmed)
	require.GreaterOrEqual(t, report.Received, report.Confirmed)
	require.Zero(t, report.Lost+report.Duplicates)

	rec, err := recording.Read(file)
	require.NoError(t, err)
	last, err := rec.Last()
	require.NoError(t, err)
	failoverOf := func(r control.Response) failover.Run {
		i := slices.IndexFunc(last.Failovers, func(run failover.Run) bool { return run.Cause == r.Action+" "+r.Target })
		require.GreaterOrEqual(t, i, 0, "no failover has the cause %s %s: %+v", r.Action, r.Target, last.Failovers)
		return last.Failovers[i]
	}
	require.False(t, failoverOf(kill).Compound)
	checkMinorityInReplay(t, rec, failoverOf(cut), mate, healed)
}

// checkMinorityInReplay checks that a follower which was cut off with the old leader takes no part in the replay of
// the election. The replay can continue after the partition was healed, and that part is not checked.
func checkMinorityInReplay(t *testing.T, frames recording.Frames, run failover.Run, mate string, healed time.Time) {
	playback := recording.NewPlayback(frames)
	playback.ReplayFailover(run, nil)
	promoted := false
	for {
		s, err := playback.Current()
		require.NoError(t, err)
		require.NoError(t, diagramtest.Check(s))
		if s.At.After(healed) {
			break
		}
		n := s.NodeByID(mate)
		promoted = s.At.After(run.Promoted)
		if promoted {
			require.Equal(t, "FOLLOWER follows stale "+run.LeaderBefore, n.StateText())
			require.Contains(t, s.DescribeSides(), fault.JoinTarget([]string{run.LeaderBefore, mate})+" (no quorum)")
		} else {
			require.Contains(t, []data.State{data.StateInSync, data.StateStaleFollower}, n.State, n.StateText())
		}
		if !s.Playback.Playing {
			break
		}
		playback.Advance(100 * time.Millisecond)
	}
	require.True(t, promoted, "the replay has not reached the new leader")
}
