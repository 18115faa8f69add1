package broker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/problem"
	"baton/node/broker/destination"
	"baton/node/broker/logsummary"
	"baton/node/broker/message"
	"baton/node/broker/queue"
)

// Limits on the size of the table of topic counters. A new topic is added only below the limit that
// applies to it. Topics without subscribers have the lowest limit, and topics that drop messages
// have the highest. Unimportant topics therefore cannot fill the table.
const (
	trackedUnsubscribed = 1000
	trackedSubscribed   = 2000
	// TopicsMax is the maximum number of topics that have their own counters. Further topics are
	// counted under [adminapi.OtherTopics].
	TopicsMax = 3000
)

// topicIdleTime is the minimum time without messages after which a full table evicts a topic.
const topicIdleTime = 5 * time.Minute

type topicCounters struct {
	published, delivered, dropped atomic.Uint64
	lastDrop                      atomic.Pointer[adminapi.TopicDrop]
	swept                         uint64        // sum of the counters at the last sweep; guarded by topicStats.mu
	expired                       atomic.Uint64 // the dropped messages that had expired

	mu         sync.Mutex // guards the fields below
	nonDurable uint64     // first deliveries to non-durable subscribers
	bytes      uint64     // total size of all deliveries
	waits      queue.Waits
}

// End counts one published message when its proposal completes.
func (c *topicCounters) End(o Outcome) {
	if o.Stored() {
		c.published.Add(1)
	}
}

func (c *topicCounters) countDelivery(d *dispatcher, x *queue.Delivery) {
	c.delivered.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waits.Add(x.Waited)
	c.bytes += uint64(x.Size)
	if d.subscriber != nil && !x.Redelivered {
		c.nonDurable++
	}
}

func (c *topicCounters) sum() uint64 {
	return c.published.Load() + c.delivered.Load() + c.dropped.Load()
}

// topicStats holds the counters of at most TopicsMax topics. Each entry is a reference in the
// directory.
type topicStats struct {
	now              func() time.Time
	directory        *directory
	temporary, other topicCounters

	mu        sync.RWMutex
	byName    map[string]*topicCounters
	nextSweep time.Time
}

// countersFor returns the counters of a topic. It adds the topic if the table has fewer entries
// than the limit.
func (s *topicStats) countersFor(topic string, limit int) *topicCounters {
	s.mu.RLock()
	c := s.byName[topic]
	full := c == nil && len(s.byName) >= limit && s.now().Before(s.nextSweep)
	s.mu.RUnlock()
	switch {
	case c != nil:
		return c
	case full:
		return &s.other
	}
	if _, err := destination.CheckName(topic); err != nil { // the admin API can set the header that names the topic
		return &s.other
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c = s.byName[topic]; c != nil {
		return c
	}
	if now := s.now(); len(s.byName) >= limit && !now.Before(s.nextSweep) {
		s.nextSweep = now.Add(topicIdleTime)
		maps.DeleteFunc(s.byName, func(name string, c *topicCounters) bool {
			before := c.swept
			c.swept = c.sum() + 1 // never 0, so that a new topic survives its first sweep
			if c.swept == before {
				s.directory.removeReference(destination.TopicNamed(name))
			}
			return c.swept == before
		})
	}
	if len(s.byName) >= limit {
		return &s.other
	}
	c, topic = &topicCounters{}, strings.Clone(topic)
	s.byName[topic] = c
	s.directory.addReference(destination.TopicNamed(topic), nil)
	return c
}

// removeTopic removes the counters of a topic, if it has any.
func (s *topicStats) removeTopic(topic string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName[topic] != nil {
		delete(s.byName, topic)
		s.directory.removeReference(destination.TopicNamed(topic))
	}
}

// countDelivery counts a delivery from d if the message was published to a topic.
func (s *topicStats) countDelivery(d *dispatcher, x *queue.Delivery) {
	if topic, ok := message.TopicOf(x.Content); ok && d.advisories == nil {
		s.countersFor(topic, trackedSubscribed).countDelivery(d, x)
	} else if d.subscriber != nil {
		s.temporary.delivered.Add(1)
	}
}

// countDrop counts a dropped message of a regular or temporary topic.
func (s *topicStats) countDrop(topic destination.Destination, subscriber, reason string) {
	c := &s.temporary
	if !topic.Temporary() {
		c = s.countersFor(topic.Name, TopicsMax)
	}
	c.lastDrop.Store(&adminapi.TopicDrop{At: s.now(), Subscriber: subscriber, Reason: fmt.Sprintf("%.*s", logsummary.ReasonMax, reason)})
	c.dropped.Add(1)
	if reason == queue.Expired {
		c.expired.Add(1)
	}
}

// countDrop counts a message that was dropped from the subscriber's backlog, and reports an overflow
// to the problem list.
func (t *topicSubscriber) countDrop(drop queue.Drop) {
	topic := t.topic
	if name, ok := message.TopicOf(drop.Content); ok {
		topic.Name = name
	}
	t.dropped.Add(1)
	t.session.b.topics.stats.countDrop(topic, t.client, drop.Reason)
	if b := t.session.b; !topic.Temporary() && queue.IsOverflow(drop.Reason) {
		b.workload.addLoss(b.cfg.Now(), problem.Loss{Kind: problem.TopicDropping, Name: topic.Name, Reason: t.client + " is too slow"})
	}
}

// TopicCounters calls f with the published and delivered totals of each entry of [Admin.Topics]
// that has counters. f must not call the broker.
func (a *Admin) TopicCounters(f func(name string, published, delivered uint64)) {
	a.b.topics.stats.forEach(func(name string, c *topicCounters) { f(name, c.published.Load(), c.delivered.Load()) })
}

func (s *topicStats) forEach(f func(name string, c *topicCounters)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	visit := func(name string, c *topicCounters) {
		if c.sum() > 0 {
			f(name, c)
		}
	}
	for name, c := range s.byName {
		visit(name, c)
	}
	visit(adminapi.TemporaryTopics, &s.temporary)
	visit(adminapi.OtherTopics, &s.other)
}

// topicRows collects the result of [Admin.Topics].
type topicRows map[string]*adminapi.Topic

func (rows topicRows) findOrAdd(name string) *adminapi.Topic {
	if rows[name] == nil {
		wildcard, _ := destination.CheckName(name) // the combined entries are not valid names
		rows[name] = &adminapi.Topic{Name: name, Wildcard: wildcard}
	}
	return rows[name]
}

func (rows topicRows) addSubscription(name string, s adminapi.TopicSubscription) {
	row := rows.findOrAdd(name)
	row.Subscriptions = append(row.Subscriptions, s)
	row.Backlog += s.Backlog
	if s.Connected {
		row.Subscribers++
	}
	if s.Durable != "" {
		row.Durable++
	}
}

// Topics returns the statistics of each existing topic and each subscribed wildcard, sorted by name.
// It leaves the rates at zero.
func (a *Admin) Topics() []adminapi.Topic {
	rows := topicRows{}
	for _, name := range a.b.directory.listNames(destination.Topic) {
		rows.findOrAdd(name)
	}
	a.b.topics.stats.forEach(func(name string, c *topicCounters) {
		row := rows.findOrAdd(name)
		row.Published, row.Delivered, row.Dropped, row.LastDrop = c.published.Load(), c.delivered.Load(), c.dropped.Load(), c.lastDrop.Load()
	})
	for _, sub := range a.b.topics.listSubscribers() {
		rows.addSubscription(sub.listedName(), sub.describe())
	}
	for _, d := range a.DurableSubscriptions() {
		for topic := range strings.SplitSeq(d.Destination, ",") {
			rows.addSubscription(strings.TrimPrefix(topic, destination.TopicPrefix),
				adminapi.TopicSubscription{Client: d.ClientID, Durable: d.Name, Selector: d.Selector, Connected: d.Consumers > 0, Backlog: d.Depth})
		}
	}
	var wildcards destination.Tree[*adminapi.Topic]
	for name, row := range rows {
		if row.Wildcard {
			wildcards.Add(name, row)
		}
	}
	list := make([]adminapi.Topic, 0, len(rows))
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		row := *rows[name]
		if !row.Wildcard && name != adminapi.TemporaryTopics && name != adminapi.OtherTopics {
			for w := range wildcards.PatternsMatching(name) {
				row.Subscribers, row.Durable, row.Backlog = row.Subscribers+w.Subscribers, row.Durable+w.Durable, row.Backlog+w.Backlog
			}
		}
		slices.SortStableFunc(row.Subscriptions, func(x, y adminapi.TopicSubscription) int {
			return cmp.Or(cmp.Compare(x.Client, y.Client), cmp.Compare(x.Durable, y.Durable))
		})
		list = append(list, row)
	}
	return list
}

// listSubscribers returns the non-durable subscribers of all regular and temporary topics.
func (t *topics) listSubscribers() []*topicSubscriber {
	t.RLock()
	list := t.subscribers.All()
	temporaries := slices.Collect(maps.Values(t.temporary))
	t.RUnlock()
	for _, x := range temporaries {
		x.mu.Lock()
		list = append(list, x.subscribers.All()...)
		x.mu.Unlock()
	}
	return list
}

// listedName returns the name of the subscriber's topic in the admin API. It hides the name of a
// temporary topic; see [adminapi.TemporaryTopics].
func (t *topicSubscriber) listedName() string {
	if t.topic.Temporary() {
		return adminapi.TemporaryTopics
	}
	return t.topic.Name
}

func (t *topicSubscriber) describe() adminapi.TopicSubscription {
	s := adminapi.TopicSubscription{Client: t.client, Connected: true, Dropped: t.d.subscriber.dropped.Load()}
	if t.options.Selector != nil {
		s.Selector = t.options.Selector.String()
	}
	t.d.mu.Lock()
	defer t.d.mu.Unlock()
	s.Backlog = uint64(t.d.queue.InMemoryCount())
	return s
}
