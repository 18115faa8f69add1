package growth

// A workload measures the cost of one operation at two sizes of the broker's state.
type workload struct {
	name         string
	operation    string // the operation whose cost is reported
	state        string // what the size counts
	small, large int
	meter        meter
	batonOnly    bool // the workload uses trial.cluster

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
