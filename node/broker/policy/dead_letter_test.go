package policy_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/destination"
)

func TestDeadLetterTemplates(t *testing.T) {
	table, err := parse(t, `
destinations:
  - {match: /queue/a.>, dead-letter: {queue: "{name}.failed"}}
  - {match: /queue/fixed, dead-letter: {queue: parked}}
  - {match: /queue/>, dead-letter: {queue: "DLQ.{name}", expiry: 1h}}
  - {match: /topic/>, dead-letter: {queue: "T.{name}.{subscription}", expiry: 1h}}`)
	require.NoError(t, err)
	for _, c := range []struct {
		kind                       destination.Kind
		source, subscription, want string
		ttl                        time.Duration
	}{
		{destination.Queue, "a.b", "", "a.b.failed", 0},
		{destination.Queue, "b", "", "DLQ.b", time.Hour},
		{destination.Queue, "{name}", "", "DLQ.{name}", time.Hour},
		{destination.Queue, "fixed", "", "parked", 0},
		{destination.Topic, "t", "c:s", "T.t.c:s", time.Hour},
		// Dead-letter queues get no individual dead-letter queue, also not from another rule.
		{destination.Queue, "DLQ.b", "", "DLQ", time.Hour},
		{destination.Queue, "a.b.failed", "", "DLQ", 0},
		{destination.Queue, "T.t.c:s", "", "DLQ", time.Hour},
		{destination.Queue, "DLQ", "", "DLQ", time.Hour},
		// The template yields no valid name.
		{destination.Queue, strings.Repeat("x", destination.NameMax), "", "DLQ", time.Hour},
		{destination.Topic, "t", "c:x,y", "DLQ", time.Hour},
		{destination.Topic, "t", "c:x.*", "DLQ", time.Hour},
		{destination.Topic, "t", "", "DLQ", time.Hour},
	} {
		got := table.Lookup(c.kind, c.source).DeadLetter.Resolve(c.source, c.subscription)
		require.Equal(t, c.want, got.Queue, "%+v", c)
		require.Equal(t, c.ttl, got.TTL, "%+v", c)
		require.True(t, table.IsDeadLetterQueue(got.Queue), "%+v", c)
	}
	require.False(t, table.IsDeadLetterQueue("a.b"))
}

func TestSettingsWithoutEffectAreRejected(t *testing.T) {
	for rule, want := range map[string]string{
		`match: /queue/a, dead-letter: {queue: "{name}"}`:           "no fixed prefix or suffix",
		`match: /queue/a, dead-letter: {queue: "D.{subscription}"}`: "{subscription} applies to topics",
		`match: /queue/a, dead-letter: {discard: true, expiry: 1h}`: "expiry has no effect",
		`match: /queue/a, offline-timeout: 1h`:                      "use inactive-timeout",
		`match: /topic/a, inactive-timeout: 1h`:                     "use offline-timeout",
	} {
		_, err := parse(t, "destinations:\n  - {"+rule+"}")
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "line 2")
	}
}
