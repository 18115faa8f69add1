package consolecmd

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
	"baton/demo/control"
	"baton/demo/fault"
	"baton/demo/lesson/runner"
	"baton/demo/load"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

func TestDemoRemovesOnlyQueuesOfBrowserExample(t *testing.T) {
	table, err := policy.Parse([]byte(fault.DemoPolicies), policy.Default())
	require.NoError(t, err)
	require.Positive(t, table.Lookup(destination.Queue, "browser.1x2y3z").IdleTimeout)
	require.Zero(t, table.Lookup(destination.Queue, fault.SmallQueue).IdleTimeout)
}

// An action without a forecast, such as start-all or poison, still affects the cluster.
func TestChaosPrintsOnlyTheResultWithoutAForecast(t *testing.T) {
	var out strings.Builder
	printChaosResponse(&out, control.Response{Action: "start-all", Target: "all", Done: true, DurationMS: 9}, "")
	require.Equal(t, "start-all: done in 9 ms\n", out.String())
}

func TestStorageSettingsFitTheWorkload(t *testing.T) {
	for name, test := range map[string]struct {
		cluster  cluster.Config
		workload load.Config
		seconds  float64 // time that a failover and the resend can take
	}{
		"default":      {workload: load.Config{Rate: 300, Producers: 4, BodySize: 256}, seconds: 20},
		"high rate":    {workload: load.Config{Rate: 15_000, Producers: 16, BodySize: 256}, seconds: 20},
		"large bodies": {workload: load.Config{Rate: 5, Producers: 4, BodySize: 8 << 20}, seconds: 20},
		"long timeouts": {
			cluster.Config{ZKSessionTimeout: time.Minute},
			load.Config{Rate: 30, Producers: 4, BodySize: 32 << 10},
			70,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := test.workload
			args := storageArgs(test.cluster, w, storeLimitFor(w))
			value := func(flag string) float64 {
				n, err := strconv.ParseFloat(args[slices.Index(args, flag)+1], 64)
				require.NoError(t, err, flag)
				return n
			}
			require.Greater(t, value("--dedup-bytes"), 2*w.Rate*float64(w.BodySize)*test.seconds)
			require.Greater(t, value("--store-limit"), float64(2*w.Producers*w.BodySize))
		})
	}
}

// With large bodies, a high rate or a small store, the backlog of a lesson would fill the store.
func TestLessonStartHasNoWorkloadFlags(t *testing.T) {
	for _, name := range []string{"store-limit", "body-size", "rate", "producers", "consumers", "queues"} {
		require.Nil(t, lessonStartCommand().Flags().Lookup(name), name)
	}
}

func TestDemoFlagsDoNotChangeTheLessons(t *testing.T) {
	for args, ownCluster := range map[string]bool{
		"": false,
		"--body-size 1MiB --rate 5000 --consumers 50": false,
		"--store-limit 0":     false,
		"--store-limit 64KiB": true,
		"--queues a,b":        true,
	} {
		var f demoFlags
		flags := f.demoCommand().Flags()
		require.NoError(t, flags.Parse(strings.Fields(args)))
		require.NoError(t, f.completeConfig(flags))
		cfg := f.courseConfig(nil)
		require.Equal(t, lessonWorkload(), cfg.Load, args)
		require.Equal(t, storageArgs(f.cluster, cfg.Load, defaultStoreLimit), cfg.Cluster.NodeArgs, args)
		for _, entry := range runner.NewCourse(t.Context(), cfg).View().Book {
			if entry.Name == "transfer" {
				require.Equal(t, ownCluster, entry.OwnCluster, args)
			}
		}
	}
}
