package broker

import (
	"fmt"

	"baton/node/broker/destination"
	"baton/node/broker/proposal"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/node/broker/topicindex"
	"baton/store/record"
)

// This file applies the routes of Config.Routes. Package route has the rules.

// followRoutes adds each destination that a message reaches through routes. original is the
// original destination header for the destinations that the producer named.
func (r *router) followRoutes(to []destination.Destination, m *record.Message, original string) error {
	r.env.Selection = topicindex.Select(m, "", &r.b.evaluations)
	hops, err := r.resolver.Resolve(r.b.cfg.Routes, to, &r.env)
	r.env.Selection = topicindex.Selection{}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDestination, err)
	}
	var from destination.Destination
	for _, h := range hops {
		if h.From != from { // the hops without a source come first
			from, original = h.From, h.From.String()
		}
		if h.To.Kind == destination.Topic && (h.Forwarded || !h.Deliver) {
			counters := r.b.topics.stats.countersFor(h.To.Name, trackedSubscribed)
			if !h.Deliver { // otherwise routeToTopic counts the message
				r.staged.Attach(counters)
			}
		}
		if err := r.addHop(h, m, original); err != nil {
			return err
		}
	}
	return nil
}

// addHop adds the queue or the subscribers of one destination that a message reaches.
func (r *router) addHop(h route.Hop, m *record.Message, original string) error {
	switch {
	case h.Dropped():
		r.staged.Attach(proposal.ResourceFunc(func(o Outcome) { r.b.countUnrouted(h.To, o) }))
	case h.Deliver:
		return r.addDestination(h.To, m, original)
	}
	return nil
}

// countUnrouted counts and logs a message that a forward-only route has dropped, unless its send
// failed or was rolled back.
func (b *Broker) countUnrouted(from destination.Destination, o Outcome) {
	if o.Stored() {
		b.unrouted.Add(1)
		b.dropLog.Add(from.String(), "the route is forward-only, and none of its targets selects the message")
	}
}

// routeEnvironment implements route.Environment for one message.
type routeEnvironment struct {
	topicindex.Selection
	b      *Broker
	queues []string // result of GroupQueues; reused
}

func (e *routeEnvironment) Selects(s *selector.Selector, source destination.Destination) bool {
	e.SetSource(source)
	return e.Matches(s)
}

func (e *routeEnvironment) GroupQueues(t *route.Target, topic string) []string {
	ds := e.b.durables
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	e.queues = e.queues[:0]
	if t.SelectorAware() {
		e.SetSource(destination.TopicNamed(topic))
	}
	for g := range ds.groups[t].PatternsMatching(topic) {
		if !t.SelectorAware() || e.b.selectors.selects(g.Queue, &e.Selection) {
			e.queues = append(e.queues, g.Queue)
		}
	}
	return e.queues
}

// groupRecord returns the record that subscribes a consumer group, or false if the queue name does
// not name a group.
//
// The record only states that the group exists. Each leader derives the group's topics from the
// queue name and its own routes, so a changed route needs no migration.
func (b *Broker) groupRecord(queue string) (record.Subscribe, bool) {
	groups := b.cfg.Routes.Groups(queue)
	if len(groups) == 0 {
		return record.Subscribe{}, false
	}
	s := record.Subscribe{Name: queue, Destination: groups[0].Topic}
	for _, g := range groups {
		if g.SelectorAware() {
			s.SelectorAware = true
		}
	}
	return s, true
}

// joinGroup subscribes the queue of a consumer group to its topics, and ignores other destinations.
// As in ActiveMQ, the subscription starts when a client first consumes from or sends to the queue.
// It returns the errors of ensureSubscription.
func (ds *durables) joinGroup(s *Session, d destination.Destination) (err error) {
	if d.Kind != destination.Queue {
		return nil
	}
	if want, ok := ds.b.groupRecord(d.Name); ok {
		_, err = ds.ensureSubscription(s, want)
	}
	return err
}

// joinsGroup reports whether a consumer of d belongs to the consumer group of that name. For a
// migration, a pattern only selects the existing queues.
func (s *Session) joinsGroup(d destination.Destination) bool {
	return d.Kind == destination.Queue && !(d.Pattern && s.router.migrating) && len(s.b.cfg.Routes.Groups(d.Name)) > 0
}

// addMember prevents the removal of the consumer groups that a new consumer names, until
// removeMember is called. It must precede joinGroup.
func (ds *durables) addMember(sub *Subscription) {
	for _, d := range sub.options.From {
		if sub.session.joinsGroup(d) {
			sub.groups = append(sub.groups, d.Name)
			ds.mu.Lock()
			ds.members[d.Name]++
			ds.mu.Unlock()
		}
	}
}

// removeMember reverses addMember. It is idempotent.
func (ds *durables) removeMember(sub *Subscription) {
	for _, name := range sub.groups {
		ds.mu.Lock()
		if ds.members[name]--; ds.members[name] == 0 {
			delete(ds.members, name)
		}
		if d := ds.byID[durableID{name: name}]; d != nil {
			d.idleTimer.restart()
		}
		ds.mu.Unlock()
	}
	sub.groups = nil
}

// indexSubscription makes a subscription receive messages. The caller holds ds.mu.
func (ds *durables) indexSubscription(d *durable) {
	if d.ClientID != "" {
		for _, topic := range d.topics {
			ds.byTopic.Add(topic.Name, d, d.selector)
		}
	}
	for _, g := range d.groups {
		ds.groups[g.Target].Add(g.Topic, g)
	}
}

// unindexSubscription reverses indexSubscription.
func (ds *durables) unindexSubscription(d *durable) {
	if d.ClientID != "" {
		for _, topic := range d.topics {
			ds.byTopic.Remove(topic.Name, d, d.selector)
		}
	}
	for _, g := range d.groups {
		ds.groups[g.Target].Remove(g.Topic, g)
	}
}

// warnUnroutedGroups logs the stored consumer groups that no route serves any longer.
func (ds *durables) warnUnroutedGroups() {
	count, example := 0, ""
	for _, d := range ds.byID {
		if d.ClientID == "" && len(d.groups) == 0 {
			count, example = count+1, d.Name
		}
	}
	if count > 0 {
		ds.b.cfg.Logger.Warn("consumer groups match no route; their queues are kept but get no new messages", "count", count, "example", example)
	}
}

// routedOrigin returns the queue to which a retry would move m, and whether that queue has a route.
func (b *Broker) routedOrigin(m *record.Message) (origin destination.Destination, routed bool) {
	origin = destination.QueueNamed(b.originalQueue(m))
	return origin, origin.Name != "" && b.cfg.Routes.Matches(origin)
}
