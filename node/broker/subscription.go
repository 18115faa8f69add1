package broker

import (
	"fmt"
	"sync"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/store/record"
)

// Mode says how a consumer settles messages.
type Mode uint8

// The modes of settling.
const (
	Auto       Mode = iota // settled when the message is on its way to the client
	Cumulative             // an ack covers everything delivered before
	Individual             // an ack covers one message
)

// Client is a connection as the broker sees it. Its methods do not block and
// do not call back into the broker.
type Client interface {
	// Reserve sets room for size bytes of output aside. If it is false the
	// subscription gets no more messages until its Resume is called.
	Reserve(sub *Subscription, size int) bool
	// Deliver hands over a message and uses up its reservation. It must drop the
	// message if the subscription is closed. The message must not be changed. In
	// mode Auto, Written must be called when it is on its way.
	Deliver(d Delivery)
	// Answer reports on operations, in the order in which the session was given
	// them. ops must not be kept.
	Answer(ops []Op, o Outcome)
	// Evict sends the reason to the client and closes the connection.
	Evict(why string)
}

// Delivery is one message for one consumer.
type Delivery struct {
	Subscription *Subscription
	Message      *record.Message
	Position     record.Position // of its record in the log; 0 if it has none, and for browsers
	Destination  string          // source destination; "" if it equals the subscribed destination
	Tag          uint64          // names the delivery on this subscription, rising from 1
	End          bool            // no message: a browser has seen all
	First        bool            // of its group for this consumer
	Redelivered  bool            // the message was delivered before
	Inherited    bool            // an earlier leader had it, and may have delivered it
	Redeliveries int             // how often it came back and that counted
	Reserved     int             // the size that was given to Reserve
}

// Ref names a delivered message by its tag or, if that is 0, by its id. Copies of
// a message, which have one id, are named one after the other.
type Ref = queue.Ref

// Subscription is a consumer. It belongs to a Session.
type Subscription struct {
	// Data is what the client gave to Subscribe.
	Data any

	b        *Broker
	client   Client
	session  *Session
	mode     Mode
	prefetch atomic.Int64
	options  *SubscribeOptions
	from     source
	asks     struct {
		sync.Mutex
		last uint64 // number of the newest Ask
	}
}

// source is what a subscription receives from: one queue, several, or a queue
// that it only looks at.
type source interface {
	start()
	// stop gives back what is not settled: for a reason what was delivered up to a
	// tag, the rest as if it had never been.
	stop(why queue.Reason, upTo uint64)
	resume()
	setPrefetch(n int)
	ask()
	unask() (asked bool)
	// queues are those that it receives from now.
	queues() []*dispatcher
	written(tag uint64)
	// settle settles what a reference covers, and adds it to sets. Error:
	// ErrUnknownMessage.
	settle(sets []*acked, ref Ref, how queue.Settlement) ([]*acked, error)
	// figures says what it has of a queue, "" for all; false if it is no consumer of
	// that.
	figures(queue string) (figures, bool)
}

// Mode is the mode given to Subscribe.
func (c *Subscription) Mode() Mode { return c.mode }

// Resume begins the deliveries after Start, and again after a Reserve that was
// false, when the client has room.
func (c *Subscription) Resume() { c.from.resume() }

// Written tells that all deliveries up to a tag are on their way to the
// client; in mode Auto that settles them.
func (c *Subscription) Written(tag uint64) {
	if c.mode == Auto {
		c.from.written(tag)
	}
}

// place is where a consumer finds its queue.
type place struct {
	open  func() *dispatcher
	close func() // after the consumer is gone; may be nil
	// filters says that the queue holds also what a selector does not want: it
	// is not one of this consumer alone.
	filters bool
}

// part is a consumer of one queue: a subscription's only one, or one of several.
type part struct {
	sub    *Subscription
	of     *composite // nil: it is the only one
	place  place
	wild   bool   // it is there for a pattern
	origin string // Destination of its deliveries
	d      *dispatcher
	c      queue.Consumer
}

func newPart(sub *Subscription, of *composite, where place) *part {
	o := sub.options
	p := &part{sub: sub, of: of, place: where}
	p.c = queue.Consumer{Data: p, Options: queue.Options{Credit: p, Prefetch: int(sub.prefetch.Load()), AckWindow: sub.b.cfg.AckWindow,
		Cumulative: sub.mode == Cumulative, Priority: o.Priority, Exclusive: o.Exclusive, Selective: o.Selector != nil && where.filters}}
	return p
}

// start makes the consumer one of its queue's, blocked until resume.
func (p *part) start() {
	for {
		if p.d = p.place.open(); p.attach() {
			return
		}
	}
}

// attach is false if the queue was dropped.
func (p *part) attach() bool {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	if p.d.dropped {
		return false
	}
	p.d.queue.Add(&p.c)
	p.d.follow()
	p.sub.b.subscriptions.Add(1)
	return true
}

// stop ends the consumer; what it has not settled goes back. In mode Auto its
// client has nothing of that, and a relay has passed it to no application.
func (p *part) stop(why queue.Reason, upTo uint64) {
	if p.d == nil {
		return
	}
	if p.sub.mode == Auto || p.sub.options.Relay {
		why = queue.Undelivered
	}
	here := false
	p.d.change(func(q *queue.Queue) { here = q.Remove(&p.c, why, upTo, p.sub.b.cfg.Now()) })
	if !here {
		return
	}
	p.sub.b.subscriptions.Add(-1)
	p.sub.b.queues.forgetUnused(p.d)
	if p.place.close != nil {
		p.place.close()
	}
}

func (p *part) resume() { p.unblock() }

func (p *part) setPrefetch(n int) { p.d.change(func(q *queue.Queue) { q.SetPrefetch(&p.c, n) }) }

func (p *part) ask() { p.d.change(func(q *queue.Queue) { q.Ask(&p.c) }) }

func (p *part) unask() (asked bool) {
	p.d.change(func(q *queue.Queue) { asked = q.Unask(&p.c) })
	return asked
}

func (p *part) queues() []*dispatcher { return []*dispatcher{p.d} }

// unblock is true if there is a message that the consumer may get now.
func (p *part) unblock() (served bool) {
	p.d.change(func(q *queue.Queue) { served = q.Unblock(&p.c) })
	return served
}

func (p *part) written(tag uint64) {
	var list []*queue.Message
	p.d.change(func(q *queue.Queue) {
		list, _ = q.Settle(&p.c, queue.Ref{Tag: tag, UpTo: true}, queue.Settlement{}, p.sub.b.cfg.Now())
		if p.d.inMemory {
			q.Done(list)
			list = nil
		}
	})
	p.sub.b.maintenance.autos.add(byLevel(nil, p.d, list)...)
}

func (p *part) settle(sets []*acked, ref Ref, how queue.Settlement) ([]*acked, error) {
	if p.sub.mode == Auto {
		return sets, fmt.Errorf("%w (its ack mode is auto)", ErrUnknownMessage)
	}
	var list []*queue.Message
	var err error
	p.d.change(func(q *queue.Queue) { list, err = q.Settle(&p.c, ref, how, p.sub.b.cfg.Now()) })
	return byLevel(sets, p.d, list), err
}

// pending says whether a delivery awaits an ack, or may do so again; isNew that no
// open transaction holds it.
func (p *part) pending(tag uint64) (is, isNew bool) {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	return p.c.Has(tag), p.c.InFlight(tag)
}

// Reserve implements queue.Credit.
func (p *part) Reserve(_ *queue.Consumer, size int) bool {
	if p.of != nil {
		return p.of.reserve(p, size)
	}
	return p.sub.client.Reserve(p.sub, size)
}

// Settled implements queue.Credit.
func (p *part) Settled(_ *queue.Consumer, n int) {
	if p.of != nil {
		p.of.settled(n)
	}
}

func (p *part) deliver(x *queue.Delivery) {
	p.sub.b.delivered.Add(1)
	redelivered, inherited := redeliveryFlags(x.Content)
	d := Delivery{Subscription: p.sub, Message: x.Content, Position: x.Position, Destination: p.origin, Tag: x.Tag,
		First: x.First, Redelivered: x.Again || redelivered, Inherited: x.Inherited || inherited, Redeliveries: int(x.Redeliveries), Reserved: x.Size}
	if p.of != nil {
		p.of.deliver(p, d)
		return
	}
	p.sub.client.Deliver(d)
}

// originOf is the Destination of deliveries of a part of a composite
// subscription.
func originOf(of destination.Destination, d *dispatcher) string {
	switch of.Kind {
	case destination.Queue:
		return destination.Destination{Kind: destination.Queue, Name: d.name}.String()
	case destination.Topic: // its messages say
		return ""
	}
	return of.String()
}
