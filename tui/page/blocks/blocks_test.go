package blocks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestBlocksAreShownAndLifted(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	q := &pagetest.Queues{Blocked: []adminapi.Block{
		{ID: 1, Remote: "10.0.0.1:1", Login: "app", RemainingMS: 299_000, Refused: 1200},
		{ID: 2, Remote: "10.0.0.1:2", ClientID: "shop-1", RemainingMS: 500},
		{ID: 3, Remote: "10.0.0.1:3", ClientID: "shop-2", RemainingMS: 86_400_000},
	}}
	d.Context.Queues = q
	d.Send(page.OpenMsg{}).Golden("blocks")
	d.Send("u", "n", "u", "y", page.FilterMsg("shop"), "*", "u", "y")
	require.Equal(t, []string{"unblock 1", "unblock 2", "unblock 3"}, q.Calls)
}
