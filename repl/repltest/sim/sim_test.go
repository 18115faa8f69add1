package sim_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/quorum"
	"baton/repl/repltest/sim"
)

var (
	seedFlag      = flag.Uint64("seed", 0, "run this seed alone, with its trace")
	bugFlag       = flag.Int("bug", 0, "with this injected bug")
	changesFlag   = flag.Bool("changes", false, "with members that join and leave")
	livenessFlag  = flag.Bool("liveness", false, "with permanent faults outside a healthy majority")
	storageFlag   = flag.Bool("storage", false, "with storage faults in every seed")
	blackoutsFlag = flag.String("blackouts", "", "with power losses of all nodes only, under this sync mode")
	fromFlag      = flag.Uint64("from", 1, "the first of the seeds to run")
	countFlag     = flag.Uint64("count", 0, "how many seeds to run; the default depends on the test")
)

// seedCounts holds the number of seeds that a test runs by default, with BATON_TESTS=all, and with
// BATON_EXHAUSTIVE=1.
type seedCounts struct{ fast, long, exhaustive uint64 }

// The seeds of TestSim and TestLiveness. Any 16 consecutive seeds of TestSim include every fault mix.
var (
	safetySeeds   = seedCounts{fast: 32, long: 400, exhaustive: 2000}
	livenessSeeds = seedCounts{fast: 4, long: 100, exhaustive: 400}
)

// count returns the number of seeds for the current environment, unless the flag -count overrides it.
func (c seedCounts) count() uint64 {
	switch {
	case *countFlag != 0:
		return *countFlag
	case batontest.ExhaustiveEnabled():
		return c.exhaustive
	case batontest.LongEnabled():
		return c.long
	}
	return c.fast
}

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // a run is short and allocates a lot
	os.Exit(m.Run())
}

// reproduceCommand returns the command that reproduces a run.
func reproduceCommand(cfg sim.Config) string {
	text := fmt.Sprintf("go test ./repl/repltest/sim -run 'TestSim$' -v -seed %d -bug %d", cfg.Seed, int(cfg.Bug))
	if cfg.Changes {
		text += " -changes"
	}
	if cfg.Liveness {
		text += " -liveness"
	}
	if cfg.Storage {
		text += " -storage"
	}
	if cfg.Blackouts {
		text += fmt.Sprintf(" -blackouts %s", cfg.Policy)
	}
	return text
}

// TestSim runs a fixed range of seeds. If BATON_SIM_SECONDS is set, it then runs random seeds for
// that long.
func TestSim(t *testing.T) {
	if n := *seedFlag; n != 0 {
		cfg := sim.Config{
			Seed:     n,
			Changes:  *changesFlag,
			Storage:  *storageFlag,
			Liveness: *livenessFlag,
			Bug:      sim.Bug(*bugFlag),
			Trace:    func(line string) { fmt.Println(line) },
		}
		cfg.Blackouts = *blackoutsFlag != ""
		if cfg.Blackouts {
			var err error
			cfg.Policy, err = quorum.Parse(*blackoutsFlag)
			require.NoError(t, err)
		}
		r := sim.Run(cfg)
		t.Logf("%+v", r)
		require.Empty(t, r.Violation)
		return
	}
	var sum total
	for n := *fromFlag; n < *fromFlag+safetySeeds.count() && sum.bad < 20; n++ {
		sum.run(t, sim.Config{Seed: n, Storage: *storageFlag})
	}
	sum.log(t)
	if v := os.Getenv("BATON_SIM_SECONDS"); v != "" {
		seconds, err := strconv.Atoi(v)
		require.NoError(t, err)
		runRandomSeeds(t, time.Duration(seconds)*time.Second)
	}
}

// runRandomSeeds runs random seeds. A fifth of them have membership changes, and another fifth check liveness.
func runRandomSeeds(t *testing.T, d time.Duration) {
	from := rand.Uint64() >> 12
	var sum total
	began := time.Now()
	for n := from; time.Since(began) < d && sum.bad < 5; n++ {
		liveness := n%5 == 1
		sum.run(t, sim.Config{Seed: n, Storage: *storageFlag && !liveness, Changes: n%5 == 0, Liveness: liveness})
	}
	sum.log(t)
	t.Logf("fresh seeds from %d on, %.0f a second", from, float64(sum.runs)/time.Since(began).Seconds())
}

type total struct {
	runs, bad, stuck, events, elections, faults, acked, changes, deleted, forced, undetectable int

	outages map[int]sim.Outages // by cluster size
}

// run simulates one configuration and adds its result. A violation fails the test.
func (s *total) run(t *testing.T, cfg sim.Config) {
	r := sim.Run(cfg)
	s.runs++
	s.deleted += r.DeletedLogs
	s.forced += r.Forced
	s.undetectable += r.Undetectable
	s.changes += r.Changed
	s.events += r.Events
	s.elections += r.Elections
	s.faults += r.FaultsApplied
	s.acked += r.Acknowledged
	if r.Liveness {
		if s.outages == nil {
			s.outages = map[int]sim.Outages{}
		}
		s.outages[r.Replicas] = s.outages[r.Replicas].Merge(r.Outages)
	}
	if r.Stuck != "" {
		s.stuck++
	}
	if r.Violation != "" {
		s.bad++
		t.Errorf("seed %d (%d replicas, %s): %s\n  %s", r.Seed, r.Replicas, r.Policy, r.Violation, reproduceCommand(cfg))
	}
}

func (s *total) log(t *testing.T) {
	t.Logf("%d seeds: %d leaderships, %d changes of the members, %d faults, %d proposals acknowledged, %d events; "+
		"%d deleted logs, %d forced recoveries, %d undetectable losses, %d ended with a disk of another cluster",
		s.runs, s.elections, s.changes, s.faults, s.acked, s.events, s.deleted, s.forced, s.undetectable, s.stuck)
	for _, replicas := range slices.Sorted(maps.Keys(s.outages)) {
		t.Logf("%d replicas with a healthy majority: %+v", replicas, s.outages[replicas])
	}
}
