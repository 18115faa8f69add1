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
	var sum total
	for n := *fromFlag; n < *fromFlag+*countFlag && sum.bad < 20; n += uint64(batontest.Stride(100)) {
		for _, name := range policies {
			policy, err := quorum.Parse(name)
			require.NoError(t, err)
			sum.add(t, sim.Run(sim.Config{Seed: n, Policy: policy, Blackouts: true}))
		}
	}
	sum.log(t)
	require.Zero(t, sum.forced+sum.undetectable+sum.stuck)
}

// TestEveryPolicyAndSize runs every combination of sync mode and cluster size. The checker
// verifies each commit against the disks.
func TestEveryPolicyAndSize(t *testing.T) {
	for _, name := range policies {
		policy, err := quorum.Parse(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, replicas := range []int{1, 3, 5, 7} {
			for seed := uint64(1); seed <= 3; seed++ {
				r := sim.Run(sim.Config{Seed: seed, Replicas: replicas, Policy: policy})
				if r.Violation != "" || r.Stuck == "" && r.Acknowledged == 0 {
					t.Errorf("seed %d, %d replicas, %s: %d acknowledged: %s", seed, replicas, name, r.Acknowledged, r.Violation)
				}
			}
		}
	}
}
