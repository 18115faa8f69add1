package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/clocktest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/store/record"
)

func TestMigrationKeepsExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/>, expiry: {default: 1m, max: 1m}}`))
		c := attach(t, b)
		c.sess.EnableMigration()
		c.publishFor(t, "ActiveMQ.DLQ", "never expires", 0, false)
		c.publishFor(t, "q", "expires in an hour", time.Hour, false)
		clocktest.Advance(30 * time.Minute)
		require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 1, "q": 1}, depths(b))
		clocktest.Advance(time.Hour)
		require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 2}, depths(b))
	})
}

// Any client can request the migration mode, but a mere producer must not escape routes and policies.
func TestMigrationBypassNeedsReceivePermission(t *testing.T) {
	b := brokertest.NewLog().Broker(t, withRoutes(t, "from: /queue/*.routed, to: [/queue/audit]"), withRules(t, `{match: /queue/*.expiring, expiry: {max: 1m}}`))
	c := attach(t, b)
	c.sess.Authorize("shop", "", prefixPermissions{receive: "own."})
	c.sess.EnableMigration()
	for queue, allowed := range map[string]bool{"own.routed": true, "own.expiring": true, "other.plain": true, "other.routed": false, "other.expiring": false} {
		if err := c.sess.Send(queueNamed(queue), coloredMessage("red"), "", ""); allowed {
			require.NoError(t, err, queue)
		} else {
			require.ErrorContains(t, err, "needs permission to receive", queue)
		}
	}
}

// ActiveMQ records no failure cause for a message that a STOMP client has rejected.
func TestRetryOfMigratedDeadLetterRemovesExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/q, dead-letter: {queue: "DLQ.{name}", expiry: 1h}}`))
		c, to := attach(t, b), queueNamed("DLQ.q")
		c.sess.EnableMigration()
		m := record.Message{Priority: 4, Deadline: time.Now().Add(time.Hour).UnixMilli()}
		require.NoError(t, c.sess.RestoreHistory(to, &m, broker.History{OriginalDestination: "/queue/q"}))
		require.NoError(t, c.sess.Send(to, m, "", ""))
		require.NoError(t, c.sess.Flush())
		synctest.Wait()
		_, err := b.Admin().Move(t.Context(), "DLQ.q", "", nil, nil)
		require.NoError(t, err)
		clocktest.Advance(90 * time.Minute)
		require.Equal(t, map[string]uint64{"q": 1}, depths(b))
	})
}
