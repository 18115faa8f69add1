package explore_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/repltest/explore"
)

// TestExplore visits all states within small bounds. BATON_EXPLORE sets other bounds as
// epochs,records,crashes,wipes,rollbacks,states. A state limit of 0 means no limit.
func TestExplore(t *testing.T) {
	bounds := []string{"2,3,2,1,0,0", "2,2,1,0,1,0"}
	if !batontest.LongEnabled() {
		bounds = []string{"2,1,1,1,0,0", "2,1,0,0,1,0"}
	}
	if v := os.Getenv("BATON_EXPLORE"); v != "" {
		bounds = []string{v}
	}
	for _, b := range bounds {
		var cfg explore.Config
		_, err := fmt.Sscanf(b, "%d,%d,%d,%d,%d,%d", &cfg.Epochs, &cfg.Records, &cfg.Crashes, &cfg.Wipes, &cfg.Rollbacks, &cfg.States)
		require.NoError(t, err, b)
		began := time.Now()
		r, err := explore.Run(cfg)
		require.NoError(t, err)
		t.Logf("%d epochs, %d records, %d crashes, %d wipes, ZooKeeper back %d times: %d states, %d steps deep, complete: %v, %s",
			cfg.Epochs, cfg.Records, cfg.Crashes, cfg.Wipes, cfg.Rollbacks,
			r.States, r.Depth, r.Complete, time.Since(began).Round(time.Millisecond))
		require.Empty(t, r.Violation, strings.Join(r.Trace, "\n"))
	}
}

// A follower that connects without sealing the leader's epoch loses no records. Its first batch of
// that epoch already prevents earlier leaders from truncating the log. The seal is kept so that a
// single rule rejects all stale frames.
func TestSafetyHoldsWithoutSealOnAttach(t *testing.T) {
	cfg := explore.Config{Epochs: 2, Records: 2, Crashes: 2, Wipes: 1, Bug: explore.BugNoSeal}
	if !batontest.ExhaustiveEnabled() {
		cfg.Records, cfg.Crashes = 1, 1
	}
	r, err := explore.Run(cfg)
	require.NoError(t, err)
	require.True(t, r.Complete)
	require.Empty(t, r.Violation, strings.Join(r.Trace, "\n"))
}

// TestInjectedBugsAreDetected checks that the exploration detects each disabled rule. Most bugs need larger
// bounds than TestExplore has, so the test also explores the correct rules with the same bounds and depth.
func TestInjectedBugsAreDetected(t *testing.T) {
	batontest.Long(t, "takes long under the race detector, and has one thread")
	for name, c := range map[string]explore.Config{
		"elections ignore the log epoch": {Epochs: 3, Records: 1, Crashes: 1, Bug: explore.BugNoEpoch},
		"a wiped disk votes": {
			Epochs:  3,
			Records: 1,
			Crashes: 2,
			Wipes:   1,
			Bug:     explore.BugWipedVotes,
		},
		"a stale leader counts the voters of a newer epoch": {
			Epochs:  3,
			Records: 1,
			Crashes: 1,
			Wipes:   1,
			Bug:     explore.BugCurrentVoters,
		},
		"old records commit without the epoch-start record": {Epochs: 4, Bug: explore.BugCommitOld},
		"followers accept frames below their sealed epoch":  {Epochs: 2, Records: 1, Bug: explore.BugNoRefusal},
		"followers acknowledge before flushing": {
			Epochs:  3,
			Records: 1,
			Crashes: 1,
			Bug:     explore.BugAckEarly,
		},
		"an epoch is decided twice": {
			Epochs:    2,
			Records:   1,
			Crashes:   1,
			Rollbacks: 1,
			Bug:       explore.BugStaleSeals,
		},
		"a node publishes a position that is not durable": {Epochs: 4, Records: 2, Bug: explore.BugMemoryPosition},
		"the seal of a node that sits out counts":         {Epochs: 2, Records: 1, Bug: explore.BugSitOutSealCounts},
	} {
		t.Run(name, func(t *testing.T) {
			c.Depth = requireViolation(t, c)
			c.Bug = explore.BugNone
			r, err := explore.Run(c)
			require.NoError(t, err)
			require.Empty(t, r.Violation, strings.Join(r.Trace, "\n"))
			t.Logf("without the bug: %d states, %d steps deep", r.States, r.Depth)
		})
	}
}

// requireViolation fails unless the exploration finds a violation. It returns the number of steps that lead to it.
func requireViolation(t *testing.T, cfg explore.Config) int {
	t.Helper()
	cfg.States = 8_000_000
	r, err := explore.Run(cfg)
	require.NoError(t, err)
	require.NotEmpty(t, r.Violation, "not found in %d states", r.States)
	t.Logf("%d states: %s\n  %s", r.States, r.Violation, strings.Join(r.Trace, "\n  "))
	return len(r.Trace)
}
