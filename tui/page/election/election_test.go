package election

import (
	"testing"

	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "healthy", "healthy")
	pagetest.GoldenSizes(t, Screen, "story", "story")
	pagetest.GoldenSizes(t, Screen, "failover", "failover")
	pagetest.GoldenSizes(t, Screen, "no-quorum", "no-quorum")
	pagetest.GoldenSizes(t, Screen, "zk-down", "zk-down")
	pagetest.GoldenSizes(t, Screen, "ensemble", "ensemble")
	pagetest.GoldenSizes(t, Screen, "raw", "story", page.Down, "v")
	pagetest.GoldenSizes(t, Screen, "activemq", "foreign")
}
