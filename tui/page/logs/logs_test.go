package logs

import (
	"testing"

	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "story", "story")
	pagetest.GoldenSizes(t, Screen, "held", "story", page.Up, "w")
	pagetest.GoldenSizes(t, Screen, "attached", "attached")
}
