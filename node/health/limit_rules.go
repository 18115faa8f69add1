package health

import (
	"fmt"
	"slices"
	"time"

	"baton/node/adminapi"
)

// Values of [Count.Setting].
const (
	SettingQueues      = "--max-queues"
	SettingDurables    = "--max-durable-subscriptions"
	SettingConnections = "--max-connections"
	SettingConsumers   = "--max-consumers"
)

// Count is the value of the counter that a limit checks.
type Count struct {
	Setting string
	Used    int // can exceed Limit, because a leader serves everything that is stored
	Limit   int // 0 or less means no limit
}

// isNear reports whether the count has reached 80% of its limit. For the limits 2 to 4, the threshold is one
// below the limit.
func (c Count) isNear() bool {
	threshold := c.Limit - max(c.Limit/5, 1)
	return c.Limit > 0 && c.Used > 0 && c.Used >= threshold
}

// Keys of the destination policies that free queues and subscriptions.
const (
	KeyInactiveTimeout = "inactive-timeout"
	KeyOfflineTimeout  = "offline-timeout"
	KeyExpiry          = "expiry" // counts only in a rule with KeyInactiveTimeout
)

// countLimits describes the limits on counts by setting.
var countLimits = map[string]struct {
	label  string                        // what is counted, as a plural noun
	extra  string                        // why the count can exceed the number of those objects; may be empty
	remedy func(inForce []string) string // inForce is [adminapi.Symptom.InForce]
	verb   string                        // command that lists the objects
}{
	SettingQueues: {
		label:  "queues",
		extra:  "further priorities and long names count extra",
		remedy: queuesRemedy,
		verb:   "queue list",
	},
	SettingDurables: {
		label:  "subscriptions",
		extra:  "consumer groups count too, and topic names with many levels count extra",
		remedy: durablesRemedy,
		verb:   "subscription list",
	},
	SettingConnections: {
		label: "connections",
		remedy: func([]string) string {
			return "Find the client that leaks connections with baton client list, and correct it. " + disconnectAdvice +
				"If all are needed, raise --max-connections on every node, then run baton cluster restart."
		},
		verb: "client list",
	},
	SettingConsumers: {
		label: "consumers",
		extra: "a wildcard consumer counts once per queue, and cannot use the last tenth",
		remedy: func([]string) string {
			return "Find the client that leaks consumers or has wide wildcards with baton client list, and correct it. " +
				disconnectAdvice + "If all are needed, raise --max-consumers on every node, then run baton cluster restart."
		},
		verb: "client list",
	},
}

const (
	firstRuleAdvice  = "Put this rule last, or add the key to the rule that already matches. "
	disconnectAdvice = "To close its connections, use baton client disconnect --user NAME or --host ADDRESS. "
)

func queuesRemedy(inForce []string) string {
	const deleteAdvice = "Make room with baton queue delete --pattern PATTERN. If all queues are needed, raise --max-queues."
	if !slices.Contains(inForce, KeyInactiveTimeout) {
		return "Set inactive-timeout in every node's configuration file, then run baton cluster restart. " +
			"Example: destinations: [{match: /queue/>, inactive-timeout: 30s}]. " + firstRuleAdvice +
			"One timeout after the restart, the leader starts to remove empty, unused queues. " +
			"With like: activemq, those include consumer groups, which then miss messages. " + deleteAdvice
	}
	text := "The configured inactive-timeout removes only the queues that its rule matches. " +
		"It keeps queues with unread messages, consumers or producers. "
	if !slices.Contains(inForce, KeyExpiry) {
		text += "To let future unread messages expire, add expiry to that rule. "
	}
	return text + deleteAdvice
}

func durablesRemedy(inForce []string) string {
	const deleteAdvice = "To make room at once, use baton subscription delete. If all are needed, raise --max-durable-subscriptions."
	if slices.Contains(inForce, KeyOfflineTimeout) {
		return "The configured offline-timeout deletes only the durable subscriptions that its rule matches. " +
			"It keeps connected subscriptions and consumer groups. " + deleteAdvice
	}
	return "Set offline-timeout in every node's configuration file, then run baton cluster restart. " +
		"It deletes offline durable subscriptions with their messages, but no consumer groups. " +
		"Example: destinations: [{match: /topic/>, offline-timeout: 72h}]. " + firstRuleAdvice + deleteAdvice
}

// refusedByCount reports whether a symptom describes the refusals of one of countLimits.
func refusedByCount(symptom adminapi.Symptom) bool {
	if Kind(symptom.Kind) != ClientsRefused {
		return false
	}
	if symptom.Setting == SettingConnections { // this setting also limits the sends that wait for space
		return Operation(symptom.Operation) == Connections
	}
	_, isCountLimit := countLimits[symptom.Setting]
	return isCountLimit
}

// appendNearLimits appends a symptom for each count that is near its limit, unless the refusals of that
// limit are a symptom already. It adds the remedies that are in force to both kinds of symptoms.
func (t *WorkloadTracker) appendNearLimits(symptoms []adminapi.Symptom, w Workload) []adminapi.Symptom {
	for i := range symptoms {
		symptoms[i].InForce = w.Cleanup[symptoms[i].Setting]
	}
	for _, count := range w.Counts {
		if !count.isNear() {
			continue
		}
		since := t.trackCondition(LimitNear, count.Setting, 0).since
		refuses := slices.ContainsFunc(w.Clients, func(x adminapi.Symptom) bool {
			return x.Setting == count.Setting && refusedByCount(x)
		})
		if refuses {
			continue
		}
		symptoms = append(symptoms, adminapi.Symptom{
			Kind:    string(LimitNear),
			Name:    count.Setting,
			Since:   since,
			Details: fmt.Sprintf("%d of %d", count.Used, count.Limit),
			InForce: w.Cleanup[count.Setting],
		})
	}
	return symptoms
}

// addLimitNear reports a count that is near its limit. It does not degrade the cluster, because all clients
// are served.
func (f *finder) addLimitNear(symptom adminapi.Symptom, age time.Duration) {
	setting := symptom.Name
	info, known := countLimits[setting]
	if !known { // the leader has a newer version
		return
	}
	p := Problem{
		Kind:    LimitNear,
		Object:  OnCluster,
		Label:   info.label,
		Setting: setting,
		Remedy:  info.remedy(symptom.InForce),
		Command: command(info.verb),
		id:      setting,
	}
	detail := ": " + symptom.Details + " (" + setting + ")" + prefixed("; ", info.extra)
	f.add(p, age, workloadKinds[LimitNear].state, detail)
}
