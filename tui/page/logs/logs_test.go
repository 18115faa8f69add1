package logs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "two-failovers", "two-failovers")
	pagetest.GoldenSizes(t, Screen, "paused", "two-failovers", page.Up, "w")
	pagetest.GoldenSizes(t, Screen, "attached", "attached")
}

func TestEventsOfTheDemoAreListed(t *testing.T) {
	d := pagetest.New(t, Screen, "two-failovers", 140, 40)
	s := d.Context.Snap
	s.Events = append(s.Events, adminapi.Event{
		At:   s.At,
		Node: "n1",
		Kind: "demo.no_limit",
		Text: "n1 catches up at full speed",
	})
	s.EventsTotal++
	require.Contains(t, d.View(), "n1 catches up at full speed")
}
