package transactions

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestAgeOfTransactionUsesTheClockOfTheLeader(t *testing.T) {
	ctx := pagetest.New(t, Screen, "healthy", 80, 24).Context
	leader := ctx.Live.LeaderNode()
	leader.SeenAt = ctx.Live.At
	leader.Status.Now = ctx.Live.At.Add(5 * time.Hour)
	prepared := leader.Status.Now.Add(-20 * time.Minute)
	list := []adminapi.Transaction{{Prepared: adminapi.UnixMilli(prepared.UnixMilli())}}
	require.Regexp(t, "^20m", open(ctx, page.Link{}).table(list, 78).Rows[0][1])
}

func TestOnlyTheSelectedTransactionIsResolved(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	q := &pagetest.Queues{}
	d.Context.Queues = q
	open := page.OpenMsg{}
	require.Contains(t, d.Send(open, "c").View(), "commit transaction 1:aa:01?")
	require.Contains(t, d.Send("n", page.Down, "b").View(), "roll back transaction 1:bb:02?")
	d.Send("y")
	d.Send(open, "c", "y")
	require.Equal(t, []string{"resolve 1:bb:02 commit=false", "resolve 1:aa:01 commit=true"}, q.Calls)

	d.Context.ReadOnly = "read only"
	d.Send(open, "c")
	require.Nil(t, d.Context.Dialogs.Top())
	d.Context.ReadOnly, q.Err = "", adminapi.ErrDenied
	require.NotContains(t, d.Send(open, "c").View(), "commit transaction", "a failed list has no rows")
}
