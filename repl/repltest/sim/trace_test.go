package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/repltest/sim"
)

func TestSameSeedSameTrace(t *testing.T) {
	trace := func(seed uint64) (lines []string) {
		sim.Run(sim.Config{Seed: seed, Trace: func(line string) { lines = append(lines, line) }})
		return lines
	}
	for seed := uint64(1); seed <= 20; seed += uint64(batontest.Stride(7)) {
		require.Equal(t, trace(seed), trace(seed), "seed %d", seed)
	}
}
