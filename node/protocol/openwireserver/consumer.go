package openwireserver

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/selector"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
)

// consumer is a subscription as its connection knows it. Its fields belong to the reader, but
// for those that are fixed.
type consumer struct {
	connector.Consumer
	conn    *conn                // fixed
	id      openwire.ConsumerID  // fixed
	from    openwire.Destination // fixed: of deliveries that say nothing else
	browser bool                 // fixed
	sub     *broker.Subscription

	credit   sync.Mutex // the reader holds it to change the next three fields, expireProbe to read them
	prefetch int        // as the client has set it
	extended int        // messages that it has reported as delivered and not yet settled
	dropped  bool

	redelivery redelivery

	patience *time.Timer           // ends its newest pull; nil if none had an end
	pulled   *openwire.MessagePull // that pull; nil if there was none

	refusals map[int64]uint64 // broker sequence of an unmatched acknowledgement -> hash of its transaction
	lastTag  atomic.Uint64    // tag of the latest delivery; written by any goroutine
}

// subscribe handles ConsumerInfo. One that is there already comes again after a failover.
func (c *conn) subscribe(x *openwire.ConsumerInfo) error {
	if c.consumers[x.ConsumerID] != nil || c.watchers[x.ConsumerID] != nil {
		return c.answer(&x.BaseCommand)
	}
	if err := checkID("consumer", x.ConsumerID.ConnectionID); err != nil {
		return err
	}
	if isAdvisory(x.Destination) {
		return c.watch(x)
	}
	if len(c.consumers) >= c.Config().MaxSubscriptions {
		return fmt.Errorf("%w: this connection has %d consumers, which is the limit", broker.ErrFull, len(c.consumers))
	}
	from, err := c.destinations(x.Destination)
	if err != nil {
		return err
	}
	co := &consumer{conn: c, id: x.ConsumerID, from: x.Destination, browser: x.Browser, prefetch: max(int(x.PrefetchSize), 0)}
	co.Consumer = connector.Consumer{ID: x.ConsumerID.String(), Append: co.appendDelivery}
	if c.client.FailoverReconnect && !x.Browser {
		co.startProbing()
	}
	o := broker.SubscribeOptions{
		From: slices.Clone(from), Mode: broker.Individual, Prefetch: co.prefetch, Data: &co.Consumer, Durable: x.SubscriptionName,
		Browse: x.Browser, BrowseAhead: co.prefetch, NoLocal: x.NoLocal, Exclusive: x.Exclusive, Priority: int(x.Priority), Pending: -1,
	}
	o.ClientRedelivers = true
	if c.agreed.Shovel {
		o.Backlog, o.Relay = x.Browser, true
	}
	if x.MaximumPendingMessageLimit > 0 {
		o.Pending = int(x.MaximumPendingMessageLimit)
	}
	if o.NoLocal && slices.ContainsFunc(from, func(d destination.Destination) bool { return !d.Topical() }) {
		o.NoLocal = false
	}
	if x.Selector != "" {
		if o.Selector, err = panics.Parse(selector.Parse, x.Selector); err != nil {
			return err
		}
	}
	if co.sub, err = c.Session.Subscribe(o); err != nil {
		return err
	}
	c.consumers[co.id] = co
	c.Session.Start(co.sub)
	co.setPrefetch(co.prefetch) // probing lowers it
	if x.Browser {              // a browser must see earlier sends
		if err := c.Session.Drain(); err != nil {
			return err
		}
	}
	_ = c.answer(&x.BaseCommand)
	co.sub.Resume()
	return nil
}

// drop ends a consumer. last is the number of the last message that the application saw.
func (c *conn) drop(co *consumer, last int64) {
	delete(c.consumers, co.id)
	co.credit.Lock()
	co.dropped = true
	co.credit.Unlock()
	co.wait(0, 0)
	c.End(&co.Consumer)
	if last == lastUnknown {
		c.Session.Unsubscribe(co.sub)
		return
	}
	c.Session.UnsubscribeAt(co.sub, c.tag(last))
}

// appendDelivery appends a MessageDispatch. One without a message ends a browser, and answers
// a pull that found none.
func (co *consumer) appendDelivery(b []byte, d *broker.Delivery) []byte {
	out := openwire.MessageDispatch{ConsumerID: co.id}
	if d.End {
		return openwire.Append(b, &out)
	}
	m := convert.OpenWire(d.Message, co.conn.modified())
	switch {
	case m.Destination.Kind != 0:
	case d.Destination != "":
		m.Destination = convert.Destination(d.Destination)
	default:
		m.Destination = co.from
	}
	co.lastTag.Store(d.Tag)
	m.MessageID.BrokerSequenceID = co.conn.base + int64(d.Tag)
	m.BrokerInTime, m.BrokerOutTime = m.Timestamp, time.Now().UnixMilli()
	co.label(m, d)
	out.RedeliveryCounter = m.RedeliveryCounter
	if co.conn.agreed.Shovel {
		m.SetShovelInfo(openwire.ShovelInfo{CopyID: d.CopyID(), Inherited: d.Inherited, Padded: int(m.RedeliveryCounter) > d.Redeliveries})
	}
	out.Destination, out.Message = m.Destination, m
	return openwire.Append(b, &out)
}

// control handles ConsumerControl: another prefetch.
func (c *conn) control(x *openwire.ConsumerControl) error {
	if co := c.consumers[x.ConsumerID]; co != nil {
		co.setPrefetch(max(int(x.Prefetch), 0))
	}
	return c.answer(&x.BaseCommand)
}

func (co *consumer) setPrefetch(n int) {
	co.credit.Lock()
	defer co.credit.Unlock()
	co.prefetch = n
	co.grant()
}

// grant lets the broker deliver as much as the consumer can take. The caller holds co.credit.
func (co *consumer) grant() { co.sub.SetPrefetch(co.redelivery.limit(co.prefetch, co.extended)) }

// extend lets the consumer have n more messages than its prefetch says, or fewer again. One
// that pulls gets none but those that it asks for.
func (co *consumer) extend(n int) {
	if n = max(n, -co.extended); n < 0 || n > 0 && co.prefetch > 0 {
		co.credit.Lock()
		defer co.credit.Unlock()
		co.extended += n
		co.grant()
	}
}

// pull handles MessagePull: one message, or after a time word that there is none.
func (c *conn) pull(x *openwire.MessagePull) error {
	co := c.consumers[x.ConsumerID]
	if co == nil {
		return c.answer(&x.BaseCommand)
	}
	if x.Timeout < 0 { // what this client has sent is to be found
		if err := c.Session.Drain(); err != nil {
			return err
		}
	}
	co.pulled = &openwire.MessagePull{ConsumerID: co.id, Timeout: x.Timeout}
	number := co.sub.Ask()
	switch {
	case x.Timeout < 0:
		co.sub.UnaskIfNone(number)
	default:
		co.wait(x.Timeout, number)
	}
	return c.answer(&x.BaseCommand)
}

// wait ends a pull after some milliseconds, 0 for never, and forgets the one before it, which
// is over or was replaced.
func (co *consumer) wait(ms int64, number uint64) {
	if co.patience != nil {
		co.patience.Stop()
		co.patience = nil
	}
	if ms > 0 {
		co.patience = time.AfterFunc(time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond)))*time.Millisecond, func() { co.sub.Unask(number) })
	}
}

// forget handles RemoveSubscriptionInfo: the end of a durable subscription.
func (c *conn) forget(x *openwire.RemoveSubscriptionInfo) error {
	if err := c.Session.Forget(x.SubscriptionName); err != nil {
		return err
	}
	return c.answer(&x.BaseCommand)
}
