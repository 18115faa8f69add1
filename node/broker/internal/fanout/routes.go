package fanout

import (
	"fmt"
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/topicindex"
	"baton/node/broker/internal/topicstats"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/store/record"
)

// This file applies the routes of Config.Routes. Package route has the rules.

// followRoutes adds each destination that a message reaches through routes. original is the
// original destination header for the destinations that the producer named.
func (r *Router) followRoutes(to []destination.Destination, m *record.Message, original string) error {
	r.env.Selection = topicindex.Select(m, "", &r.hub.Evaluations)
	hops, err := r.resolver.Resolve(r.hub.Config.Routes, to, &r.env)
	r.env.Selection = topicindex.Selection{} // the router must not retain the message
	if err != nil {
		return fmt.Errorf("%w: %w", brokererr.ErrDestination, err)
	}

	var from destination.Destination
	for _, hop := range hops {
		// The hops that the producer named come first and have no source, so they keep the caller's header.
		// For each later hop, the header names the source of its route.
		if hop.From != from {
			from = hop.From
			original = hop.From.String()
		}
		usesRoute := hop.Forwarded || !hop.Deliver
		if hop.To.Kind == destination.Topic && usesRoute {
			// A route counts as a subscriber, so the larger limit on topic counters applies.
			counters := r.hub.TopicStats.CountersFor(hop.To.Name, topicstats.SubscribedMax)
			if !hop.Deliver { // otherwise routeToTopic counts the message
				r.staged.Attach(counters)
			}
		}
		if err := r.addHop(hop, m, original); err != nil {
			return err
		}
	}
	return nil
}

// addHop adds the queue or the subscribers of one destination that a message reaches. If a forward-only route
// drops the message, the drop is counted when the send is stored. A hop that only forwards adds nothing.
func (r *Router) addHop(hop route.Hop, m *record.Message, original string) error {
	switch {
	case hop.Dropped():
		r.staged.Attach(proposal.ResourceFunc(func(o proposal.Outcome) { r.gate.countUnrouted(hop.To, o) }))
	case hop.Deliver:
		if err := r.addDestination(hop.To, m, original); err != nil {
			return err
		}
		if hop.Undecided != nil {
			r.markUndecided(&r.targets[len(r.targets)-1], hop.Undecided)
		}
	}
	return nil
}

// Limits on the undecided selectors that the copies of one message store, in bytes.
const (
	groupMarkMax  = 16 << 10 // for one consumer group
	groupMarksMax = 1 << 20  // for all consumer groups
)

// markUndecided marks the copy for a consumer group as unfiltered. Beyond the limits, the copy counts as selected.
func (r *Router) markUndecided(t *target, selectors []string) {
	size := 0
	for _, text := range selectors {
		size += len(text)
	}
	if size > groupMarkMax || r.markBytes >= groupMarksMax {
		return
	}
	mark := queue.GroupMark(selectors)
	r.markBytes += len(mark.Value)
	if len(mark.Value) <= record.MaxStringSize { // escapes can make the value four times as long
		t.groupMark = &mark
		r.copyBytes += len(mark.Value)
	}
}

// countUnrouted counts and logs a message that a forward-only route has dropped, unless its send
// failed or was rolled back.
func (g *Gate) countUnrouted(from destination.Destination, o proposal.Outcome) {
	if o.Stored() {
		g.unrouted.Add(1)
		g.hub.DropLog.Add(from.String(), "the route is forward-only, and none of its targets selects the message")
	}
}

// routeEnvironment implements route.Environment for one message.
type routeEnvironment struct {
	topicindex.Selection
	hub    *dispatch.Hub
	view   *durable.View      // nil except for a Commit
	queues []route.GroupQueue // result of GroupQueues; reused
}

func (e *routeEnvironment) Selects(s *selector.Selector, source destination.Destination) bool {
	e.SetSource(source)
	return e.MatchesConfigured(s)
}

func (e *routeEnvironment) GroupQueues(t *route.Target, topic string) []route.GroupQueue {
	e.queues = e.hub.Durables.GroupQueues(e.view, e.queues, t, topic, &e.Selection)
	return e.queues
}

// RoutedOrigin returns the queue to which a retry would move m, and whether that queue has a route.
func (g *Gate) RoutedOrigin(m *record.Message) (origin destination.Destination, routed bool) {
	origin = destination.QueueNamed(OriginalQueueName(m))
	return origin, origin.Name != "" && g.hub.Config.Routes.Matches(origin)
}

// WithRouteTargets returns the destinations, followed by those that m reaches through routes.
func (r *Router) WithRouteTargets(to []destination.Destination, m *record.Message) []destination.Destination {
	r.env.Selection = topicindex.Select(m, "", &r.hub.Evaluations)
	hops, _ := r.resolver.Resolve(r.hub.Config.Routes, to, &r.env) // the send reports the error
	r.env.Selection = topicindex.Selection{}                       // the router must not retain the message
	all := slices.Clone(to)
	for _, hop := range hops {
		reachedByRoute := hop.From.Name != ""
		if hop.Deliver && reachedByRoute {
			all = append(all, hop.To)
		}
	}
	return all
}
