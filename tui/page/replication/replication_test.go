package replication

import (
	"testing"

	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "healthy", "healthy")
	pagetest.GoldenSizes(t, Screen, "catching-up", "catching-up")
	pagetest.GoldenSizes(t, Screen, "faulty-links", "faulty-links")
}
