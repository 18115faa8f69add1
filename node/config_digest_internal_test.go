package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/route"
)

func TestDigestDoesNotDependOnKeyOrder(t *testing.T) {
	require.Equal(t, "43258cff", digestOf(map[string]int{"b": 2, "a": 1}), `the hash of {"a":1,"b":2}`)
}

func TestDigestSeparatesValues(t *testing.T) {
	settings := func(origins ...string) string { return Config{WebSocketOrigins: origins}.settingsDigest() }
	require.Equal(t, settings("a", "b"), settings("b", "a"))
	require.Equal(t, []string{"WebSocket settings"}, adminapi.DiffSettings(settings("a", "b"), settings("a b")))
}

func TestDifferentSlowSubscriberPoliciesAreReported(t *testing.T) {
	settings := func(action policy.Action) string {
		p := policy.Default()
		p.SlowSubscriber.Action = action
		return Config{Policies: policy.Table{{Match: destination.Destination{Kind: destination.Topic, Name: "t"}, Policy: p}}}.settingsDigest()
	}
	require.Equal(t, []string{"destinations"}, adminapi.DiffSettings(settings(policy.Block), settings(policy.Disconnect)))
}

func TestDigestCoversPoliciesButNotLineNumbers(t *testing.T) {
	settings := func(text string) string {
		rules, err := policy.Parse([]byte(text), policy.Default())
		require.NoError(t, err)
		declared, err := policy.ParseDeclared([]byte(text))
		require.NoError(t, err)
		return Config{Policies: rules, Declared: declared}.settingsDigest()
	}
	plain := settings("declare: [/queue/a, /topic/b]\ndestinations: [{match: /queue/a}]")
	require.Equal(t, plain, settings("\n\ndestinations: [{match: /queue/a}]\ndeclare: [/topic/b, /queue/a]"))
	require.Equal(t, []string{"declared destinations"}, adminapi.DiffSettings(plain, settings("destinations: [{match: /queue/a}]")))
	for _, setting := range []string{"inactive-timeout: 1m", "dead-letter: {expiry: 1m}", "jms-prefetch: 1", "redelivery: {poison-ack: redeliver}"} {
		require.Contains(t, adminapi.DiffSettings(plain, settings("destinations: [{match: /queue/a, "+setting+"}]")), "destinations")
	}
}

func TestDigestCoversRoutes(t *testing.T) {
	settings := func(text string) string {
		routes, err := route.Parse([]byte(text))
		require.NoError(t, err)
		return Config{Routes: routes}.settingsDigest()
	}
	require.Equal(t, Config{}.settingsDigest(), settings("default-virtual-topics: true"))
	const one = "routes: [{from: /queue/a, to: [/queue/b]}]"
	require.Equal(t, settings(one), settings("\n\n"+one))
	for _, other := range []string{"", one + "\ndefault-virtual-topics: false", "routes: [{from: /queue/a, to: [/queue/b], forward-only: true}]",
		"routes: [{from: /queue/a, to: [{destination: /queue/b, selector: x = 1}]}]"} {
		require.Equal(t, []string{"destinations"}, adminapi.DiffSettings(settings(one), settings(other)), other)
	}
}
