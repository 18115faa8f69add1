package sim_test

import (
	"strings"
	"testing"

	"baton/repl/repltest/sim"
)

// TestInjectedBugsAreDetected checks that each injected bug is detected by a seed that the long tests also run
// without the bug. The search starts at the seed that last found the bug, and the test logs the new seed.
func TestInjectedBugsAreDetected(t *testing.T) {
	found := map[sim.Bug]uint64{
		sim.BugNoEpoch:                4,
		sim.BugAckEarly:               3,
		sim.BugMemoryPosition:         3,
		sim.BugWipedVotes:             38,
		sim.BugResume:                 5,
		sim.BugNoRefusal:              6,
		sim.BugCommitOld:              2,
		sim.BugStaleSeals:             72,
		sim.BugAckTwice:               1,
		sim.BugOneQuorum:              5,
		sim.BugEarlyLeaveJoint:        1,
		sim.BugIgnoreLoggedMembership: 7,
		sim.BugLossForgotten:          9,
		sim.BugRollbackIgnored:        91,
		sim.BugDeletionForgotten:      28,
		sim.BugReportOnlyInZnode:      42,
		sim.BugReportOnlyInHeartbeats: 13,
		sim.BugNoDeadline:             16,
		sim.BugNoSitOut:               3,
		sim.BugNoQuietPeriod:          56,
		sim.BugIdleStalls:             6,
	}
	for _, bug := range sim.Bugs() {
		t.Run(bug.String(), func(t *testing.T) {
			seeds := safetySeeds.long
			if bug.BreaksLiveness() {
				seeds = livenessSeeds.long
			}
			for i := range seeds {
				seed := 1 + (found[bug]-1+i)%seeds
				cfg := sim.Config{Seed: seed, Bug: bug, Liveness: bug.BreaksLiveness()}
				r := sim.Run(cfg)
				if r.Violation != "" && !strings.HasPrefix(r.Violation, "not recovered") {
					t.Logf("seed %d: %s\n  %s", seed, r.Violation, reproduceCommand(cfg))
					return
				}
			}
			t.Errorf("not found in the seeds 1 to %d", seeds)
		})
	}
}
