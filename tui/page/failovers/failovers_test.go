package failovers

import (
	"fmt"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi/failover"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "none", "attached")
	pagetest.GoldenSizes(t, Screen, "two-failovers", "two-failovers")
	pagetest.GoldenSizes(t, Screen, "older", "two-failovers", page.Left)
	pagetest.GoldenSizes(t, Screen, "past-outages", "past-outages")
	pagetest.GoldenSizes(t, Screen, "no-election", "past-outages", page.Down, page.Down)
}

func TestClientImpactGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "clients", "client-impact")
	pagetest.GoldenSizes(t, Screen, "client-details", "client-impact", page.OpenMsg{View: impactView}, page.Down)
	attached := pagetest.New(t, Screen, "client-impact", 80, 24)
	attached.Context.Snap.Ledger.OK = false
	attached.Golden("clients-attached")
}

func TestExplanationScrolls(t *testing.T) {
	pagetest.New(t, Screen, "two-failovers", 80, 24).Send(tea.KeyMsg{Type: tea.KeyTab}).RequireScrolls(page.Down, page.Up)
}

func TestSelectionStaysOnItsOutage(t *testing.T) {
	d := pagetest.New(t, Screen, "attached", 80, 24)
	s := d.Context.Snap
	var all []failover.Outage
	for i := range 201 {
		all = append(all, failover.Outage{Start: s.At.Add(time.Duration(i-300) * time.Minute), Cause: fmt.Sprint("fault ", i)})
	}
	s.Outages = all[:200]
	require.Contains(t, d.Send(page.Bottom).Send(page.Up).View(), "outage: fault 1.")
	s.Outages = all[1:]
	require.Contains(t, d.View(), "outage: fault 1.")
	require.Regexp(t, `▸ .* fault 1 `, d.View())
}

func TestListNamesAForcedRecovery(t *testing.T) {
	d := pagetest.New(t, Screen, "attached", 140, 24)
	s := d.Context.Snap
	s.Outages = []failover.Outage{{Start: s.At, Cause: "n2 failed", Recovery: "forced recovery: 2 minutes may be lost"}}
	require.Regexp(t, `▸ .* forced recovery \(n2 failed\)`, d.View())
	require.Contains(t, d.View(), "The outage ended with a forced recovery")
}
