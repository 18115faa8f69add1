package node

import (
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/route"
	"baton/node/listener"
)

// initialSettings returns the shared settings of a node that has not reloaded its limits.
func (c Config) initialSettings() string { return c.sharedSettings(c.destinationPolicies()) }

// differentSettings returns the names of the settings that differ.
func differentSettings(a, b string) (names []string) {
	for _, d := range adminapi.DiffSettings(a, b) {
		names = append(names, d.Name)
	}
	return names
}

func TestDifferentSettingsHaveBothValues(t *testing.T) {
	settings := func(sync, text string, body int64) string {
		rules, err := policy.Parse([]byte(text), policy.Default())
		require.NoError(t, err)
		return Config{Sync: sync, Policies: rules, Limits: Limits{Body: body}}.initialSettings()
	}
	require.Equal(t, []adminapi.SettingDiff{
		{Name: "destinations", A: "/queue/b limits.message-size=100B", B: "/queue/b jms-prefetch=5"},
		{Name: "max-body", A: "1MiB", B: "2MiB"},
		{Name: "sync", A: "local_mem", B: "quorum_disk"},
	}, adminapi.DiffSettings(
		settings("local_mem", "destinations: [{match: /queue/a}, {match: /queue/b, limits: {message-size: 100}}]", 1<<20),
		settings("quorum_disk", "destinations: [{match: /queue/a}, {match: /queue/b, jms-prefetch: 5}]", 2<<20)))
}

func TestLongListsAreComparedByDigest(t *testing.T) {
	origins := slices.Repeat([]string{"https://a.test"}, 10_000)
	a := Config{WebSocketOrigins: origins}.initialSettings()
	b := Config{WebSocketOrigins: append(origins[1:], "b")}.initialSettings()
	require.Less(t, len(a), maxListBytes)
	require.Equal(t, []string{"websocket-origins"}, differentSettings(a, b))
}

func TestSettingsSeparateValues(t *testing.T) {
	settings := func(origins ...string) string { return Config{WebSocketOrigins: origins}.initialSettings() }
	require.Equal(t, settings("a", "b"), settings("b", "a"))
	require.Equal(t, []string{"websocket-origins"}, differentSettings(settings("a", "b"), settings("a b")))
}

func TestDifferentSlowSubscriberPoliciesAreReported(t *testing.T) {
	settings := func(action policy.Action) string {
		p := policy.Default()
		p.SlowSubscriber.Action = action
		return Config{Policies: policy.Table{{
			Match:  destination.Destination{Kind: destination.Topic, Name: "t"},
			Policy: p,
		}}}.initialSettings()
	}
	require.Equal(t, []string{"destinations"}, differentSettings(settings(policy.Block), settings(policy.Disconnect)))
}

func TestSettingsCoverPoliciesButNotLineNumbers(t *testing.T) {
	settings := func(text string) string {
		rules, err := policy.Parse([]byte(text), policy.Default())
		require.NoError(t, err)
		declared, err := policy.ParseDeclared([]byte(text))
		require.NoError(t, err)
		return Config{Policies: rules, Declared: declared}.initialSettings()
	}
	plain := settings("declare: [/queue/a, /topic/b]\ndestinations: [{match: /queue/a}]")
	require.Equal(t, plain, settings("\n\ndestinations: [{match: /queue/a}]\ndeclare: [/topic/b, /queue/a]"))
	require.Equal(t, []string{"declare"}, differentSettings(plain, settings("destinations: [{match: /queue/a}]")))
	for _, setting := range []string{
		"inactive-timeout: 1m",
		"dead-letter: {expiry: 1m}",
		"jms-prefetch: 1",
		"redelivery: {poison-ack: redeliver}",
	} {
		require.Contains(t, differentSettings(plain, settings("destinations: [{match: /queue/a, "+setting+"}]")), "destinations")
	}
}

func TestSettingsCoverRoutes(t *testing.T) {
	settings := func(text string) string {
		routes, err := route.Parse([]byte(text))
		require.NoError(t, err)
		return Config{Routes: routes}.initialSettings()
	}
	require.Equal(t, Config{}.initialSettings(), settings("default-virtual-topics: true"))
	const one = "routes: [{from: /queue/a, to: [/queue/b]}]"
	require.Equal(t, settings(one), settings("\n\n"+one))
	for _, other := range []string{
		"",
		one + "\ndefault-virtual-topics: false",
		"routes: [{from: /queue/a, to: [/queue/b], forward-only: true}]",
		"routes: [{from: /queue/a, to: [{destination: /queue/b, selector: x = 1}]}]",
	} {
		require.Equal(t, []string{"routes"}, differentSettings(settings(one), settings(other)), other)
	}
}

func TestDifferentWebSocketSettingsAreReported(t *testing.T) {
	settings := func(enabled bool, origins ...string) string {
		return Config{WebSocket: enabled, WebSocketOrigins: origins}.initialSettings()
	}
	const a, b = "https://a.test", "https://b.test"
	require.Equal(t, []string{"websocket"}, differentSettings(settings(true), settings(false)))
	require.Equal(t, []string{"websocket-origins"}, differentSettings(settings(true, a), settings(true, b)))
	require.Empty(t, adminapi.DiffSettings(settings(true, a, b), settings(true, b, a)))
}

func TestSettingsNameThePolicyKeys(t *testing.T) {
	for rule, want := range map[string]string{
		"match: /queue/a, inactive-timeout: 1m":                "/queue/a inactive-timeout=1m0s",
		"match: /topic/a, offline-timeout: 1m":                 "/topic/a offline-timeout=1m0s",
		"match: /queue/a, redelivery: {poison-ack: redeliver}": "/queue/a redelivery.poison-ack=redeliver",
		"match: /queue/a, dead-letter: {expiry: 1s}":           "/queue/a dead-letter.expiry=1s",
		"match: /queue/a, dead-letter: {queue: 'DLQ.{name}'}":  "/queue/a dead-letter.queue=DLQ.{name}",
		"match: /queue/a, limits: {wait: unlimited}":           "/queue/a limits.wait=unlimited",
	} {
		rules, err := policy.Parse([]byte("destinations: [{"+rule+"}]"), policy.Default())
		require.NoError(t, err)
		cfg := Config{Policies: rules}
		settings, err := url.ParseQuery(cfg.initialSettings())
		require.NoError(t, err)
		assert.Equal(t, want, settings.Get(destinationsSetting))

		_, setting, _ := strings.Cut(want, " ")
		assert.Contains(t, cfg.describe(rules).Destinations[0], setting)
	}
}

// The compatibility mode changes some behaviour that has no policy key.
func TestSettingsCoverTheCompatibilityMode(t *testing.T) {
	require.Contains(t, differentSettings(Config{}.initialSettings(), Config{Like: "activemq"}.initialSettings()), "like")
}

func TestSettingsAreDocumentedKeys(t *testing.T) {
	reference, err := os.ReadFile("../cmd/baton/docs/reference/configuration.md")
	require.NoError(t, err)
	settings, err := url.ParseQuery(Config{}.initialSettings())
	require.NoError(t, err)
	for name := range settings {
		key, _, _ := strings.Cut(name, adminapi.SettingRevision)
		assert.Regexp(t, "`"+key+"[`.]", string(reference))
	}
}

// Remote clients are not served while a node leads that accepts them only on loopback, or not at all.
func TestDifferentClientListenersAreReported(t *testing.T) {
	settings := func(stomp, openWire string) string {
		return Config{TLS: "certs", Listen: listener.Addresses{listener.STOMP: stomp, listener.OpenWire: openWire}}.initialSettings()
	}
	usual := settings("10.0.0.1:61613", "")
	require.Empty(t, differentSettings(usual, settings(":61623", "n2.example:61626")))
	require.Equal(t, []string{"listen-openwire", "listen-stomp"}, differentSettings(usual, settings("127.0.0.1:61613", "")))
	require.Equal(t, []string{"listen-openwire"}, differentSettings(usual, settings("10.0.0.2:61613", listener.None)))
}

// Commit 92494bcd8 describes the same rules differently, because it has other defaults.
func TestRulesOfAnotherRevisionAreNotCompared(t *testing.T) {
	current := Config{Like: "activemq"}.initialSettings()
	require.Empty(t, differentSettings(current, "like=activemq&destinations=other"))
}
