package torture_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/torture"
)

// A plan depends only on its seed, survives formatting and parsing, and contains only valid faults.
func TestPlanIsDeterministicAndValid(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(200) {
		plan := torture.Plan(rand.New(rand.NewPCG(seed, 0)), time.Minute, 3, true)
		require.Equal(t, plan, torture.Plan(rand.New(rand.NewPCG(seed, 0)), time.Minute, 3, true))
		again, err := fault.ParsePlan(fault.FormatPlan(plan))
		require.NoError(t, err, "seed %d", seed)
		require.Equal(t, plan, again)
		for _, f := range plan {
			require.NoError(t, cluster.Config{}.CheckFault(f))
			seen[f.Name] = true
		}
	}
	for _, name := range []string{
		"kill-leader", "kill-all", "pause", "cut-in", "cut-out", "wipe", "blackout",
		"stop-zookeeper", "fill-disk",
	} {
		require.True(t, seen[name], name)
	}
	for _, v := range fault.StorageVerbs() {
		require.True(t, seen[v.Name], v.Name)
	}
}

func TestPlanWithoutStorageFaults(t *testing.T) {
	for seed := range uint64(50) {
		for _, f := range torture.Plan(rand.New(rand.NewPCG(seed, 0)), time.Minute, 3, false) {
			require.False(t, slices.ContainsFunc(fault.StorageVerbs(), func(v fault.Verb) bool { return v.Name == f.Name }),
				"seed %d: %s", seed, f)
		}
	}
}

// At least a third of the rounds start a damaged node before the intact ones.
func TestPlanOftenRestartsCorruptNodeFirst(t *testing.T) {
	const rounds = 300
	found := 0
	for seed := range uint64(rounds) {
		plan := torture.Plan(rand.New(rand.NewPCG(seed, 0)), 30*time.Second, 3, true)
		for i, f := range plan[:max(len(plan)-1, 0)] {
			if v, _ := fault.FindVerb(f.Name); v.LosesSynced && plan[i+1] == (fault.Fault{Name: "start", Node: f.Node, At: f.At}) {
				found++
				break
			}
		}
	}
	t.Logf("%d of %d rounds", found, rounds)
	require.Greater(t, found, rounds/3)
}
