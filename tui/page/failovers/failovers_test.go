package failovers

import (
	"testing"

	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "none", "attached")
	pagetest.GoldenSizes(t, Screen, "two-failovers", "two-failovers")
	pagetest.GoldenSizes(t, Screen, "older", "two-failovers", page.Left)
}
