package sim_test

import (
	"testing"

	"baton/cmd/longtest"
	"baton/repl/repltest/sim"
)

// TestChanges has clusters grow, shrink and replace members while faults go on.
func TestChanges(t *testing.T) {
	var sum total
	for n := *fromFlag; n < *fromFlag+*countFlag && sum.bad < 20; n += uint64(longtest.Stride(4)) {
		sum.add(t, sim.Run(sim.Config{Seed: n, Changes: true, Storage: *storageFlag}))
	}
	sum.log(t)
	if sum.changes < sum.runs {
		t.Errorf("only %d changes in %d runs", sum.changes, sum.runs)
	}
}
