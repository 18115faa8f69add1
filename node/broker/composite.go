package broker

import (
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/multiplex"
	"baton/node/broker/queue"
)

// A composite is a subscription to several queues, given as a list or a wildcard. A wildcard also
// matches queues that are created later. The composite has one queueConsumer per queue, called a
// part.
type composite struct {
	*multiplex.Mux[[]*ackSet]
	sub      *Subscription
	from     []compositeSource
	patterns []queuePattern // the queue patterns in from
}

func newComposite(sub *Subscription, from []compositeSource) *composite {
	n := &composite{sub: sub, from: from}
	n.Mux = multiplex.New[[]*ackSet](sub.b.term, &sub.prefetch, sub.mode == Cumulative, func(size int) bool { return sub.client.Reserve(sub, size) })
	for _, x := range from {
		if x.Kind == destination.Queue && x.Pattern {
			n.patterns = append(n.patterns, sub.session.newQueuePattern(x.Destination))
		}
	}
	return n
}

type compositeSource struct {
	destination.Destination
	queueBinding
}

// attachQueues adds a consumer to each queue. Delivery starts when Resume is called.
func (n *composite) attachQueues() {
	b := n.sub.b
	b.queues.Lock()
	defer b.queues.Unlock()
	for _, x := range n.from {
		switch {
		case x.Kind != destination.Queue:
			n.addPart(x.open(), x)
		case !x.Pattern || slices.Contains(n.patterns, queuePattern{name: x.Name, isGroup: true}):
			n.addPart(b.queues.addLocked(x.Name).dispatcher, compositeSource{destination.Destination{Kind: destination.Queue}, queueBinding{filters: true}})
		}
	}
	for _, p := range n.patterns {
		b.queues.patterns.Add(p.name, n)
		for d := range b.queues.names.Matching(p.name) {
			n.addPartIfSelected(d.dispatcher)
		}
	}
}

// addPartIfSelected adds a wildcard consumer for a queue that one of the patterns selects. The caller
// holds the queueTable lock.
func (n *composite) addPartIfSelected(d *dispatcher) {
	if slices.ContainsFunc(n.patterns, func(p queuePattern) bool { return p.selects(d.name) }) {
		n.addPart(d, compositeSource{destination.Destination{Kind: destination.Queue, Pattern: true}, queueBinding{filters: true}})
	}
}

// addPart adds a consumer for a queue unless one exists. The caller holds the queueTable lock, so
// the queue cannot be dropped.
func (n *composite) addPart(d *dispatcher, x compositeSource) {
	p := newQueueConsumer(n.sub, n, x.queueBinding)
	p.d, p.wildcard, p.origin = d, x.Pattern && x.Kind == destination.Queue, originOf(x.Destination, d)
	n.Add(d.queue, p, func() { p.tryAttach() })
}

func (n *composite) detachQueues(why queue.Reason, upTo uint64) {
	b := n.sub.b
	b.queues.Lock()
	parts := n.Close(upTo)
	for _, p := range n.patterns {
		b.queues.patterns.Remove(p.name, n)
	}
	b.queues.Unlock()
	for p, last := range parts {
		p.(*queueConsumer).detachQueues(why, last)
	}
}

func (n *composite) setPrefetch(prefetch int) {
	for _, p := range n.Parts() {
		p.(*queueConsumer).setPrefetch(prefetch)
	}
	n.Wake()
}

func (n *composite) currentQueues() (list []*dispatcher) {
	for _, p := range n.Parts() {
		list = append(list, p.(*queueConsumer).d)
	}
	return list
}
