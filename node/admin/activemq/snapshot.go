package activemq

import (
	"maps"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/broker/destination"
)

// A snapshot holds the node's destinations and subscriptions in ActiveMQ's terms.
type snapshot struct {
	details        adminapi.Details
	queues, topics []destinationRow // sorted by name
	durables       []durableRow     // sorted by topic
}

// A destinationRow is a queue, or a topic with the combined counters of its subscriptions.
type destinationRow struct {
	adminapi.Queue
	Details adminapi.DestinationDetails
}

// A durableRow is a durable subscription with the counters of its queue.
type durableRow struct {
	adminapi.Subscription // Destination has no "/topic/" prefix
	Counters              adminapi.Queue
}

// Undelivered returns the number of messages that are not in flight.
func (d durableRow) Undelivered() uint64 {
	return d.Depth - min(uint64(d.Counters.Unacked), d.Depth)
}

// takeSnapshot reads the destinations and durable subscriptions of the node. A durable subscription to
// several topics gets one row for each topic. Only the leader has rows, because a follower does not know the consumers.
func (s Source) takeSnapshot() *snapshot {
	snap := &snapshot{details: s.Details()}
	if s.Status().Role != adminapi.RoleLeader {
		return snap
	}
	counters := map[[2]string]adminapi.Queue{} // by client ID and subscription name
	for _, q := range s.Queues() {
		isDurableSubscription := q.Subscription != ""
		if isDurableSubscription {
			counters[[2]string{q.ClientID, q.Subscription}] = q
		} else {
			snap.queues = append(snap.queues, destinationRow{q, snap.details.Queues[q.Name]})
		}
	}
	snap.durables = s.listDurables(counters)
	snap.topics = snap.aggregateTopics()
	return snap
}

// listDurables returns one row for each topic of each durable subscription, sorted by topic. counters is
// keyed by client ID and subscription name.
func (s Source) listDurables(counters map[[2]string]adminapi.Queue) (rows []durableRow) {
	subscriptions, _ := s.Subscriptions() // Subscriptions fails only if this node is not the leader
	for _, sub := range subscriptions {
		if sub.ClientID == "" { // ActiveMQ lists the queue of a virtual topic only as a queue
			continue
		}
		for topic := range strings.SplitSeq(sub.Destination, ",") {
			sub.Destination = strings.TrimPrefix(topic, "/topic/")
			rows = append(rows, durableRow{sub, counters[[2]string{sub.ClientID, sub.Name}]})
		}
	}
	slices.SortStableFunc(rows, func(a, b durableRow) int {
		return strings.Compare(a.Destination, b.Destination)
	})
	return rows
}

// aggregateTopics combines the counters of each topic with those of its subscriptions. As in
// ActiveMQ, the size of a topic is 0, and its consumers include offline durable subscribers and
// matching wildcard subscribers.
func (snap *snapshot) aggregateTopics() (list []destinationRow) {
	topics := map[string]*destinationRow{}
	for name := range snap.details.Topics {
		topics[name] = snap.newTopicRow(name)
	}
	snap.countUnacked(topics)
	for _, d := range snap.durables {
		if topics[d.Destination] == nil {
			topics[d.Destination] = snap.newTopicRow(d.Destination)
		}
		topics[d.Destination].addDurableCounters(d.Counters)
	}

	subscribed := snap.indexSubscribers()
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		for range subscribed.PatternsMatching(name) {
			t.Consumers++
		}
		list = append(list, *t)
	}
	return list
}

// newTopicRow returns a row with the topic's own counters.
func (snap *snapshot) newTopicRow(name string) *destinationRow {
	d := snap.details.Topics[name]
	return &destinationRow{
		Queue: adminapi.Queue{
			Name:             name,
			Enqueued:         d.Published,
			Acked:            d.Delivered,
			Expired:          d.Expired,
			BlockedProducers: d.Blocked,
		},
		Details: d,
	}
}

// countUnacked moves each consumer's unacknowledged messages from Acked to Unacked in the row of its
// topic. Acked starts as the number of deliveries, which includes those messages.
func (snap *snapshot) countUnacked(topics map[string]*destinationRow) {
	for _, c := range snap.details.Consumers {
		// The unacknowledged messages of a composite or wildcard subscription have no single topic.
		if len(c.Topics) != 1 || len(c.Queues) > 0 {
			continue
		}
		if t := topics[c.Topics[0]]; t != nil {
			unacked := min(uint64(c.Unacked), t.Acked)
			t.Unacked += int(unacked)
			t.Acked -= unacked
		}
	}
}

// addDurableCounters includes the counters of a durable subscription in the row of its topic.
func (t *destinationRow) addDurableCounters(c adminapi.Queue) {
	t.Enqueued = max(t.Enqueued, c.Enqueued) // the stored counter includes earlier leadership terms
	t.Bytes = max(t.Bytes, c.Bytes)
	t.Acked += c.Acked
	t.Unacked += c.Unacked
	t.Redelivered += c.Redelivered
	t.Expired += c.Expired
}

// indexSubscribers returns a tree with one entry for each topic name or pattern of each consumer and
// durable subscription.
func (snap *snapshot) indexSubscribers() *destination.Tree[struct{}] {
	var subscribed destination.Tree[struct{}]
	for _, c := range snap.details.Consumers {
		for _, name := range c.Topics {
			subscribed.Add(name, struct{}{})
		}
	}
	for _, d := range snap.durables {
		subscribed.Add(d.Destination, struct{}{})
	}
	return &subscribed
}
