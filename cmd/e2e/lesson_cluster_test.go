package e2e

import (
	"net"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
)

// A learner starts the first lesson from a demo, kills the leader from the action menu, starts again, and
// leaves. Each run has a new cluster, and none outlives its lesson or the console.
func TestLessonRunsOnItsOwnCluster(t *testing.T) {
	batontest.Long(t, "launches four clusters")
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	base := clustertest.FreeBase(t)
	recording := filepath.Join(t.TempDir(), "run.recording")
	c := openConsole(t, "demo", "--base-port", strconv.Itoa(base), "--data-dir", memoryDir(t), "--record", recording,
		"--election-timeout", silence.String())
	ownDirs := func() []string {
		dirs, err := filepath.Glob(filepath.Join(temp, "baton-demo-*"))
		require.NoError(t, err)
		return dirs
	}
	requireNoOwnCluster := func() {
		require.Empty(t, ownDirs())
		const ownZooKeeper, ownAdmin = 30, 31
		for _, offset := range []int{ownZooKeeper, ownAdmin} {
			_, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(base+offset))
			require.Error(t, err)
		}
	}
	c.until("to kill the leader")
	c.typed("xky")
	c.until("to replay the failover")

	c.typed("7\r")
	c.until("let the producer send A")
	first := ownDirs()
	require.Len(t, first, 1)
	c.typed("\r")
	c.until("A is on the leader's disk")
	c.until("HELD")
	c.until("let A reach") // no node can be chosen until the previous step has ended
	c.typed("xky")
	c.until("You are about to kill")
	c.answer("a")
	c.enter("kill n")
	c.enter("continue")
	c.until("A is gone, and")

	c.typed("r")
	c.until("let the producer send A")
	require.Len(t, ownDirs(), 1)
	require.NotEqual(t, first, ownDirs())

	c.typed("e")
	c.until("start the lesson on its own cluster")
	requireNoOwnCluster()
	c.typed("5")
	c.until("kill n") // the failover of the demo

	c.typed("7\r")
	c.until("let the producer send A")
	require.NoError(t, c.cmd.Process.Signal(syscall.SIGTERM))
	require.Equal(t, 128+int(syscall.SIGTERM), c.waitExit())
	require.Regexp(t, `kill n\d: .* outage, leader n\d to n\d`, c.output())
	requireNoOwnCluster()

	report := baton(t, "", "recording", "report", recording).stdout
	require.Contains(t, report, "lost 0")
	require.Contains(t, report, "A is gone")
}
