package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/quorum"
	"baton/repl/repltest/sim"
)

var policies = []string{"local_mem", "local_disk", "remote_mem", "remote_disk", "quorum_mem", "quorum_disk",
	"local_disk,remote_mem", "local_disk,remote_disk", "local_disk,quorum_mem"}

// TestTotalPowerLossRecoversAutomatically cuts the power of all nodes repeatedly. Torn tails
// may look like corruption, but the cluster must recover under every policy.
func TestTotalPowerLossRecoversAutomatically(t *testing.T) {
	seeds := seedCounts{fast: 1, long: 10, exhaustive: 200}
	var sum total
	for n := *fromFlag; n < *fromFlag+seeds.count() && sum.bad < 20; n++ {
		for _, name := range policies {
			policy, err := quorum.Parse(name)
			require.NoError(t, err)
			sum.run(t, sim.Config{Seed: n, Policy: policy, Blackouts: true})
		}
	}
	sum.log(t)
	require.Zero(t, sum.forced+sum.undetectable+sum.stuck)
}

// TestEveryPolicyAndSize runs every combination of sync mode and cluster size. The checker
// verifies each commit against the disks. Without the long tests, each sync mode gets one size and one seed.
func TestEveryPolicyAndSize(t *testing.T) {
	sizes := []int{1, 3, 5, 7}
	step := batontest.Stride(len(sizes))
	for i, name := range policies {
		policy, err := quorum.Parse(name)
		if err != nil {
			t.Fatal(err)
		}
		for size := i % step; size < len(sizes); size += step {
			replicas := sizes[size]
			for seed := uint64(1); seed <= 3; seed += uint64(step) {
				r := sim.Run(sim.Config{Seed: seed, Replicas: replicas, Policy: policy})
				if r.Violation != "" || r.Stuck == "" && r.Acknowledged == 0 {
					t.Errorf("seed %d, %d replicas, %s: %d acknowledged: %s", seed, replicas, name, r.Acknowledged, r.Violation)
				}
			}
		}
	}
}
