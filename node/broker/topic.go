package broker

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/node/broker/topicindex"
	"baton/store/record"
)

// topics holds the non-durable topic subscribers and the temporary destinations.
type topics struct {
	sync.RWMutex
	subscribers topicindex.Table[*topicSubscriber]
	temporary   map[string]*temporary // temporary destinations by broker-wide name
	announced   chan struct{}         // closed and replaced when a temporary destination is created
	directory   *directory

	stats topicStats // has its own lock
}

func (t *topics) init(now func() time.Time, dir *directory) {
	t.directory, t.stats.directory = dir, dir
	t.stats.now, t.stats.byName = now, map[string]*topicCounters{}
	t.temporary, t.announced = map[string]*temporary{}, make(chan struct{})
}

// A topicSubscriber is a non-durable subscriber. It receives messages only while connected, through
// its own in-memory queue. A subscription to several topics has one topicSubscriber for each. They
// share the queue, which preserves the order of publication.
type topicSubscriber struct {
	d       *dispatcher
	session *Session
	options *SubscribeOptions
	topic   destination.Destination // subscribed topic or wildcard
	client  string                  // client ID, name or address
	dropped atomic.Uint64

	earlier []destination.Destination // the preceding topics of the subscription
}

func (t *topicSubscriber) acceptsMessage(p *publication, m *topicindex.Selection) bool {
	if t.options.NoLocal && t.session == p.from {
		return false
	}
	if slices.ContainsFunc(t.earlier, func(d destination.Destination) bool { return destination.Matches(d.Name, p.to.Name) }) {
		return false // overlapping patterns must not cause duplicates
	}
	return m.Matches(t.options.Selector)
}

func (r *router) routeToTopic(d destination.Destination, m *record.Message, original string) {
	before := len(r.targets)
	r.targets = r.b.durables.appendTargets(r.targets, r.from, d, m, target{topic: d.String(), original: original, deadline: r.expiryFor(r.b.policyFor(d), m)})
	t := &r.b.topics
	limit := trackedUnsubscribed
	if len(r.targets) > before {
		limit = trackedSubscribed
	}
	t.RLock()
	defer t.RUnlock()
	if t.subscribers.HasSubscription(d.Name) {
		r.addPublication(publication{to: d, slow: r.b.policyFor(d).SlowSubscriber}, m, original)
		limit = trackedSubscribed
	}
	r.staged.Attach(t.stats.countersFor(d.Name, limit))
}

// eachSubscriber calls f for each subscriber that accepts p. It holds the lock of the subscriber
// list during the calls.
func (b *Broker) eachSubscriber(p *publication, f func(*topicSubscriber)) {
	m := new(topicindex.Select(p.Content, "", &b.evaluations))
	if t := p.temp; t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		for sub := range t.subscribers.Candidates(m.Properties) {
			if sub.acceptsMessage(p, m) {
				f(sub)
			}
		}
		return
	}
	b.topics.RLock()
	defer b.topics.RUnlock()
	for sub := range b.topics.subscribers.Candidates(p.to.Name, m) {
		if sub.acceptsMessage(p, m) {
			f(sub)
		}
	}
}

// isRegularTopic reports whether d is a topic other than a temporary topic or an advisory topic.
func isRegularTopic(d destination.Destination) bool {
	return d.Kind == destination.Topic && !advisory.IsTopic(d)
}

// subscribeTopics returns one binding for all regular topics of a subscription. Its queue has the
// policy of the first topic.
func (s *Session) subscribeTopics(o *SubscribeOptions) queueBinding {
	t := &s.b.topics
	from := slices.DeleteFunc(slices.Clone(o.From), func(d destination.Destination) bool { return !isRegularTopic(d) })
	var subscribers []*topicSubscriber
	join := func(first *topicSubscriber) {
		subscribers = []*topicSubscriber{first}
		for i := 1; i < len(from); i++ {
			subscribers = append(subscribers, &topicSubscriber{d: first.d, session: s, options: o, topic: from[i], client: first.client, earlier: from[:i]})
		}
		for _, x := range subscribers {
			t.subscribers.Add(x.topic.Name, x, o.Selector)
			t.directory.addReference(x.topic, nil)
		}
	}
	leave := func(*topicSubscriber) {
		for _, x := range subscribers {
			t.subscribers.Remove(x.topic.Name, x, o.Selector)
			t.directory.removeReference(x.topic)
		}
	}
	return s.newTopicBinding(destination.Join(from), from[0], o, t, join, leave)
}

// newTopicBinding creates a subscriber's in-memory queue. The join and leave callbacks run when the
// binding is opened and closed, with the given lock held.
func (s *Session) newTopicBinding(queueName string, topic destination.Destination, o *SubscribeOptions, lock sync.Locker, join, leave func(*topicSubscriber)) queueBinding {
	q := s.b.newMemoryQueue(queueName, s.b.cfg.Policies.Lookup(destination.Topic, topic.Name), &queue.Memory{ReleaseDelivered: o.ClientRedelivers})
	x := &topicSubscriber{d: q, session: s, options: o, topic: topic, client: fmt.Sprintf("%.64s", cmp.Or(s.user.ClientID, s.clientName, s.address, "a subscriber"))}
	q.subscriber = x
	return queueBinding{
		open: func() *dispatcher {
			lock.Lock()
			defer lock.Unlock()
			join(x)
			return q
		},
		close: func() {
			lock.Lock()
			defer lock.Unlock()
			leave(x)
			q.discardQueue()
		},
	}
}
