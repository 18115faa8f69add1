package adminapi

// Details holds the leader's statistics that only the ActiveMQ-compatible endpoints report. It is
// not part of the JSON API. Its counters start at zero when a node becomes leader. A follower has
// the zero value.
type Details struct {
	Queues map[string]DestinationDetails // by name; without the queues of durable subscriptions
	Topics map[string]DestinationDetails // by name; without temporary topics
	// Consumers lists the non-durable subscriptions to queues and topics, sorted by ID.
	Consumers   []ConsumerDetails
	Producers   int    // open JMS producers
	Connections uint64 // accepted connections
}

// DestinationDetails holds the statistics of a queue or topic.
type DestinationDetails struct {
	Producers int         // open JMS producers that name this destination
	Waits     Waits       // times from a message's timestamp to its deliveries
	Memory    Utilization // bytes that the destination holds, and the limit that they count against

	// These fields are set only for a topic.
	Published   uint64 // confirmed sends
	Delivered   uint64 // first deliveries to non-durable subscribers
	Blocked     int    // senders that wait for a slow subscriber
	AverageSize uint64 // mean size of the delivered messages in bytes
	Expired     uint64 // messages that expired in the backlog of a non-durable subscriber
}

// Waits summarizes a series of durations in milliseconds. The zero value is an empty series.
type Waits struct{ Count, Sum, Min, Max int64 }

// Average returns the mean duration, or 0 for an empty series.
func (w Waits) Average() float64 { return float64(w.Sum) / float64(max(w.Count, 1)) }

// ConsumerDetails describes a non-durable subscription.
type ConsumerDetails struct {
	ID             uint64   // unique within the leadership term
	Client, User   string   // Client is the client's ID, name or address
	Queues, Topics []string // subscribed names and wildcards; at least one list is not empty
	Selector       string
	Prefetch       int

	Exclusive, NoLocal bool

	Delivered uint64 // total number of deliveries
	Unacked   int    // delivered but unacknowledged messages
	Backlog   int    // topic messages that are not delivered yet
	Dropped   uint64 // topic messages that were dropped from the backlog
}
