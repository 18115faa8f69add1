package logs

import (
	"testing"

	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "two-failovers", "two-failovers")
	pagetest.GoldenSizes(t, Screen, "paused", "two-failovers", page.Up, "w")
	pagetest.GoldenSizes(t, Screen, "attached", "attached")
}
