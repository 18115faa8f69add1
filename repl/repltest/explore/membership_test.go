package explore_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/repltest/explore"
)

// TestMembershipChanges visits all states of clusters of one to three nodes that change their
// members. BATON_EXPLORE_CHANGES sets other bounds as changes,epochs,records,crashes,rollbacks.
func TestMembershipChanges(t *testing.T) {
	bounds := []string{"1,2,0,1,0"}
	if batontest.LongEnabled() {
		bounds = append(bounds, "1,2,0,0,1", "2,2,0,0,0")
	}
	if v := os.Getenv("BATON_EXPLORE_CHANGES"); v != "" {
		bounds = []string{v}
	}
	for _, b := range bounds {
		var cfg explore.Config
		_, err := fmt.Sscanf(b, "%d,%d,%d,%d,%d", &cfg.Changes, &cfg.Epochs, &cfg.Records, &cfg.Crashes, &cfg.Rollbacks)
		require.NoError(t, err, b)
		r, err := explore.Run(cfg)
		require.NoError(t, err)
		t.Logf("%+v: %d states, %d steps deep", cfg, r.States, r.Depth)
		require.Empty(t, r.Violation, strings.Join(r.Trace, "\n"))
		require.True(t, r.Complete)
	}
}

// TestMembershipChanges explores the same bounds completely without a bug.
func TestInjectedMembershipBugsAreDetected(t *testing.T) {
	for name, c := range map[string]explore.Config{
		"elections ignore the old members": {Bug: explore.BugIgnoreOutgoing},
		"commits ignore the new members":   {Bug: explore.BugOldCommits},
		"commits ignore the old members":   {Bug: explore.BugNewCommits, Rollbacks: 1},
		"joint consensus ends too early":   {Bug: explore.BugEarlyLeaveJoint},
		"the logged membership is ignored": {Bug: explore.BugIgnoreLoggedMembership, Rollbacks: 1},
	} {
		t.Run(name, func(t *testing.T) {
			if c.Rollbacks > 0 {
				batontest.Long(t, "visits about 90,000 states")
			}
			c.Changes, c.Epochs = 1, 2
			requireViolation(t, c)
		})
	}
}
