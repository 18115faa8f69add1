package broker

import (
	"fmt"

	"baton/node/broker/destination"
	"baton/node/broker/selector"
)

// SubscribeOptions say what a consumer wants.
type SubscribeOptions struct {
	From     []destination.Destination // at least one
	Mode     Mode
	Prefetch int // messages delivered and not settled, at most Config.PrefetchMax; 0: only those that it asks for
	Data     any // the client's own, see Subscription.Data

	// Durable names a durable subscription of the session's client, "" if it is
	// not one.
	Durable  string
	Selector *selector.Selector // nil: every message
	// Browse is for one queue: the consumer is shown its messages and takes none.
	// The last delivery says End.
	Browse bool
	// BrowseAhead is how many messages a browser is shown behind the last one that it has
	// acknowledged, 0 for as many as its client reads.
	BrowseAhead int
	// Backlog changes Browse: the consumer is shown one message, a JSON array of
	// adminapi.Backlog for the queues in From, which may be several or patterns.
	Backlog bool
	// Relay declares that the consumer passes messages to another broker. Messages that it
	// leaves unacknowledged are not marked as redelivered.
	Relay bool
	// NoLocal is for topics: nothing that this session has sent.
	NoLocal bool
	// Exclusive is for queues: while the consumer is there others get nothing.
	Exclusive bool
	// Priority is for queues: who has a higher one is served first.
	Priority int
	// Pending is for topics: how many messages may wait for the consumer before
	// the oldest are dropped; negative to follow the topic's policy.
	Pending int
	// NoSilentDrops is for topics and replaces the action drop-oldest. The backlog may grow
	// to its share of the topic memory, and then the consumer is disconnected.
	NoSilentDrops bool
	// ClientRedelivers is for topics: the client keeps unacknowledged messages and
	// redelivers them itself. The broker frees each message at delivery, so that a
	// consumer that acknowledges in large batches cannot fill its own backlog.
	ClientRedelivers bool
}

// Subscribe adds a consumer. Start makes it one of its queue's, and Resume of
// the subscription begins the deliveries. Errors: ErrDestination, and where a
// durable subscription has to be stored, ErrClosed and the proposer's; those of Rights.
func (s *Session) Subscribe(o SubscribeOptions) (*Subscription, error) {
	if err := s.mayReceive(o.From); err != nil {
		return nil, err
	}
	if o.Prefetch < 0 {
		return nil, fmt.Errorf("broker: prefetch is %d, must not be negative", o.Prefetch)
	}
	if err := s.b.queues.checkConsumerLimit(o.From); err != nil {
		return nil, err
	}
	sub := &Subscription{
		Data: o.Data, b: s.b, client: s.client, session: s,
		mode: o.Mode, options: &o,
	}
	sub.prefetch.Store(int64(min(o.Prefetch, s.b.cfg.PrefetchMax)))
	if o.Browse {
		w, err := s.browse(sub, &o)
		if err != nil {
			return nil, err
		}
		sub.from = w
		return sub, nil
	}
	if o.Durable != "" {
		p, err := s.b.durables.subscribe(s, &o)
		if err != nil {
			return nil, err
		}
		sub.from = newPart(sub, nil, p)
		return sub, nil
	}
	parts := make([]compositeSource, len(o.From))
	for i, d := range o.From {
		p, err := s.placeOf(d, &o)
		if err != nil {
			return nil, err
		}
		parts[i] = compositeSource{d, p}
	}
	if len(parts) == 1 && (parts[0].Kind != destination.Queue || !parts[0].Pattern) {
		sub.from = newPart(sub, nil, parts[0].place)
	} else {
		sub.from = newComposite(sub, parts)
	}
	return sub, nil
}

// placeOf returns where a consumer of a destination finds its queue.
func (s *Session) placeOf(d destination.Destination, o *SubscribeOptions) (place, error) {
	switch d.Kind {
	case destination.Queue:
		return place{open: func() *dispatcher { return s.b.queues.findOrAdd(d.Name) }, filters: true}, s.b.durables.joinVirtual(s, d)
	case destination.Topic:
		return s.subscribeTopic(d, o), nil
	}
	return s.subscribeTemporary(d, o)
}
