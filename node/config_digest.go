package node

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"baton/node/admin/adminapi"
	"baton/node/broker/policy"
)

// settingsDigest summarizes the settings that should be equal on all nodes, in the format of
// [adminapi.DiffSettings]. The configuration must be valid and have its defaults applied.
func (c Config) settingsDigest() string {
	digest := func(v ...any) string {
		sum := sha256.Sum256(fmt.Appendf(nil, "%+v", v))
		return hex.EncodeToString(sum[:4])
	}
	// Earlier versions publish "limits" and have other defaults in the ActiveMQ mode. The different
	// name prevents a false settings mismatch during a rolling upgrade.
	l := c.Limits
	rules, slow := splitRules(c.destinationPolicies())
	if routes := c.routeTable(); !routes.IsDefault() { // a file without routes keeps the digest of earlier versions
		rules += fmt.Sprintf(" %q", routes.Describe())
	}
	declared := "declared-destinations=" + digest(slices.Sorted(slices.Values(c.declaredNames()))) + " "
	return declared + fmt.Sprintf("sync-settings=%s destinations=%s resource-limits=%s slow-subscriber-policies=%s cron-time-zones=%s", c.Sync, digest(rules),
		digest(l.Body, l.HeaderLine, l.Headers, l.Broker.Transactions, l.Broker.TransactionBytes, l.Broker.TransactionTimeout,
			l.HeaderSize, l.Server.MaxProperties, l.Server.MaxPropertiesSize, l.Broker.Temporaries, l.Broker.Durables, l.Broker.Consumers, l.Broker.PrefetchMax, l.Broker.Prepared, l.Broker.Watchers,
			l.Server.MaxSubscriptions, c.StoreLimit, c.DedupWindow, c.DedupCount), digest(slow), cmp.Or(c.CronTimeZone, "UTC")) +
		" WebSocket-settings=" + digest(c.WebSocket, slices.Sorted(slices.Values(c.WebSocketOrigins)))
}

// unsetFields removes the policy fields that earlier versions lack, if they have their zero values.
// A file that does not use these fields therefore keeps its digest.
var unsetFields = strings.NewReplacer(" TTL:0s Shared:}", "}", " IdleTimeout:0s}", "}", " RedeliverPoison:false}", "}", " JMSPrefetch:0 ", " ")

// splitRules formats the destination rules and their slow-subscriber policies separately. Earlier
// versions have no slow-subscriber policies. Including these in the digest of the rules would cause
// a false settings mismatch during a rolling upgrade.
func splitRules(t policy.Table) (rules string, slow []policy.SlowSubscriber) {
	rules = unsetFields.Replace(fmt.Sprintf("%+v", t))
	for _, r := range t {
		rules = strings.Replace(rules, fmt.Sprintf("} Line:%d}", r.Line), "}}", 1)
		rules = strings.Replace(rules, fmt.Sprintf(" SlowSubscriber:%+v", r.Policy.SlowSubscriber), "", 1)
		slow = append(slow, r.Policy.SlowSubscriber)
	}
	return rules, slow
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
