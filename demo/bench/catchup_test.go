package bench_test

import (
	"testing"

	"baton/demo/bench"

	"github.com/stretchr/testify/require"
)

func TestCatchUpConfigValidation(t *testing.T) {
	for name, change := range map[string]func(*bench.CatchUpConfig){
		"catch-up size below the minimum": func(c *bench.CatchUpConfig) { c.Bytes = 1000 },
		"negative window":                 func(c *bench.CatchUpConfig) { c.Load.Window = -1 },
		"negative duration":               func(c *bench.CatchUpConfig) { c.For = -1 },
		"negative timeout":                func(c *bench.CatchUpConfig) { c.Settle = -1 },
		"fewer than three nodes":          func(c *bench.CatchUpConfig) { c.Cluster.Nodes = 1 },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := bench.CatchUpConfig{}
			require.NoError(t, cfg.Validate())
			change(&cfg)
			require.Error(t, cfg.Validate())
		})
	}
}
