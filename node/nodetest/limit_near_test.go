package nodetest_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/health"
	"baton/node/nodetest"
)

// awaitNearLimits waits until the leader warns about exactly these settings, which must be sorted.
func awaitNearLimits(t *testing.T, c *nodetest.Cluster, want ...string) {
	t.Helper()
	c.Until(fmt.Sprint("the leader warns about ", want), func() string {
		status := c.Status(c.Leader())
		var got []string
		for _, p := range health.FindLocal(&status) {
			if p.Kind == health.LimitNear {
				require.False(t, p.Degrades)
				require.Contains(t, p.Cause, p.Setting)
				got = append(got, p.Setting)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Sprint("it warns about ", got)
		}
		return ""
	})
}

func TestStatusWarnsNearLimits(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			cfg.Limits.Server.MaxConnections = 5
			cfg.Limits.Broker.Consumers = 5
			cfg.Limits.Broker.Durables = 5
			cfg.Limits.Broker.Queues = 20
		}})
		for i := range 4 {
			conn := dialAs(t, c, fmt.Sprint("app", i))
			require.NoError(t, conn.Request("SUBSCRIBE", "", "id:t", "destination:/topic/t", "activemq.subscriptionName:s"))
			for priority := range 4 {
				send(t, conn, fmt.Sprint("/queue/q", i), "m", fmt.Sprint("priority:", priority))
			}
		}
		awaitNearLimits(t, c, health.SettingConnections, health.SettingConsumers, health.SettingDurables, health.SettingQueues)

		// The new leader has no clients, so no reservation makes it count the stored priorities.
		c.Stop(c.Leader())
		awaitNearLimits(t, c, health.SettingDurables, health.SettingQueues)

		admin := adminOf(c, c.Leader())
		for i := range 2 {
			queue := fmt.Sprint("q", i)
			_, err := admin.Purge(t.Context(), queue, nil)
			require.NoError(t, err)
			require.NoError(t, admin.DeleteQueue(t.Context(), queue))
		}
		awaitNearLimits(t, c, health.SettingDurables)
	})
}
