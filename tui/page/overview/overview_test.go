package overview

import (
	"strings"
	"testing"

	"baton/node/admin/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/style"

	"github.com/stretchr/testify/require"
)

func TestGolden(t *testing.T) {
	for _, state := range []string{"healthy", "catching-up", "failover", "failed-over", "no-quorum", "zk-down", "paused", "stale", "attached", "starting", "empty", "five-nodes"} {
		pagetest.GoldenSizes(t, Screen, state, state)
	}
	pagetest.GoldenSizes(t, Screen, "activemq", "activemq")
	pagetest.New(t, Screen, "healthy", 80, 24).Send(page.FilterMsg("or")).Golden("filter")
	pagetest.New(t, Screen, "healthy", 80, 24).Send(page.Down, page.Down, page.SortMsg{}).Golden("queues")
}

func TestGoldenSizes(t *testing.T) {
	pagetest.New(t, Screen, "catching-up", 46, 12).Golden("small")
	pagetest.New(t, Screen, "failover", 46, 12).Golden("small-failover")
	pagetest.New(t, Screen, "healthy", 60, 16).Send(page.PrevPane, page.PrevPane).Golden("small-queues")
	pagetest.New(t, Screen, "catching-up", 100, 30).Golden("middle")
	pagetest.New(t, Screen, "catching-up", 200, 60).Golden("wide")
}

func TestGoldenThemes(t *testing.T) {
	check := func(name, state string, w, h int, level style.Level, ascii bool) {
		d := pagetest.New(t, Screen, state, w, h)
		d.Context.Theme = style.New(level, false, ascii)
		d.Golden(name)
	}
	check("ascii", "catching-up", 80, 24, style.Plain, true)
	check("ascii-failover", "failover", 140, 40, style.Plain, true)
	check("mono", "failed-over", 80, 24, style.Mono, false)
	check("colour", "failover", 80, 24, style.Colour, false)
	check("colour", "catching-up", 140, 40, style.Colour, false)
}

func TestOlderEventIsShownWholeOrNotAtAll(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 100, 30)
	events := d.Context.Snap.Events
	events[len(events)-2].Text = strings.Repeat("long ", 200)
	require.NotContains(t, d.View(), "long long")
	require.Contains(t, d.View(), events[len(events)-1].Text)

	events[len(events)-1].Text = strings.Repeat("newest ", 200)
	require.Contains(t, d.View(), "newest newest", "the newest event is truncated instead")
}

func TestStalledCatchUpHasNoEstimate(t *testing.T) {
	d := pagetest.New(t, Screen, "catching-up", 80, 24)
	require.Contains(t, d.View(), "~3.0s")
	c := d.Context.Snap.Nodes[2].Follower.CatchUp
	c.ETASecs, c.Stalled = 0, true
	require.NotContains(t, d.View(), "~")
	require.Contains(t, d.View(), "stalled")
}

// The notice must fit beside the plaintext warnings, which an imported cluster also has.
func TestAnonymousAccessIsShown(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	require.NotContains(t, d.View(), "anonymous")
	d.Context.Snap.Nodes[0].Status.Security.Plain = []string{"openwire", "stomp"}
	d.Context.Snap.Nodes[2].Status.Users = &adminapi.Users{Anonymous: &adminapi.AnonymousAccess{User: "guest"}}
	require.Contains(t, d.View(), "anonymous access is on; n1 accepts connections without TLS")
}
