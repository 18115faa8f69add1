package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/protocol/stompserver/stomptest"
)

// During repeated leader kills, each scheduled message is delivered once and each expired message
// is dead-lettered once. A deleted schedule never fires.
func TestSchedulesAndExpirySurviveFailovers(t *testing.T) {
	batontest.Long(t, "kills leaders")
	t.Parallel()
	c := launch(t, nil)
	const messages, every = 300, 20 * time.Millisecond
	conn, err := stomptest.Dial(c.StompAddresses())
	require.NoError(t, err)
	defer conn.Close()
	began := time.Now()
	require.NoError(t, conn.Write("BEGIN", "", "transaction:t"))
	for i := range messages {
		due := time.Second + time.Duration(i)*every
		require.NoError(t, conn.Write("SEND", fmt.Sprint(i), "destination:/queue/later", "transaction:t",
			fmt.Sprintf("AMQ_SCHEDULED_DELAY:%d", due.Milliseconds())))
		require.NoError(t, conn.Write("SEND", fmt.Sprint(i), "destination:/queue/short", "transaction:t",
			fmt.Sprintf("expires:%d", began.Add(due).UnixMilli())))
	}
	require.NoError(t, conn.Request("COMMIT", "", "transaction:t"))
	require.NoError(t, conn.Request("SEND", "tick", "destination:/queue/stopped", "AMQ_SCHEDULED_PERIOD:20", "AMQ_SCHEDULED_REPEAT:-1"))
	await(t, "the schedule has fired several times", func() bool { return depthNow(c, "stopped") > 2 })
	_, err = (&adminapi.Client{Address: c.AdminAddresses()[leaderOf(t, c)]}).RemoveSchedules(t.Context(),
		adminapi.ScheduleFilter{Queue: "stopped"})
	require.NoError(t, err)
	stopped := depthOf(t, c, "stopped")
	for round := range 3 {
		await(t, "some are due", func() bool { return depthNow(c, "later") > (round+1)*messages/5 })
		leader := leaderOf(t, c)
		require.NoError(t, c.Do(t.Context(), "kill", leader))
		await(t, "a new leader is ready", func() bool {
			conn, err := stomptest.Dial(c.StompAddresses())
			if err == nil {
				conn.Close()
			}
			return err == nil
		})
		require.NoError(t, c.Start(leader))
		require.NoError(t, c.WaitHealthy(within(t)))
	}
	await(t, "all were due", func() bool { return depthNow(c, "later") >= messages && depthNow(c, "short") == 0 })
	for _, queue := range []string{"later", "DLQ"} {
		received := drain(t, c, queue)
		require.Len(t, received, messages, queue)
		for body, n := range received {
			require.Equal(t, 1, n, "%s in %s", body, queue)
		}
	}
	require.Equal(t, stopped, depthOf(t, c, "stopped"), "a deleted schedule must not fire")
	chainsEqual(t, c)
}
