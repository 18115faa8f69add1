package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInjectedBugDoesNotChangeTheFaults(t *testing.T) {
	for seed := range uint64(64) {
		correct := newSim(Config{Seed: seed}, 1)
		correct.randomizeConfig()
		for _, bug := range Bugs() {
			faulty := newSim(Config{Seed: seed, Bug: bug}, 1)
			faulty.randomizeConfig()
			faulty.cfg.Bug = BugNone
			require.Equal(t, correct.cfg, faulty.cfg, "seed %d, %s", seed, bug)
			require.Equal(t, correct.swarm, faulty.swarm, "seed %d, %s", seed, bug)
		}
	}
}
