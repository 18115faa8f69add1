package clients

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/page"
)

func TestInvalidDurationDisconnectsNobody(t *testing.T) {
	for _, text := range []string{"5", "-1s", "99h"} {
		d, queues := start(t, 80, 24)
		d.Send(page.FilterMsg("shop"), "d", text, "enter")
		require.Contains(t, d.Context.Status.Text, "invalid duration")
		require.NotContains(t, fmt.Sprint(queues.Calls), "disconnect")
	}
}

func TestSeveralConnectionsNeedAConfirmation(t *testing.T) {
	d, queues := start(t, 80, 24)
	const target = "- billing-2 10.0.0.9:51002"
	require.NotContains(t, d.Send(page.FilterMsg("10.0.0.9"), "*", "d").View(), target, "only the question lists the connections")
	require.Contains(t, d.Send("30s", "enter").View(), target)
	require.NotContains(t, fmt.Sprint(queues.Calls), "disconnect")
	d.Send("y")
	require.Subset(t, queues.Calls, []string{"disconnect 7 for 30s", "disconnect 8 for 30s"})
	require.NotContains(t, queues.Calls, "disconnect 3 for 30s")
}
