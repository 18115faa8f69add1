package broker

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
)

// producerTable counts the producers that clients have declared. No lock is taken under mu.
type producerTable struct {
	mu            sync.Mutex
	total         int
	byDestination map[destination.Destination]int
}

func (t *producerTable) adjustCounts(to []destination.Destination, delta int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.total += delta; t.byDestination == nil {
		t.byDestination = map[destination.Destination]int{}
	}
	for _, d := range to {
		if t.byDestination[d] += delta; t.byDestination[d] == 0 {
			delete(t.byDestination, d)
		}
	}
}

// AddProducer counts a producer for monitoring. As in ActiveMQ, the producer creates its queues and
// topics, and prevents their automatic removal. The list of destinations is empty for a producer
// without a fixed destination. AddProducer does not retain the list. The caller must call remove
// exactly once.
func (b *Broker) AddProducer(to []destination.Destination) (remove func()) {
	to = slices.Clone(to)
	var queues []*dispatcher
	for i := range to {
		to[i].Name = strings.Clone(to[i].Name)
		switch d := to[i]; {
		case d.Kind == destination.Topic:
			b.directory.addReference(d, nil)
		case d.Kind == destination.Queue && !d.Pattern:
			queues = append(queues, b.queues.attachProducer(d.Name))
		}
	}
	b.producers.adjustCounts(to, 1)
	return func() {
		b.producers.adjustCounts(to, -1)
		for _, d := range to {
			if d.Kind == destination.Topic {
				b.directory.removeReference(d)
			}
		}
		for _, d := range queues {
			b.queues.detachProducer(d)
		}
	}
}

// Details returns the statistics of all destinations and non-durable subscriptions. It leaves
// Connections at zero.
func (a *Admin) Details() adminapi.Details {
	b := a.b
	b.producers.mu.Lock()
	producers, total := maps.Clone(b.producers.byDestination), b.producers.total
	b.producers.mu.Unlock()
	out := adminapi.Details{Queues: map[string]adminapi.DestinationDetails{}, Topics: b.describeTopics(producers), Producers: total}
	consumers := consumerRows{}
	a.queues.loadAll()
	for _, d := range a.queues.loadedQueues() {
		if !destination.Internal(d.name) {
			out.Queues[d.name] = adminapi.DestinationDetails{Producers: producers[destination.QueueNamed(d.name)], Memory: d.measureMemory(), Waits: d.readWaits()}
			consumers.addQueue(d)
		}
	}
	for _, sub := range b.topics.listSubscribers() {
		if sub.topic.Temporary() {
			continue
		}
		if sub == sub.d.subscriber { // the topics of one subscription share the queue
			consumers.addQueue(sub.d)
		}
		if topic, exists := out.Topics[sub.topic.Name]; exists { // a wildcard is not a topic
			used := sub.d.measureMemory()
			topic.Memory = adminapi.Utilization{Used: topic.Memory.Used + used.Used, Limit: used.Limit}
			topic.Blocked += sub.d.countWaiters()
			out.Topics[sub.topic.Name] = topic
		}
	}
	for _, c := range consumers {
		out.Consumers = append(out.Consumers, *c)
	}
	slices.SortFunc(out.Consumers, func(x, y adminapi.ConsumerDetails) int { return cmp.Compare(x.ID, y.ID) })
	return out
}

// describeTopics returns the counters of all existing topics.
func (b *Broker) describeTopics(producers map[destination.Destination]int) map[string]adminapi.DestinationDetails {
	topics := map[string]adminapi.DestinationDetails{}
	for _, name := range b.directory.listNames(destination.Topic) {
		topics[name] = adminapi.DestinationDetails{Producers: producers[destination.TopicNamed(name)], Memory: adminapi.Utilization{Limit: b.inMemory.Max}}
	}
	b.topics.stats.forEach(func(name string, c *topicCounters) {
		if topic, exists := topics[name]; exists {
			c.mu.Lock()
			defer c.mu.Unlock()
			topic.Published, topic.Expired, topic.Delivered, topic.Waits = c.published.Load(), c.expired.Load(), c.nonDurable, adminapi.Waits(c.waits)
			topic.AverageSize = c.bytes / max(c.delivered.Load(), 1)
			topics[name] = topic
		}
	})
	return topics
}

// measureMemory returns the bytes that count against the queue's size limit. For a queue without
// that limit, it returns the queue's part of the shared cache or topic memory.
func (d *dispatcher) measureMemory() adminapi.Utilization {
	if limit := d.policy.Limits.Bytes; limit > 0 && !d.inMemory {
		d.flow.Lock()
		defer d.flow.Unlock()
		_, bytes := d.indexedUsage()
		return adminapi.Utilization{Used: bytes, Limit: limit}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	used, budget := d.queue.MemoryUsage()
	return adminapi.Utilization{Used: used, Limit: budget.Max}
}

func (d *dispatcher) readWaits() adminapi.Waits {
	d.mu.Lock()
	defer d.mu.Unlock()
	return adminapi.Waits(d.queue.Waits)
}

func (d *dispatcher) countWaiters() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.waiters)
}

// consumerRows collects [adminapi.Details.Consumers].
type consumerRows map[*Subscription]*adminapi.ConsumerDetails

// addQueue adds the statistics of a queue's consumers to the rows of their subscriptions.
func (rows consumerRows) addQueue(d *dispatcher) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.queue.Consumers() {
		sub := c.Data.(*queueConsumer).sub
		if rows[sub] == nil {
			rows[sub] = sub.describeOptions()
		}
		row := rows[sub]
		unacked, _ := c.Unsettled()
		row.Delivered, row.Unacked = row.Delivered+c.Delivered(), row.Unacked+unacked
		if d.subscriber != nil {
			row.Backlog += max(d.queue.InMemoryCount()-unacked, 0)
			row.Dropped += d.subscriber.dropped.Load()
		}
	}
}

// describeOptions describes a subscription without its statistics.
func (c *Subscription) describeOptions() *adminapi.ConsumerDetails {
	o := c.options
	row := &adminapi.ConsumerDetails{ID: c.number, Client: cmp.Or(c.clientName, c.clientAddress), User: c.user,
		Prefetch: int(c.prefetch.Load()), Exclusive: o.Exclusive, NoLocal: o.NoLocal}
	if o.Selector != nil {
		row.Selector = o.Selector.String()
	}
	for _, d := range o.From {
		switch d.Kind {
		case destination.Queue:
			row.Queues = append(row.Queues, d.Name)
		case destination.Topic:
			row.Topics = append(row.Topics, d.Name)
		}
	}
	return row
}
