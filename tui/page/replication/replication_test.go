package replication

import (
	"testing"

	"baton/tui/page/pagetest"

	"github.com/stretchr/testify/require"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "healthy", "healthy")
	pagetest.GoldenSizes(t, Screen, "catching-up", "catching-up")
	pagetest.GoldenSizes(t, Screen, "faulty-links", "faulty-links")
}

func TestStalledCatchUpHasNoEstimate(t *testing.T) {
	d := pagetest.New(t, Screen, "catching-up", 80, 24)
	require.Contains(t, d.View(), "3.0s left")
	c := d.Context.Snap.Nodes[2].Follower.CatchUp
	c.ETASecs, c.Stalled = 0, true
	require.NotContains(t, d.View(), "s left")
	require.Contains(t, d.View(), "cannot catch up")
}
