package management

import (
	"slices"

	"baton/node/broker/policy"
	"baton/node/health"
)

// CleanupKeys returns the value of [health.Workload.Cleanup].
func (a *Admin) CleanupKeys() map[string][]string {
	keys := map[string][]string{}
	add := func(setting, key string) {
		if !slices.Contains(keys[setting], key) {
			keys[setting] = append(keys[setting], key)
		}
	}
	for _, rule := range a.policies {
		switch {
		case rule.Policy.IdleTimeout == 0:
		case rule.Match.IsTopic():
			add(health.SettingDurables, health.KeyOfflineTimeout)
		default:
			add(health.SettingQueues, health.KeyInactiveTimeout)
			if rule.Policy.Expiry != (policy.Expiry{}) {
				add(health.SettingQueues, health.KeyExpiry)
			}
		}
	}
	return keys
}
