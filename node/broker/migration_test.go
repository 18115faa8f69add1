package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/store/record"
)

func TestMigrationKeepsExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/>, expiry: {default: 1m, max: 1m}}`))
		c := attach(t, b)
		c.sess.Shovel.EnableMigration()
		c.publishFor(t, "ActiveMQ.DLQ", "never expires", 0, false)
		c.publishFor(t, "q", "expires in an hour", time.Hour, false)
		synctest.Sleep(30 * time.Minute)
		require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 1, "q": 1}, depths(b))
		synctest.Sleep(time.Hour)
		require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 2}, depths(b))
	})
}

// mayBypassAll allows every operation.
type mayBypassAll struct{ prefixPermissions }

func (mayBypassAll) MayBypass(destination.Destination) error { return nil }

// Any client can request the migration mode. Send and receive permissions must not be enough to
// bypass routes and policies.
func TestMigrationNeedsBypassPermission(t *testing.T) {
	log := brokertest.NewLog()
	c := attach(t, log.Broker(t, withRoutes(t, "from: /queue/routed, to: [/queue/audit]"),
		withRules(t, `{match: /queue/expiring, expiry: {max: 1m}}`)))
	c.sess.Identity.SetUser("shop", "", prefixPermissions{})
	c.sess.Shovel.EnableMigration()
	for _, to := range []string{"routed", "expiring", "plain,routed", "/topic/VirtualTopic.a"} {
		require.ErrorContains(t, c.sess.Send(destinations(t, to), coloredMessage("red"), "", ""), "no bypass", to)
	}
	require.NoError(t, c.sess.Begin("tx", ""))
	require.NoError(t, c.sess.Send(queueNamed("plain"), coloredMessage("red"), "tx", ""))
	require.ErrorContains(t, c.sess.Send(queueNamed("routed"), coloredMessage("red"), "tx", ""), "no bypass")
	require.ErrorContains(t, c.sess.Commit("tx", ""), "no bypass")
	c.sendColors(t, "plain", "red")
	require.Equal(t, []int{1, 0, 0}, []int{log.Depth("plain"), log.Depth("routed"), log.Depth("expiring")})
}

func TestBypassIsAuditedOncePerLogin(t *testing.T) {
	var entries []string
	b := brokertest.NewLog().Broker(t, withRoutes(t, "from: /queue/routed.*, to: [/queue/audit]"), func(c *broker.Config) {
		c.OnChange = func(e adminapi.AuditEntry) { entries = append(entries, e.User+" "+e.Action+" "+e.Details) }
	})
	c := attach(t, b)
	c.sess.Shovel.EnableMigration()
	c.sendColors(t, "routed.a", "red") // without access control
	for _, user := range []string{"ann", "bob"} {
		c.sess.Identity.SetUser(user, "", mayBypassAll{})
		for _, to := range []string{"plain", "routed.a", "routed.b"} {
			c.sendColors(t, to, "red", "red")
		}
	}
	require.Equal(t, []string{"ann bypass /queue/routed.a", "bob bypass /queue/routed.a"}, entries)
}

// A retry is not routed, so it must not deliver a message that has never passed the routes.
func TestRetryDoesNotBypassRoutes(t *testing.T) {
	const dlq = "ActiveMQ.DLQ"
	forwardAs := func(p broker.Permissions) func(*testing.T, *broker.Broker) {
		return func(t *testing.T, b *broker.Broker) {
			c := attach(t, b)
			m := coloredMessage("red")
			c.sess.Identity.SetUser("shop", "", p)
			require.NoError(t, c.sess.Shovel.RestoreHistory(queueNamed(dlq), &m, broker.History{OriginalDestination: "/queue/in"}))
			require.NoError(t, c.sess.Send(queueNamed(dlq), m, "", ""))
			require.NoError(t, c.sess.Drain())
		}
	}
	for name, x := range map[string]struct {
		addDeadLetter func(*testing.T, *broker.Broker)
		retried       bool
	}{
		"forwarded without access control": {forwardAs(nil), true},
		"forwarded with the permission":    {forwardAs(mayBypassAll{}), true},
		"forwarded without the permission": {forwardAs(prefixPermissions{}), false},
		"published by an operator": {func(t *testing.T, b *broker.Broker) {
			m := record.Message{
				Priority: 4,
				Headers:  []record.HeaderField{{Name: broker.HeaderOriginalDestination, Value: "/queue/in"}},
			}
			_, err := b.Admin().Publish(t.Context(), dlq, m)
			require.NoError(t, err)
		}, false},
		"scheduled, and too large for the route's target": {func(t *testing.T, b *broker.Broker) {
			c := attach(t, b)
			require.NoError(t, c.sess.Schedules.Send(queueNamed("in"), coloredMessage("red"), deliverytime.Plan{Delay: 1}, "", ""))
			require.NoError(t, c.sess.Drain())
			synctest.Sleep(time.Minute)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, withRoutes(t, "from: /queue/in, to: [/queue/audit]"),
					withRules(t, `{match: /queue/audit, limits: {message-size: 1}}`))
				x.addDeadLetter(t, b)
				p, err := b.Admin().Move(t.Context(), dlq, "", nil, nil)
				require.NoError(t, err)
				if !x.retried {
					require.Contains(t, p.Reason, "have not passed the routes")
					require.Equal(t, map[string]uint64{dlq: 1}, depths(b))
					_, err = b.Admin().Move(t.Context(), dlq, "in", nil, nil)
					require.NoError(t, err)
				}
				require.Equal(t, map[string]uint64{"in": 1}, depths(b))
			})
		})
	}
}

// A marked message that is forwarded to its original queue passes the routes, so a later retry is allowed.
func TestForwardToOriginalQueueRemovesUnroutedMark(t *testing.T) {
	c := attach(t, brokertest.NewLog().Broker(t, withRoutes(t, "from: /queue/in, to: [/queue/audit]")))
	c.sess.Identity.SetUser("shop", "", prefixPermissions{})
	m := record.Message{Headers: []record.HeaderField{{Name: "baton-unrouted", Value: "/queue/in"}}}
	require.NoError(t, c.sess.Shovel.RestoreHistory(queueNamed("in"), &m, broker.History{OriginalDestination: "/queue/in"}))
	require.Equal(t, []record.HeaderField{{Name: broker.HeaderOriginalDestination, Value: "/queue/in"}}, m.Headers)
}

// A redelivery count above the limit of a route's target would dead-letter the copy undelivered.
func TestRestoredRedeliveryCountRespectsRouteTargets(t *testing.T) {
	b := brokertest.NewLog().Broker(t, withRoutes(t, "from: /queue/in, to: [/queue/audit]"),
		withRules(t, `{match: /queue/in, redelivery: {max: -1}}`, `{match: /queue/audit, redelivery: {max: 2}}`))
	c := attach(t, b)
	m := coloredMessage("red")
	require.NoError(t, c.sess.Shovel.RestoreHistory(queueNamed("in"), &m, broker.History{Redeliveries: 1000}))
	require.EqualValues(t, 2, m.Redeliveries)
}

// ActiveMQ records no failure cause for a message that a STOMP client has rejected.
func TestRetryOfMigratedDeadLetterRemovesExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/q, dead-letter: {queue: "DLQ.{name}", expiry: 1h}}`))
		c := attach(t, b)
		to := queueNamed("DLQ.q")
		c.sess.Shovel.EnableMigration()
		m := record.Message{Priority: 4, Deadline: time.Now().Add(time.Hour).UnixMilli()}
		require.NoError(t, c.sess.Shovel.RestoreHistory(to, &m, broker.History{OriginalDestination: "/queue/q"}))
		require.NoError(t, c.sess.Send(to, m, "", ""))
		require.NoError(t, c.sess.Flush())
		synctest.Wait()
		_, err := b.Admin().Move(t.Context(), "DLQ.q", "", nil, nil)
		require.NoError(t, err)
		synctest.Sleep(90 * time.Minute)
		require.Equal(t, map[string]uint64{"q": 1}, depths(b))
	})
}
