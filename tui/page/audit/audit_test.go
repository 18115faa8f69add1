package audit

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestNarrowTableKeepsCommonWordsWhole(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	e := adminapi.AuditEntry{
		At: d.Context.Snap.At, Node: "n1", User: "anonymous", Action: "delete queues", Details: "pattern=session.>",
	}
	lines := table(d.Context.Frame, []entry{{AuditEntry: e}}, 78).Render(d.Context.Theme, 78, 2)
	require.Regexp(t, `anonymous +delete queues +pattern=session\.> `, lines[1])
}

func TestAuditLog(t *testing.T) {
	queues := &pagetest.Queues{}
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	d.Context.Queues = queues
	d.Send(page.OpenMsg{}, page.Down).Golden("audit")

	d.Send(page.FilterMsg("PURGE"))
	require.Regexp(t, `messages:[\s│]+3000`, d.View())
	require.NotContains(t, d.View(), "pause")

	queues.Err = errors.New("no node has returned its audit log")
	require.Contains(t, d.Send("r").View(), "Cannot update the list: no node")
	require.Contains(t, d.View(), "purge")
}
