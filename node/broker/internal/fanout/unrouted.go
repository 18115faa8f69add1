package fanout

import (
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/topicstats"
	"baton/store/record"
)

// This file routes the sends of a transaction in two steps, so that the subscriptions are selected at the commit.

// An Unrouted is a send whose queues and subscriptions are not selected yet.
type Unrouted struct {
	From    *dispatch.Peer
	To      []destination.Destination
	Sent    time.Time // start of the time to live that an expiry policy sets
	Message record.Message
}

// MayReachTopic reports whether a destination is a regular topic, or has a route that could lead to one.
func (r *Router) MayReachTopic(to []destination.Destination) bool {
	return slices.ContainsFunc(to, func(d destination.Destination) bool {
		return d.Kind == destination.Topic || r.hasRoute(d)
	})
}

// ResolveTemporaries is the first step for a send that becomes an Unrouted. It checks the destinations that the producer has
// named, and routes the message to the temporary ones. The caller must call Reset afterwards, also on failure. Errors:
// ErrDestination, ErrMessageSize.
func (r *Router) ResolveTemporaries(to []destination.Destination, m *record.Message) error {
	for _, d := range to {
		err := r.checkWildcardSend(d)
		switch {
		case err != nil:
		case d.Temporary():
			err = r.addDestination(d, m, "")
		case !r.hasRoute(d): // a forward-only route bypasses the limit
			err = checkBodyLimit(d, r.policyOf(d), m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// DropTargets removes the persistent queues from the routed message. It keeps the publications and the reservations.
func (r *Router) DropTargets() { r.targets = truncate(r.targets) }

// IsEmpty reports whether the routed message has no copy and no resource.
func (r *Router) IsEmpty() bool { return r.Copies()+r.Resources()+len(r.staged.Published) == 0 }

// A Commit is the second step for the unrouted sends of one transaction. It gives all of them the same subscriptions. It
// is not safe for concurrent use.
type Commit struct {
	*Router
	subscribers dispatch.SubscriberCutoff

	// The latest result of CountIfUnsubscribed stays valid, because a commit gains no subscription.
	checkedTopic string
	unsubscribed *topicstats.Counters // nil if checkedTopic has a subscription or a route
}

// Scope selects the copies that a Commit makes.
type Scope uint8

// Values of Scope.
const (
	AllCopies    Scope = iota
	InMemoryOnly       // for an XA commit, whose prepare has stored the other copies
)

// NewCommit returns a commit for the current subscriptions. The caller must call Restart after the last send, and
// should call Release afterwards.
func (g *Gate) NewCommit(scope Scope) Commit {
	r, isReused := g.routers.Get().(*Router)
	if !isReused {
		r = NewRouter(g, nil)
	}
	r.env.view = g.hub.Durables.NewView()
	r.inMemoryOnly = scope == InMemoryOnly
	return Commit{Router: r, subscribers: g.hub.CurrentSubscribers()}
}

// CountIfUnsubscribed reports whether the only destination is a topic without a subscription or a route. It then attaches
// the topic's counters to p, which replaces Resolve and needs no message.
func (c *Commit) CountIfUnsubscribed(to []destination.Destination, p *Batch) bool {
	if len(to) != 1 || to[0].Kind != destination.Topic {
		return false
	}
	if name := to[0].Name; name != c.checkedTopic {
		c.checkedTopic = name
		c.unsubscribed = nil
		if !c.hub.HasSubscriber(name) && !c.hub.Durables.HasSubscription(name) && !c.hasRoute(to[0]) {
			c.unsubscribed = c.hub.TopicStats.CountersFor(name, topicstats.UnsubscribedMax)
		}
	}
	if c.unsubscribed != nil {
		p.Attach(c.unsubscribed)
	}
	return c.unsubscribed != nil
}

// Resolve is like [Router.ResolveTargets], but omits the temporary destinations.
func (c *Commit) Resolve(u *Unrouted) error {
	c.Reset()
	c.from = u.From
	c.now = u.Sent
	err := c.ResolveTargets(u.To, &u.Message)
	for i := range c.staged.Published {
		c.staged.Published[i].Cutoff = c.subscribers
	}
	return err
}

// Publishes reports whether the resolved send has a copy for non-durable subscribers.
func (c *Commit) Publishes() bool { return len(c.staged.Published) > 0 }

// Restart releases what the commit holds, and reports whether the caller must discard the copies and resolve all sends
// again; see [durable.View.Restart].
func (c *Commit) Restart() (mustRepeat bool) {
	c.Reset()
	return c.view().Restart()
}

// Release lets a later commit reuse the router. The commit must not be used afterwards.
func (c *Commit) Release() {
	c.from = nil
	c.env.view = nil
	c.gate.routers.Put(c.Router)
	c.Router = nil
}

// view returns the subscriptions of a Commit. It is nil for any other router.
func (r *Router) view() *durable.View { return r.env.view }

// InMemoryBytes returns the total size of the batch's publications.
func (p *Batch) InMemoryBytes() (n int) {
	for i := range p.Published {
		n += p.Published[i].Size
	}
	return n
}

// Reservations returns the publications that can reserve space in backlogs, without their messages.
func Reservations(published []dispatch.Publication) (list []dispatch.Publication) {
	for i, p := range published {
		if dispatch.MayBlock(published[i : i+1]) {
			p.Payload = &queue.Payload{Size: p.Size}
			list = append(list, p)
		}
	}
	return list
}
