package node

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"baton/node/admin/adminapi"
)

// settingsDigest summarizes the settings that should be equal on all nodes, in the format of
// [adminapi.DiffSettings]. The configuration must be valid and have its defaults applied.
func (c Config) settingsDigest() string {
	type object = map[string]any
	var rules []object
	for _, r := range c.destinationPolicies() {
		rules = append(rules, object{"match": r.Match.String(), "policy": r.Policy})
	}
	l := c.Limits
	limits := object{
		"body": l.Body, "header-line": l.HeaderLine, "headers": l.Headers, "header-size": l.HeaderSize,
		"properties": l.Server.MaxProperties, "properties-size": l.Server.MaxPropertiesSize, "subscriptions": l.Server.MaxSubscriptions,
		"transactions": l.Broker.Transactions, "transaction-size": l.Broker.TransactionBytes, "transaction-timeout": l.Broker.TransactionTimeout,
		"prepared": l.Broker.Prepared, "temporaries": l.Broker.Temporaries, "durables": l.Broker.Durables,
		"consumers": l.Broker.Consumers, "prefetch": l.Broker.PrefetchMax, "watchers": l.Broker.Watchers,
		"store": c.StoreLimit, "dedup-window": c.DedupWindow, "dedup-count": c.DedupCount,
	}
	return strings.Join([]string{
		"declared-destinations=" + digestOf(slices.Sorted(slices.Values(c.declaredNames()))),
		"sync-settings=" + c.Sync,
		"destinations=" + digestOf(object{"rules": rules, "routes": c.routeTable().Describe()}),
		"resource-limits=" + digestOf(limits),
		"cron-time-zones=" + cmp.Or(c.CronTimeZone, "UTC"),
		"WebSocket-settings=" + digestOf(object{"enabled": c.WebSocket, "origins": slices.Sorted(slices.Values(c.WebSocketOrigins))}),
	}, " ")
}

// digestOf returns the first 8 hexadecimal digits of the SHA-256 hash of v's JSON encoding. The
// encoding is canonical, because package json sorts map keys and writes no whitespace.
func digestOf(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // unreachable: valid settings hold only strings, booleans and finite numbers
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:4])
}

func (c Config) declaredNames() (names []string) {
	for _, d := range c.Declared {
		names = append(names, d.String())
	}
	return names
}

// describe returns the response of GET /v1/config.
func (c Config) describe() adminapi.Config {
	out := adminapi.Config{Settings: c.Flags, Destinations: []string{}, Routes: c.routeTable().Describe()}
	for _, r := range c.destinationPolicies() {
		out.Destinations = append(out.Destinations, fmt.Sprintf("%s %+v", r.Match, r.Policy))
	}
	return out
}
