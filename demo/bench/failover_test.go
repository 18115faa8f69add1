package bench_test

import (
	"context"
	"os"
	"testing"
	"time"

	"baton/demo/bench"
	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
	"baton/demo/load"

	"github.com/stretchr/testify/require"
)

func TestMain(m *testing.M) {
	if os.Getenv(clustertest.Env) != "" {
		os.Exit(clustertest.Main(os.Args[1:]))
	}
	os.Exit(m.Run())
}

func TestFailoverReportsPhases(t *testing.T) {
	fake := cluster.Config{
		Binary:      os.Args[0],
		Env:         []string{clustertest.Env + "=on"},
		BasePort:    clustertest.FreeBase(t),
		StopTimeout: 2 * time.Second,
	}
	cfg := bench.FailoverConfig{
		Cluster:  fake,
		Load:     load.Config{Rate: 400},
		Runs:     2,
		Clients:  100,
		Progress: func(s string) { t.Log(s) },
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	r, err := bench.Failover(ctx, cfg)
	require.NoError(t, err)
	require.NoError(t, r.Err())
	require.Len(t, r.Failovers, 2)
	require.Equal(t, r.Failovers[0].LeaderAfter, r.Failovers[1].LeaderBefore)
	s := r.Phases["first receipt"]
	require.Positive(t, s.Min)
	require.LessOrEqual(t, s.Min, s.Median)
	require.LessOrEqual(t, s.Median, s.Max)
	require.Contains(t, r.Text(), "first receipt")
	require.Positive(t, r.Phases["all clients"].Min)
}

func TestFailoverConfigValidation(t *testing.T) {
	for name, change := range map[string]func(*bench.FailoverConfig){
		"fault does not cause a failover": func(c *bench.FailoverConfig) { c.Fault = "kill-follower" },
		"zero message rate":               func(c *bench.FailoverConfig) { c.Load.Rate = 0 },
		"too many runs":                   func(c *bench.FailoverConfig) { c.Runs = 1 << 20 },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := bench.FailoverConfig{Load: load.Config{Rate: 400}}
			require.NoError(t, cfg.Validate())
			change(&cfg)
			require.Error(t, cfg.Validate())
		})
	}
}
