package openwireserver

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker"
	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
	"baton/node/broker/selector"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
)

// consumer is the connection's state for one subscription. The fields conn, id, from and browser
// are constant. Only the connection's reader uses the other fields, unless noted otherwise.
type consumer struct {
	connector.Consumer
	conn    *conn
	id      openwire.ConsumerID
	from    openwire.Destination // subscribed destination; used for deliveries that have no destination of their own
	browser bool
	sub     *broker.Subscription

	credit   sync.Mutex // guards the fields prefetch, extended and dropped, which expireProbe reads on a timer
	prefetch int        // prefetch requested by the client or set by the policy
	extended int        // messages that the client reported as delivered but has not acknowledged
	dropped  bool

	redelivery redelivery

	pullTimer *time.Timer           // timeout of the latest pull request; nil if it has none
	lastPull  *openwire.MessagePull // latest pull request; nil before the first

	refusals       map[int64]uint64 // unmatched acknowledgements: maps a broker sequence number to a hash of the transaction ID
	refusalsMemory int              // bytes charged for the refusals
	lastTag        atomic.Uint64    // tag of the latest delivery; written by any goroutine
}

// handleConsumerInfo creates a consumer. It accepts a duplicate ID, because failover clients replay
// the command.
func (c *conn) handleConsumerInfo(x *openwire.ConsumerInfo) error {
	if c.consumers[x.ConsumerID] != nil || c.trackers[x.ConsumerID] != nil {
		return c.sendResponse(&x.BaseCommand)
	}
	if err := checkID("consumer", x.ConsumerID.ConnectionID); err != nil {
		return err
	}
	from, err := c.parseDestinations(x.Destination)
	if err != nil {
		return err
	}
	if isTemporaryTracker(x, from) {
		return c.addTemporaryTracker(x, from)
	}
	if len(c.consumers) >= c.Config().MaxSubscriptions {
		return limit.Errorf("--max-subscriptions", "%w: this connection already has the maximum of %d consumers",
			broker.ErrFull, len(c.consumers))
	}

	co := &consumer{
		conn:     c,
		id:       x.ConsumerID,
		from:     x.Destination,
		browser:  x.Browser,
		prefetch: c.choosePrefetch(x, from),
	}
	co.Consumer = connector.Consumer{ID: x.ConsumerID.String(), Append: co.appendDelivery}
	if c.client.FailoverReconnect && !x.Browser {
		co.startProbing()
	}
	options, err := co.subscribeOptions(x, from)
	if err != nil {
		return err
	}
	co.sub, err = c.Session.Subscribe(options)
	if err != nil {
		return err
	}
	c.RecordSubscription(&options, x.OptimizedAcknowledge)
	c.consumers[co.id] = co

	c.Session.Start(co.sub)
	co.setPrefetch(co.prefetch) // reapply the prefetch, which is limited to 1 in probing mode
	if x.Browser {
		// A browser must see earlier sends.
		if err := c.Session.Drain(); err != nil {
			return err
		}
	}
	_ = c.sendResponse(&x.BaseCommand)
	co.sub.Resume()
	return nil
}

// subscribeOptions converts a ConsumerInfo to the broker's options. It fails for an invalid selector.
func (co *consumer) subscribeOptions(x *openwire.ConsumerInfo, from []destination.Destination) (broker.SubscribeOptions, error) {
	o := broker.SubscribeOptions{
		From:             slices.Clone(from),
		Mode:             broker.Individual,
		Prefetch:         co.prefetch,
		Data:             &co.Consumer,
		DataBytes:        3*len(co.ID) + len(co.from.PhysicalName), // a pull request also holds the ID
		Durable:          x.SubscriptionName,
		Browse:           x.Browser,
		BrowseAhead:      co.prefetch,
		NoLocal:          x.NoLocal,
		Exclusive:        x.Exclusive,
		Priority:         int(x.Priority),
		Pending:          -1,
		ClientRedelivers: true,
	}
	if !slices.ContainsFunc(from, destination.Destination.IsTopic) {
		o.Durable = "" // ActiveMQ ignores the subscription name of a queue consumer
	}
	if co.conn.format.Shovel {
		o.Backlog = x.Browser
		o.Relay = true
	}
	if x.MaximumPendingMessageLimit > 0 {
		o.Pending = int(x.MaximumPendingMessageLimit)
	}
	if x.Selector != "" {
		var err error
		o.Selector, err = panics.Parse(selector.Parse, x.Selector)
		if err != nil {
			return o, err
		}
	}

	isQueue := func(d destination.Destination) bool { return !d.IsTopic() }
	if o.NoLocal && slices.ContainsFunc(from, isQueue) {
		// ActiveMQ also applies noLocal to queues. A message ID starts with the producer's connection ID.
		o.NoLocal = false
		o.Selector = o.Selector.Excluding("JMSMessageID", x.ConsumerID.ConnectionID+":")
	}
	return o, nil
}

// Default prefetch values of ActiveMQ's Java client, from ActiveMQPrefetchPolicy.
const (
	defaultQueuePrefetch = 1000
	defaultTopicPrefetch = math.MaxInt16
)

// choosePrefetch returns the prefetch of a new consumer. As in ActiveMQ, the policy replaces only
// the client's default. A consumer with optimizeAcknowledge keeps its prefetch, because it sizes its
// acknowledgement batches by that value and would stall with a smaller one.
func (c *conn) choosePrefetch(x *openwire.ConsumerInfo, from []destination.Destination) int {
	requested := max(int(x.PrefetchSize), 0)
	clientDefault := defaultQueuePrefetch
	if slices.ContainsFunc(from, destination.Destination.IsTopic) {
		clientDefault = defaultTopicPrefetch
	}
	if requested != clientDefault || x.Browser || x.OptimizedAcknowledge || c.format.Shovel {
		return requested
	}
	_, configured := c.Config().Broker.Prefetch(from)
	return cmp.Or(configured, requested)
}

// removeConsumer ends a consumer. `last` is the broker sequence number of the last message that the
// application received.
func (c *conn) removeConsumer(co *consumer, last int64) {
	delete(c.consumers, co.id)
	co.credit.Lock()
	co.dropped = true
	co.credit.Unlock()
	co.setPullTimeout(0, 0)
	c.StopDelivery(&co.Consumer)
	co.releaseMemory()
	if last == lastUnknown {
		c.Session.Unsubscribe(co.sub)
		return
	}
	c.Session.JMS.UnsubscribeAt(co.sub, c.deliveryTag(last))
}

// releaseMemory releases the memory of the consumer's delivery history. No delivery may follow.
func (co *consumer) releaseMemory() {
	r := &co.redelivery
	r.mu.Lock()
	defer r.mu.Unlock()
	co.conn.Session.Memory.Add(-co.refusalsMemory - len(r.padded)*tagRangeBytes)
	co.refusalsMemory = 0
	r.padded = nil
}

// appendDelivery appends a MessageDispatch. A dispatch without a message marks the end of a browse
// or an empty pull.
func (co *consumer) appendDelivery(b []byte, d *broker.Delivery) ([]byte, connector.DetachedBody) {
	out := openwire.MessageDispatch{ConsumerID: co.id}
	if d.End {
		return openwire.Append(b, &out), connector.DetachedBody{}
	}

	m := co.conn.convertDelivery(d)
	if m.Destination.Kind == 0 {
		m.Destination = co.from
		if d.Destination != "" {
			m.Destination = convert.Destination(d.Destination)
		}
	}
	co.lastTag.Store(d.Tag)
	m.MessageID.BrokerSequenceID = co.conn.tagOffset + int64(d.Tag)
	m.BrokerInTime = m.Timestamp
	m.BrokerOutTime = time.Now().UnixMilli()
	co.setRedeliveryFields(m, d)
	out.RedeliveryCounter = m.RedeliveryCounter
	if co.conn.format.Shovel {
		m.SetShovelInfo(openwire.ShovelInfo{
			CopyID:    d.CopyID(),
			Inherited: d.Inherited,
			Padded:    int(m.RedeliveryCounter) > d.Redeliveries,
		})
	} else if d.Redeliveries > 0 && d.Redelivery != nil && d.Redelivery.RedeliverPoison {
		delay := d.Redelivery.DelayOf(uint32(d.Redeliveries))
		convert.SetRedeliveryDelay(m, delay, co.conn.usesModifiedUTF8())
	}
	out.Destination = m.Destination
	out.Message = m

	body := d.Message.Body
	if len(body) < connector.DetachMin {
		return openwire.Append(b, &out), connector.DetachedBody{}
	}
	b, at := openwire.AppendExcept(b, &out, body)
	if at == 0 { // the conversion has changed the body
		body = nil
	}
	return b, connector.DetachedBody{At: at, Bytes: body}
}

func (c *conn) convertDelivery(d *broker.Delivery) *openwire.Message {
	if d.Advisory {
		return convert.Advisory(advisory.EventOf(d.Message), d.Message.ID, c.Config().Broker.Origin(), c.usesModifiedUTF8())
	}
	return convert.OpenWire(d.Message, c.usesModifiedUTF8())
}

func (c *conn) handleConsumerControl(x *openwire.ConsumerControl) error {
	if co := c.consumers[x.ConsumerID]; co != nil {
		co.setPrefetch(max(int(x.Prefetch), 0))
	}
	return c.sendResponse(&x.BaseCommand)
}

func (co *consumer) setPrefetch(n int) {
	co.credit.Lock()
	defer co.credit.Unlock()
	co.prefetch = n
	co.updateCredit()
}

// updateCredit passes the consumer's current delivery limit to the broker. The caller holds
// co.credit.
func (co *consumer) updateCredit() {
	co.sub.SetPrefetch(co.redelivery.deliveryLimit(co.prefetch, co.extended))
}

// extendPrefetch adds n, which may be negative, to the consumer's prefetch extension. A pull
// consumer, whose prefetch is 0, gets no extension.
func (co *consumer) extendPrefetch(n int) {
	n = max(n, -co.extended)
	if n == 0 {
		return
	}
	if n > 0 && co.prefetch <= 0 {
		return
	}
	co.credit.Lock()
	defer co.credit.Unlock()
	co.extended += n
	co.updateCredit()
}

// handlePull requests one message. If none is available before the timeout, the client receives an
// empty dispatch.
func (c *conn) handlePull(x *openwire.MessagePull) error {
	co := c.consumers[x.ConsumerID]
	if co == nil {
		return c.sendResponse(&x.BaseCommand)
	}
	if x.Timeout < 0 { // a non-blocking pull must see this client's earlier sends
		if err := c.Session.Drain(); err != nil {
			return err
		}
	}
	co.lastPull = &openwire.MessagePull{ConsumerID: co.id, Timeout: x.Timeout}
	number := co.sub.Pull()
	if x.Timeout < 0 {
		co.sub.CancelPullIfEmpty(number)
	} else {
		co.setPullTimeout(x.Timeout, number)
	}
	return c.sendResponse(&x.BaseCommand)
}

// setPullTimeout replaces the pull timer with one that cancels the given pull after ms
// milliseconds. A value of 0 only stops the old timer.
func (co *consumer) setPullTimeout(ms int64, number uint64) {
	if co.pullTimer != nil {
		co.pullTimer.Stop()
		co.pullTimer = nil
	}
	if ms <= 0 {
		return
	}
	const maxMilliseconds = math.MaxInt64 / int64(time.Millisecond)
	timeout := time.Duration(min(ms, maxMilliseconds)) * time.Millisecond
	co.pullTimer = time.AfterFunc(timeout, func() { co.sub.CancelPull(number) })
}

func (c *conn) handleRemoveSubscription(x *openwire.RemoveSubscriptionInfo) error {
	if err := c.Session.Durables.Delete(x.SubscriptionName); err != nil {
		return err
	}
	return c.sendResponse(&x.BaseCommand)
}
