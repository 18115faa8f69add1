package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/adminapi/failover"
	"baton/node/pkg/sleep"
	"baton/tui/data"
)

const (
	// The manual states these tolerances for an exact and an approximate duration.
	exactOutageTolerance = 500 * time.Millisecond
	aboutOutageTolerance = 2500 * time.Millisecond
	// listedGapMin is the shortest gap between two round trips that must be listed as an outage.
	listedGapMin = 2 * time.Second
	// outageAllowance extends these limits, because the client needs longer to reconnect on a busy machine.
	outageAllowance = 500 * time.Millisecond
)

// Two attached consoles are not told about random faults. One runs during the faults, and the other starts afterwards.
// Both list the gaps that an independent client has seen.
func TestAttachedConsoleAgreesWithAClientOnOutages(t *testing.T) {
	batontest.Long(t, "injects faults for half a minute")
	seed := batontest.Seed(t)
	batontest.RepeatAfterPause(t, outageAllowance/2, func() (err error) {
		t.Run("attempt", func(t *testing.T) { err = runOutageTrial(t, rand.New(rand.NewPCG(seed, 0))) })
		return err
	})
}

func runOutageTrial(t *testing.T, rng *rand.Rand) error {
	c := launch(t, func(cfg *cluster.Config) {
		cfg.DataDir = memoryDir(t)
		cfg.ElectionTimeout = trialElectionTimeout
	})
	early := attachSource(t, c)
	probe := startServiceProbe(t, c.StompAddresses(), 20*time.Millisecond)
	awaitService := func() {
		require.NoError(t, c.WaitHealthy(within(t)))
		steady := time.Now().Add(time.Second)
		await(t, "the client is served", func() bool { return probe.servedSince(steady) })
	}
	awaitService()
	faults := [][2]string{{"kill", "start"}, {"pause", "resume"}, {"cut", "heal"}}
	for _, i := range rng.Perm(2 * len(faults)) {
		inject, repair := faults[i/2][0], faults[i/2][1]
		leader := leaderOf(t, c)
		followers := slices.DeleteFunc(c.NodeNames(), func(node string) bool { return node == leader })
		targets := [][]string{{leader}, followers, c.NodeNames()}[rng.IntN(3)]
		duration := time.Duration(2600+rng.IntN(1500)) * time.Millisecond
		t.Logf("%s: %s %v for %v", time.Now().Format(time.StampMilli), inject, targets, duration)
		for _, node := range targets {
			require.NoError(t, c.Do(within(t), inject, node))
		}
		sleep.For(t.Context(), duration)
		for _, node := range targets {
			require.NoError(t, c.Do(within(t), repair, node))
		}
		awaitService()
	}

	late := attachSource(t, c)
	awaitService()
	roundTrips := probe.times()
	return errors.Join(
		compareOutages(t, "early console", early.Snapshot().Outages, roundTrips),
		compareOutages(t, "late console", late.Snapshot().Outages, roundTrips))
}

// attachSource polls the admin API of each node until the test ends. It returns when all nodes have responded.
func attachSource(t *testing.T, c *cluster.Cluster) *data.Source {
	cfg := data.Config{Timeout: patience}
	for id, address := range c.AdminAddresses() {
		cfg.Nodes = append(cfg.Nodes, data.Endpoint{ID: id, Admin: address})
	}
	source, err := data.New(cfg)
	require.NoError(t, err)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = source.Run(t.Context(), func(*data.Snapshot) {}) })
	await(t, "all nodes have responded", func() bool {
		nodes := source.Snapshot().Nodes
		return len(nodes) == len(cfg.Nodes) && !slices.ContainsFunc(nodes, func(n data.Node) bool { return n.Fresh == data.Never })
	})
	return source
}

// compareOutages checks that each outage lies in a gap between two round trips, and that the outages fill each long gap.
// A gap has several outages if a leader served too briefly for the client to connect.
func compareOutages(t *testing.T, console string, outages []failover.Outage, roundTrips []time.Time) error {
	// The end of an outage is more accurate than its start, so a time near the end selects the gap.
	nearEnd := func(o failover.Outage) time.Time { return o.End().Add(-o.Duration / 4) }
	var errs []error
	for i, to := range roundTrips[1:] {
		from := roundTrips[i]
		listed := time.Duration(0)
		tolerance := listedGapMin
		for len(outages) > 0 && nearEnd(outages[0]).Before(to) {
			o := outages[0]
			outages = outages[1:]
			t.Logf("%s: %s: %s; the client waited %v", console, o.Cause, o.Label(to), to.Sub(from))
			if o.Accuracy == failover.About {
				tolerance = aboutOutageTolerance
			} else if listed == 0 {
				tolerance = exactOutageTolerance
			}
			listed += o.Duration
		}
		if (to.Sub(from) - listed).Abs() > tolerance+outageAllowance {
			errs = append(errs, fmt.Errorf("the %s lists %v for the gap of %v at %s",
				console, listed, to.Sub(from), from.Format(time.StampMilli)))
		}
	}
	if len(outages) > 0 {
		errs = append(errs, fmt.Errorf("the %s lists outages after the last round trip: %+v", console, outages))
	}
	return errors.Join(errs...)
}
