package runner_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
	"baton/demo/lesson"
	"baton/demo/lesson/runner"
	"baton/demo/load"
)

func TestMain(m *testing.M) {
	if os.Getenv(clustertest.Env) != "" {
		os.Exit(clustertest.Main(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// Only the nodes are fakes. The launcher, the load, the actions and the ledger are real.
func TestPlayOnAFakeCluster(t *testing.T) {
	play := func(quirks string) runner.Outcome {
		l, err := lesson.Find("transfer")
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		o, err := runner.Play(ctx, l, runner.Config{
			Cluster: cluster.Config{
				Binary:      os.Args[0],
				Env:         []string{clustertest.Env + "=on," + quirks},
				BasePort:    clustertest.FreeBase(t),
				StopTimeout: 2 * time.Second,
			},
			Load:     load.Config{Rate: 300},
			Progress: func(s string) { t.Log(s) },
		})
		require.NoError(t, err)
		t.Log("\n" + o.Text())
		return o
	}
	require.NoError(t, play("").Err())
}

// A seat of a workshop sends 10 messages per second by default. The slow consumers would process all of them, and
// the lesson catch-up would wait 45 s for the log to grow.
func TestLessonsRaiseALowRate(t *testing.T) {
	for _, name := range []string{"backpressure", "catch-up"} {
		l, err := lesson.Find(name)
		require.NoError(t, err)
		workload := load.Config{Rate: 10}
		runner.Prepare(l, &cluster.Config{}, &workload)
		require.GreaterOrEqual(t, workload.Rate, 100.0, name)
	}
}
