package nodetest_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/broker/policy"
	"baton/node/nodetest"
)

func TestDeclarationsAndTimeoutsSurviveFailover(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		const group = "Consumer.g.VirtualTopic.x"
		file := []byte(`
declare: [/queue/orders, /queue/` + group + `]
destinations:
  - {match: /queue/>, inactive-timeout: 1s}
  - {match: /topic/>, offline-timeout: 1s}`)
		rules, err := policy.Parse(file, policy.Default())
		require.NoError(t, err)
		declared, err := policy.ParseDeclared(file)
		require.NoError(t, err)
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			cfg.Policies, cfg.Declared = rules, declared
		}})

		conn := dialAs(t, c, "app")
		send(t, conn, "/topic/VirtualTopic.x", "collected")
		require.NoError(t, conn.Request("SUBSCRIBE", "", "id:t", "destination:/topic/t", "activemq.subscriptionName:s",
			"ack:client-individual"))
		subscribe(t, conn, "session")
		send(t, conn, "/queue/session", "consumed")
		receiveBodies(t, conn, 1)
		send(t, conn, "/topic/t", "backlog")
		c.Stop(c.Leader())

		leader := c.Leader()
		c.AwaitEvent(leader, adminapi.KindSubscriptionExpired, func(e nodetest.Event) bool {
			return e.Fields["messages"] == "1"
		})
		admin := adminOf(c, leader)
		c.Until("only the declared queues remain", func() string {
			if len(depths(t, admin)) != 2 {
				return "other queues exist"
			}
			return ""
		})
		require.Equal(t, map[string]uint64{"orders": 0, group: 1}, depths(t, admin))
		entries, err := admin.Audit(t.Context())
		require.NoError(t, err)
		require.True(t, slices.ContainsFunc(entries, func(e adminapi.AuditEntry) bool {
			return e.Action == "unsubscribe" && e.Details == "app s" && *e.Messages == 1
		}), "%+v", entries)
	})
}
