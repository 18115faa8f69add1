package broker

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"baton/node/broker/access"
	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/topicindex"
	"baton/node/broker/topicstats"
	"baton/store/record"
)

// topics holds the non-durable subscribers of regular topics.
type topics struct {
	sync.RWMutex
	subscribers topicindex.Table[*topicSubscriber]
}

// A topicSubscriber is a non-durable subscriber. It receives messages only while connected, through
// its own in-memory queue. A subscription to several topics has one topicSubscriber for each. They
// share the queue, which preserves the order of publication.
type topicSubscriber struct {
	*backlog
	session *Session
	options *SubscribeOptions
	topic   destination.Destination // subscribed topic or wildcard
	client  string                  // client ID, name or address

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
	var sender *access.Identity
	if r.from != nil {
		sender = &r.from.user
	}
	each := target{topic: d.String(), original: original, deadline: r.expiryFor(r.b.policyFor(d), m)}
	r.selection = topicindex.Select(m, cmp.Or(original, each.topic), &r.b.evaluations)
	r.queues = r.b.durables.AppendQueues(r.queues, sender, d.Name, &r.selection)
	r.targets = slices.Grow(r.targets, len(r.queues))
	for _, each.queue = range r.queues {
		r.targets = append(r.targets, each)
	}
	r.queues, r.selection = truncate(r.queues), topicindex.Selection{}
	t := &r.b.topics
	limit := topicstats.UnsubscribedMax
	if len(r.targets) > before {
		limit = topicstats.SubscribedMax
	}
	t.RLock()
	defer t.RUnlock()
	if t.subscribers.HasSubscription(d.Name) {
		r.addPublication(publication{to: d, slow: r.b.policyFor(d).SlowSubscriber}, m, original)
		limit = topicstats.SubscribedMax
	}
	r.staged.Attach(r.b.topicStats.CountersFor(d.Name, limit))
}

// eachSubscriber calls f for each subscriber that accepts p. It holds the lock of the subscriber
// list during the calls.
func (b *Broker) eachSubscriber(p *publication, f func(*topicSubscriber)) {
	m := new(topicindex.Select(p.Content, "", &b.evaluations))
	if t := p.tempTopic; t != nil {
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
			subscribers = append(subscribers, &topicSubscriber{backlog: first.backlog, session: s, options: o, topic: from[i], client: first.client, earlier: from[:i]})
		}
		for _, x := range subscribers {
			t.subscribers.Add(x.topic.Name, x, o.Selector)
			s.b.directory.AddReference(x.topic, nil)
		}
	}
	leave := func(*topicSubscriber) {
		for _, x := range subscribers {
			t.subscribers.Remove(x.topic.Name, x, o.Selector)
			s.b.directory.RemoveReference(x.topic)
		}
	}
	return s.newTopicBinding(destination.Join(from), from[0], o, t, join, leave)
}

// newTopicBinding creates a subscriber's in-memory queue. The join and leave callbacks run when the
// binding is opened and closed, with the given lock held.
func (s *Session) newTopicBinding(queueName string, topic destination.Destination, o *SubscribeOptions, lock sync.Locker, join, leave func(*topicSubscriber)) queueBinding {
	q := &backlog{}
	q.dispatcher = s.b.newMemoryQueue(queueName, s.b.cfg.Policies.Lookup(destination.Topic, topic.Name), o.ClientRedelivers, q)
	x := &topicSubscriber{backlog: q, session: s, options: o, topic: topic, client: fmt.Sprintf("%.64s", cmp.Or(s.user.ClientID, s.clientName, s.address, "a subscriber"))}
	q.subscriber = x
	return queueBinding{
		open: func() *dispatcher {
			lock.Lock()
			defer lock.Unlock()
			join(x)
			return q.dispatcher
		},
		close: func() {
			lock.Lock()
			defer lock.Unlock()
			leave(x)
			q.discard()
		},
	}
}
