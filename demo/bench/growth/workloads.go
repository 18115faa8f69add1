package growth

// A workload measures the cost of one operation at two sizes of the broker's state.
type workload struct {
	name         string
	operation    string // the operation whose cost is reported
	state        string // what the size counts
	small, large int
	meter        meter
	batonOnly    bool // the workload needs trial.cluster or other properties of Baton
	login        bool // the cluster requires authentication

	// run builds state of size n on a new broker, and returns the cost of one operation. It
	// usually ends with trial.measure or trial.measureRepeated.
	run func(t *trial, n int) (float64, error)
}

var workloads = []workload{
	{name: "fanout", operation: "16 KiB message", state: "durable subscriptions", small: 1, large: 200, meter: bytesWritten, run: runFanOut},
	{name: "reply", operation: "reply", state: "unclaimed replies", small: 100, large: 20_000, meter: cpuTime, run: runReply},
	{name: "selectors", operation: "message", state: "consumers with selectors", small: 5, large: 500, meter: cpuTime, run: runSelectors},
	{name: "groups", operation: "message", state: "message groups", small: 10, large: 10_000, meter: cpuTime, run: runGroups},
	{name: "scheduled", operation: "delayed message", state: "scheduled messages", small: 100, large: 200_000, meter: cpuTime, run: runScheduled},
	{name: "queues", operation: "message", state: "idle queues", small: 1000, large: 100_000, meter: cpuTime, batonOnly: true, run: runIdleQueues},
	{name: "failover-queues", operation: "failover", state: "queues", small: 1000, large: 100_000, meter: elapsedTime, batonOnly: true, run: failoverAfter(createQueues)},
	{name: "failover-durables", operation: "failover", state: "durable subscriptions", small: 100, large: 10_000, meter: elapsedTime, batonOnly: true, run: failoverAfter(createDurables)},
	{name: "failover-scheduled", operation: "failover", state: "scheduled messages", small: 2000, large: 200_000, meter: elapsedTime, batonOnly: true, run: failoverAfter(createScheduled)},

	{name: "wildcard-topics", operation: "message", state: "other wildcard subscriptions", small: 100, large: 10_000, meter: cpuTime, run: runWildcards("/topic/", false)},
	{name: "wildcard-durables", operation: "message", state: "other durable wildcard subscriptions", small: 100, large: 10_000, meter: cpuTime, run: runWildcards("/topic/", true)},
	{name: "wildcard-queues", operation: "message", state: "other wildcard consumers", small: 100, large: 10_000, meter: cpuTime, run: runWildcards("/queue/", false)},
	{name: "wildcard-subscribe", operation: "subscription", state: "other queues", small: 100, large: 10_000, meter: cpuTime, run: runWildcardSubscribe},
	{name: "wildcard-idle", operation: "message", state: "idle queues of the consumer", small: 100, large: 10_000, meter: cpuTime, run: runWildcardIdle},
	{name: "wildcard-pull", operation: "pulled message", state: "idle queues of the consumer", small: 100, large: 10_000, meter: cpuTime, batonOnly: true, run: runWildcardPull},

	{name: "expiry", operation: "expired message", state: "expiring messages", small: 2000, large: 200_000, meter: cpuTime, batonOnly: true, run: runExpiry},
	{name: "expiry-backlog", operation: "expired message", state: "other messages", small: 1000, large: 100_000, meter: cpuTime, batonOnly: true, run: runExpiryBacklog},
	{name: "expiry-send-delay", operation: "message to another queue", state: "expiring messages", small: 1000, large: 100_000, meter: elapsedTime, batonOnly: true, run: runExpiryDelay(false)},
	{name: "expiry-schedule-delay", operation: "scheduled message", state: "expiring messages", small: 1000, large: 100_000, meter: elapsedTime, batonOnly: true, run: runExpiryDelay(true)},
	{name: "expiry-consumed", operation: "delayed message", state: "consumed messages with an expiry", small: 1000, large: 100_000, meter: cpuTime, batonOnly: true, run: runConsumedExpiry},
	{name: "expiry-overdue", operation: "message that arrives expired", state: "earlier expired messages", small: 1000, large: 100_000, meter: cpuTime, batonOnly: true, run: runOverdue},

	shortLivedWorkload("backlog", "queued messages", 100_000, shortLived{setUp: (*trial).addBacklog}),
	shortLivedWorkload("prefetch", "queued messages", 1000, shortLived{setUp: (*trial).addBacklog, prefetch: defaultPrefetch}),
	shortLivedWorkload("prefetch-deep", "queued messages", 100_000, shortLived{setUp: (*trial).addBacklog, prefetch: defaultPrefetch}),
	shortLivedWorkload("requeued", "requeued messages", 100_000, shortLived{setUp: (*trial).addRequeuedBacklog, prefetch: 10}),
	shortLivedWorkload("queues", "other queues", 10_000, shortLived{setUp: (*trial).addQueues}),
	shortLivedWorkload("consumers", "consumers of other queues", 10_000, shortLived{setUp: (*trial).addOtherConsumers}),
	shortLivedWorkload("busy", "busy consumers of the queue", 10_000, shortLived{setUp: (*trial).addBusyConsumers}),
	shortLivedWorkload("connections", "other connections", 5000, shortLived{setUp: (*trial).addConnections}),
	shortLivedWorkload("login", "other connections", 5000, shortLived{setUp: (*trial).addConnections, login: true}),
	shortLivedWorkload("openwire-login", "other connections", 5000, shortLived{setUp: (*trial).addOpenWireConnections, openWire: true, login: true}),
	shortLivedWorkload("openwire-backlog", "queued messages", 100_000, shortLived{setUp: (*trial).addBacklog, openWire: true, prefetch: defaultPrefetch}),
	shortLivedWorkload("openwire-temporary", "temporary queues", 1000, shortLived{setUp: (*trial).addTemporaryQueues, openWire: true}),
}

// activeMQPolicies changes the defaults with which ActiveMQ cannot run a workload. Its selectors
// see only the first maxPageSize messages of a queue, 200 by default. Its default group map keeps
// only 1,024 groups.
const activeMQPolicies = `
<policyEntry queue="reply" maxPageSize="25000"/>
<policyEntry queue="groups"><messageGroupMapFactory><simpleMessageGroupMapFactory/></messageGroupMapFactory></policyEntry>`

// Names returns the names of all workloads.
func Names() (names []string) {
	for _, w := range workloads {
		names = append(names, w.name)
	}
	return names
}
