package election

import (
	"strings"
	"testing"

	"baton/tui/page"
	"baton/tui/page/pagetest"

	"github.com/stretchr/testify/require"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "healthy", "healthy")
	pagetest.GoldenSizes(t, Screen, "two-failovers", "two-failovers")
	pagetest.GoldenSizes(t, Screen, "failover", "failover")
	pagetest.GoldenSizes(t, Screen, "no-quorum", "no-quorum")
	pagetest.GoldenSizes(t, Screen, "zk-down", "zk-down")
	pagetest.GoldenSizes(t, Screen, "ensemble", "ensemble")
	pagetest.GoldenSizes(t, Screen, "raw", "two-failovers", page.Down, "v")
	pagetest.GoldenSizes(t, Screen, "activemq", "activemq")
}

func TestChecklistAndServerAddressAreNotTruncated(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {100, 30}, {140, 40}} {
		for _, state := range []string{"healthy", "two-failovers", "failover", "no-quorum", "zk-down", "catching-up", "five-nodes"} {
			d := pagetest.New(t, Screen, state, size[0], size[1])
			screen := d.View()
			for _, line := range page.CheckLines(d.Context.Theme, d.Context.Snap.Checklist(), size[0]*55/100-2) {
				require.Contains(t, screen, strings.TrimSpace(line), "%s at %v", state, size)
			}
			require.Regexp(t, `127.0.0.1:61610 +● standalone`, screen, "%s at %v", state, size)
		}
	}
}
