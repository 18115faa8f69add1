package sim_test

import (
	"testing"

	"baton/repl/repltest/sim"
)

// TestMembershipChanges adds, removes and replaces members during faults.
func TestMembershipChanges(t *testing.T) {
	seeds := seedCounts{fast: 8, long: 100, exhaustive: 400}
	var sum total
	for n := *fromFlag; n < *fromFlag+seeds.count() && sum.bad < 20; n++ {
		sum.run(t, sim.Config{Seed: n, Changes: true, Storage: *storageFlag})
	}
	sum.log(t)
	if sum.changes < sum.runs {
		t.Errorf("only %d changes in %d runs", sum.changes, sum.runs)
	}
}
