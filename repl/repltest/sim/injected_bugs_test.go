package sim_test

import (
	"strings"
	"testing"

	"baton/repl/repltest/sim"
)

// maxSeedsPerBug limits the search for an injected bug, starting at the seed that last found it.
const maxSeedsPerBug = 400

// TestInjectedBugsAreDetected checks that the checkers detect each injected bug, and logs the seed.
func TestInjectedBugsAreDetected(t *testing.T) {
	found := map[sim.Bug]uint64{
		sim.BugNoEpoch:                15,
		sim.BugAckEarly:               427,
		sim.BugMemoryPosition:         408,
		sim.BugWipedVotes:             55,
		sim.BugResume:                 7,
		sim.BugNoRefusal:              71,
		sim.BugCommitOld:              529,
		sim.BugStaleSeals:             10,
		sim.BugAckTwice:               9,
		sim.BugOneQuorum:              2,
		sim.BugEarlyLeaveJoint:        53,
		sim.BugIgnoreLoggedMembership: 18,
		sim.BugLossForgotten:          1,
		sim.BugRollbackIgnored:        4,
		sim.BugReportOnlyInZnode:      33,
		sim.BugReportOnlyInHeartbeats: 18,
		sim.BugNoDeadline:             5,
		sim.BugNoSitOut:               3,
		sim.BugNoQuietPeriod:          135,
		sim.BugIdleStalls:             1,
	}
	for _, p := range sim.Bugs() {
		t.Run(p.String(), func(t *testing.T) {
			for n := found[p]; n < found[p]+maxSeedsPerBug; n++ {
				r := sim.Run(sim.Config{Seed: n, Bug: p, Liveness: p.BreaksLiveness()})
				if r.Violation != "" && !strings.HasPrefix(r.Violation, "not recovered") {
					t.Logf("seed %d: %s\n  %s", n, r.Violation, reproduceCommand(r))
					return
				}
			}
			t.Errorf("not found in %d seeds from %d on", maxSeedsPerBug, found[p])
		})
	}
}
