package sim_test

import (
	"strings"
	"testing"

	"baton/repl/repltest/sim"
)

// seedsPlanted limits the search for a planted bug, starting at the seed that last found it.
const seedsPlanted = 400

// TestPlantedFaultsAreFound checks that the checkers detect each planted bug, and logs the seed.
// PlantCurrentVoters needs 18 steps in one exact order, so only package explore tests it.
func TestPlantedFaultsAreFound(t *testing.T) {
	found := map[sim.Plant]uint64{sim.PlantNoEpoch: 5, sim.PlantAckEarly: 359, sim.PlantMemoryPosition: 69, sim.PlantWipedVotes: 34,
		sim.PlantResume: 7, sim.PlantNoRefusal: 7, sim.PlantCommitOld: 778, sim.PlantStaleSeals: 325, sim.PlantAckTwice: 6,
		sim.PlantOneQuorum: 2, sim.PlantEarlyLeaveJoint: 3, sim.PlantIgnoreLoggedMembership: 4,
		sim.PlantLossForgotten: 1, sim.PlantRollbackIgnored: 2}
	for _, p := range sim.Plants() {
		if p == sim.PlantCurrentVoters {
			continue
		}
		t.Run(p.String(), func(t *testing.T) {
			for n := found[p]; n < found[p]+seedsPlanted; n++ {
				r := sim.Run(sim.Config{Seed: n, Plant: p})
				if r.Violation != "" && !strings.HasPrefix(r.Violation, "not recovered") {
					t.Logf("seed %d: %s\n  %s", n, r.Violation, reproduceCommand(r))
					return
				}
			}
			t.Errorf("not found in %d seeds from %d on", seedsPlanted, found[p])
		})
	}
}
