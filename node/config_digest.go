package node

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"baton/node/broker/policy"
)

// settings are what all nodes should have alike, as adminapi.Differences compares it.
// The configuration is valid and has its defaults.
func (c Config) settings() string {
	digest := func(v ...any) string {
		sum := sha256.Sum256(fmt.Appendf(nil, "%+v", v))
		return hex.EncodeToString(sum[:4])
	}
	l := c.Limits
	rules, slow := splitRules(c.policies())
	return fmt.Sprintf("sync-settings=%s destinations=%s limits=%s slow-subscriber-policies=%s cron-time-zones=%s", c.Sync, digest(rules),
		digest(l.Body, l.HeaderLine, l.Headers, l.Broker.Transactions, l.Broker.TransactionBytes, l.Broker.TransactionTimeout,
			l.Server.MaxSubscriptions, c.StoreLimit, c.DedupWindow, c.DedupCount), digest(slow), cmp.Or(c.CronTimeZone, "UTC"))
}

// splitRules formats the rules without their slow-subscriber sections, and returns
// those separately. Earlier versions lack the section. Their digest of the same
// configuration must match, or a rolling upgrade would report a difference.
func splitRules(t policy.Table) (rules string, slow []policy.SlowSubscriber) {
	rules = fmt.Sprintf("%+v", t)
	for _, r := range t {
		rules = strings.Replace(rules, fmt.Sprintf(" SlowSubscriber:%+v", r.Policy.SlowSubscriber), "", 1)
		slow = append(slow, r.Policy.SlowSubscriber)
	}
	return rules, slow
}
