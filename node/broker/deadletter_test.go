package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// withRules configures the destination rules, given as YAML, with ActiveMQ's defaults.
func withRules(t *testing.T, rules ...string) func(*broker.Config) {
	base, err := policy.Like("activemq")
	require.NoError(t, err)
	table, err := policy.Parse([]byte("destinations:\n- "+strings.Join(rules, "\n- ")), base)
	require.NoError(t, err)
	return func(c *broker.Config) { c.Policies = table.WithFallback(base) }
}

// rejectNext receives one message from a subscription, rejects it and returns it.
func (c *consumer) rejectNext(t *testing.T) broker.Delivery {
	t.Helper()
	d := c.next(t, 1)[0]
	require.NoError(t, c.sess.Nack(d.Subscription, broker.Ref{Tag: d.Tag}, "", ""))
	require.NoError(t, c.sess.Flush())
	synctest.Wait()
	return d
}

// depths returns the depth of each queue that has messages.
func depths(b *broker.Broker) map[string]uint64 {
	synctest.Wait()
	all := map[string]uint64{}
	for _, q := range b.Admin().Snapshot() {
		if q.Depth > 0 {
			all[q.Name] = q.Depth
		}
	}
	return all
}

func TestRejectedDeadLetterFormsNoChain(t *testing.T) {
	for template, individual := range map[string]string{"DLQ.{name}": "DLQ.q", "{name}.failed": "q.failed"} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/>, dead-letter: {queue: "`+template+`"}}`))
			c := attach(t, b)
			c.send(t, "q", "poison")
			c.subscribe(t, "q", broker.Individual, 1)
			id := c.rejectNext(t).Message.ID
			require.Equal(t, map[string]uint64{individual: 1}, depths(b))
			require.True(t, row(b, individual).DeadLetterQueue)
			require.False(t, row(b, "q").DeadLetterQueue)
			require.Equal(t, individual, b.Admin().Workload().Losses[0].Target)

			for _, queue := range []string{individual, "ActiveMQ.DLQ"} {
				c.subscribe(t, queue, broker.Individual, 1)
				m := c.rejectNext(t).Message
				require.Equal(t, id, m.ID)
				require.Equal(t, "/queue/q", header(m, broker.HeaderOriginalDestination))
				require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 1}, depths(b))
			}
		})
	}
}

func TestDeadLetterExpiry(t *testing.T) {
	const individual = `{match: /queue/>, dead-letter: {queue: "DLQ.{name}", expiry: 1h}}`
	for name, c := range map[string]struct {
		rules  []string
		first  string
		remain map[string]uint64
	}{
		"deleted by the same rule": {[]string{individual}, "DLQ.q", map[string]uint64{}},
		"moves to the shared queue": {
			[]string{`{match: /queue/q, dead-letter: {queue: "DLQ.{name}", expiry: 1h}}`},
			"DLQ.q",
			map[string]uint64{"ActiveMQ.DLQ": 1},
		},
		"moves to a named queue": {
			[]string{`{match: /queue/DLQ.>, dead-letter: {queue: old, expiry: 9h}}`, individual},
			"DLQ.q",
			map[string]uint64{"old": 1},
		},
		"deleted by a rule": {
			[]string{`{match: /queue/DLQ.>, dead-letter: {expired: false}}`, individual},
			"DLQ.q",
			map[string]uint64{},
		},
		"deleted in a shared queue": {
			[]string{`{match: /queue/>, dead-letter: {expiry: 1h}}`},
			"ActiveMQ.DLQ",
			map[string]uint64{},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, withRules(t, c.rules...))
			attach(t, b).publishFor(t, "q", "late", time.Minute, false)
			synctest.Sleep(time.Hour)
			require.Equal(t, map[string]uint64{c.first: 1}, depths(b), name)
			synctest.Sleep(3 * time.Hour)
			require.Equal(t, c.remain, depths(b), name)
		})
	}
}

func TestDeadLettersExpireInSharedQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/>, dead-letter: {queue: "DLQ.{name}", expiry: 1h}}`))
		c := attach(t, b)
		c.publishFor(t, "DLQ.direct", "not a dead letter yet", time.Minute, false)
		c.publishFor(t, strings.Repeat("q", destination.NameMax), "has no valid dead-letter queue", time.Minute, false)
		c.send(t, "q", "rejected twice")
		for _, queue := range []string{"q", "DLQ.q"} {
			c.subscribe(t, queue, broker.Individual, 1)
			c.rejectNext(t)
		}
		synctest.Sleep(59 * time.Minute)
		require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 3}, depths(b))
		synctest.Sleep(3 * time.Minute)
		require.Empty(t, depths(b))
	})
}

func TestRetryRemovesDeadLetterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/q, dead-letter: {queue: "DLQ.{name}", expiry: 1h}}`))
		attach(t, b).publishFor(t, "q", "late", time.Minute, false)
		synctest.Sleep(2 * time.Minute)
		_, err := b.Admin().Move(t.Context(), "DLQ.q", "", nil, nil)
		require.NoError(t, err)
		synctest.Sleep(3 * time.Hour)
		require.Equal(t, map[string]uint64{"q": 1}, depths(b))
	})
}

func TestOverlongDeadLetterQueueNameKeepsMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/>, dead-letter: {queue: "DLQ.{name}"}}`))
		attach(t, b).publishFor(t, strings.Repeat("q", destination.NameMax), "late", time.Minute, false)
		synctest.Sleep(3 * time.Hour)
		require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 1}, depths(b))
	})
}

func TestDeadLetterQueueOfDurableSubscription(t *testing.T) {
	for template, want := range map[string]string{
		"DLQ.{name}":                "DLQ.t.eu",
		"DLQ.{name}.{subscription}": "DLQ.t.eu.app:s",
	} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, withRules(t, `{match: /topic/t.>, dead-letter: {queue: "`+template+`"}}`))
			c := attach(t, b)
			c.sess.Identity.SetClientID("app")
			c.listen(t, broker.SubscribeOptions{
				From:     destinations(t, "/topic/t.*"),
				Durable:  "s",
				Mode:     broker.Individual,
				Prefetch: 1,
			})
			c.post(t, "/topic/t.eu", "poison", "")
			c.rejectNext(t)
			require.Equal(t, map[string]uint64{want: 1}, depths(b))
		})
	}
}

func TestDeadLettersArePersistent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /queue/q, dead-letter: {non-persistent: true}}`))
		c := attach(t, b)
		require.NoError(t, c.sess.Send(queueNamed("q"), record.Message{Priority: 4, NonPersistent: true}, "", ""))
		require.NoError(t, c.sess.Drain())
		c.subscribe(t, "q", broker.Individual, 1)
		c.rejectNext(t)
		c.subscribe(t, "ActiveMQ.DLQ", broker.Individual, 1)
		m := c.next(t, 1)[0].Message
		require.False(t, m.NonPersistent)
		require.Equal(t, "true", header(m, "persistent"))
		require.Equal(t, "NON_PERSISTENT", header(m, "originalDeliveryMode"))
	})
}
