package torture

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/corruption"
)

var start = time.Unix(1700000000, 0)

func second(n int) time.Time { return start.Add(time.Duration(n) * time.Second) }

func TestFaultBudgetLimitsCorruptionToMinority(t *testing.T) {
	b := newFaultBudget(3)
	b.record("wipe", "n1", nil)
	require.ErrorContains(t, b.check("flip-tail", "n2"), "n1 (wipe)")
	require.Error(t, b.check("wipe", "n2"))
	require.Error(t, b.check("lose-flushed", "n1"))
	require.Error(t, b.check("copy-dir", "n1"))
	require.NoError(t, b.check("flip-tail", "n1"))
	require.NoError(t, b.check("stray-files", "n2"))

	b = newFaultBudget(5)
	b.record("lose-flushed", "n1", nil)
	require.Error(t, b.check("flip-tail", "n1"))
	require.NoError(t, b.check("flip-tail", "n2"))
	b.record("flip-tail", "n2", nil)
	require.Error(t, b.check("flip-tail", "n3"))
}

func TestRepairRequiresIntactFilesAndFreshStatus(t *testing.T) {
	dir := t.TempDir()
	writeMeta := func() { require.NoError(t, os.WriteFile(filepath.Join(dir, "META"), []byte("{}"), 0o600)) }
	writeMeta()
	d, err := corruption.FlipMeta(dir, rand.New(rand.NewPCG(1, 0)))
	require.NoError(t, err)
	b := newFaultBudget(3)
	b.record("flip-meta", "n1", []corruption.Damage{d})
	inSync := func(n int) map[string]replica { return map[string]replica{"n1": {at: second(n)}} }

	require.Empty(t, b.update(second(0), inSync(0)))
	require.Empty(t, b.update(second(1), inSync(1)), "the bit is still flipped")
	require.Equal(t, []string{"n1"}, b.nodesNeedingRestart())
	writeMeta()
	require.Empty(t, b.update(second(2), inSync(1)))
	require.Empty(t, b.update(second(3), inSync(1)), "the status is older than the repair")
	require.Empty(t, b.update(second(4), nil), "the node is not in sync")
	require.Equal(t, []string{"n1"}, b.update(second(5), inSync(5)))
	require.NoError(t, b.check("wipe", "n2"))
}

func TestRollbackNeedsRecordedProgress(t *testing.T) {
	for name, tc := range map[string]struct {
		replica func(second int) replica
		allowed bool
	}{
		"allowed after replication progress": {
			func(n int) replica { return replica{flushed: uint64(n), recorded: true} },
			true,
		},
		"refused without replication progress": {func(int) replica {
			return replica{flushed: 7, recorded: true}
		}, false},
		"refused while ZooKeeper is unavailable": {func(n int) replica {
			return replica{flushed: uint64(n)}
		}, false},
		"refused if replication is repeatedly interrupted": {
			func(n int) replica { return replica{flushed: uint64(n), recorded: n%3 != 0} },
			false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFaultBudget(3)
			require.Error(t, b.check("roll-back-dir", "n1"))
			b.record("copy-dir", "n1", nil)
			for n := range 10 {
				r := tc.replica(n)
				r.at = second(n)
				b.update(r.at, map[string]replica{"n1": r})
			}
			require.Equal(t, tc.allowed, b.check("roll-back-dir", "n1") == nil)
			b.record("copy-dir", "n1", nil)
			require.Error(t, b.check("roll-back-dir", "n1"), "a new copy needs new progress")
		})
	}
}

func TestTruncationCannotFollowAPowerLoss(t *testing.T) {
	b := newFaultBudget(3)
	for _, crash := range []string{"power-loss", "blackout"} {
		b.record(crash, "n1", nil)
		require.ErrorContains(t, b.check("truncate-segment", "n1"), "torn write")
		require.NoError(t, b.check("flip-tail", "n1"))
		b.record("restart", "", nil)
		b.record("kill", "n1", nil)
		require.NoError(t, b.check("truncate-segment", "n1"))
	}
}
