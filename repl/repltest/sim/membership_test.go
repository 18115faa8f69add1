package sim_test

import (
	"testing"

	"baton/cmd/batontest"
	"baton/repl/repltest/sim"
)

// TestMembershipChanges adds, removes and replaces members during faults.
func TestMembershipChanges(t *testing.T) {
	var sum total
	for n := *fromFlag; n < *fromFlag+*countFlag && sum.bad < 20; n += uint64(batontest.Stride(4)) {
		sum.add(t, sim.Run(sim.Config{Seed: n, Changes: true, Storage: *storageFlag}))
	}
	sum.log(t)
	if sum.changes < sum.runs {
		t.Errorf("only %d changes in %d runs", sum.changes, sum.runs)
	}
}
