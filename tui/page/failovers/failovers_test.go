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

func TestClientImpactGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "clients", "client-impact")
	pagetest.GoldenSizes(t, Screen, "client-details", "client-impact", page.OpenMsg{View: impactView}, page.Down)
	attached := pagetest.New(t, Screen, "client-impact", 80, 24)
	attached.Context.Snap.Ledger.OK = false
	attached.Golden("clients-attached")
}

func TestExplanationScrolls(t *testing.T) {
	pagetest.New(t, Screen, "two-failovers", 80, 24).RequireScrolls(page.Down, page.Up)
}
