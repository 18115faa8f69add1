package openwireserver

import (
	"slices"
	"time"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
	"baton/node/broker/selector"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// handleConsumerInfo creates a consumer. It accepts a duplicate ID, because failover clients replay
// the command.
func (c *conn) handleConsumerInfo(info *openwire.ConsumerInfo) error {
	if c.consumers[info.ConsumerID] != nil || c.trackers[info.ConsumerID] != nil {
		return c.sendResponse(&info.BaseCommand)
	}
	if err := checkID("consumer", info.ConsumerID.ConnectionID); err != nil {
		return err
	}
	from, err := c.parseDestinations(info.Destination)
	if err != nil {
		return err
	}
	if isTemporaryTracker(info, from) {
		return c.addTemporaryTracker(info, from)
	}
	if len(c.consumers) >= c.Config().MaxSubscriptions {
		return limit.Errorf("--max-subscriptions", "%w: this connection already has the maximum of %d consumers",
			broker.ErrFull, len(c.consumers))
	}

	co, err := c.addConsumer(info, from)
	if err != nil {
		return err
	}
	return c.startConsumer(co, info)
}

// addConsumer subscribes a new consumer and adds it to the connection. The consumer of a reconnected
// client begins in probing mode, unless it is a browser.
func (c *conn) addConsumer(info *openwire.ConsumerInfo, from []destination.Destination) (*consumer, error) {
	co := &consumer{
		conn:    c,
		id:      info.ConsumerID,
		from:    info.Destination,
		browser: info.Browser,
		policy:  c.choosePrefetchPolicy(info, from),
	}
	co.prefetch = co.policy.apply(info.PrefetchSize)
	co.batchMax.Store(unlimitedCredit)
	co.Consumer = connector.Consumer{ID: info.ConsumerID.String(), Append: co.appendDelivery}
	if c.client.FailoverReconnect && !info.Browser {
		co.job.restored = c.isJavaFailover()
		co.job.breaks = c.p.breaks.Get(co.jobKey())
		co.startProbing()
		c.turnOffBatchedAcks(co)
	}

	options, err := co.subscribeOptions(info, from)
	if err != nil {
		return nil, err
	}
	co.sub, err = c.Session.Subscribe(options)
	if err != nil {
		return nil, err
	}
	co.sub.OnBatchLimit = co.reportBatchLimit
	co.sub.OnFullTransaction = co.handleFullTransaction
	c.RecordSubscription(&options, info.OptimizedAcknowledge)
	c.consumers[co.id] = co
	if c.mayWithholdPrefetch(info) {
		co.prefetchSource = prefetchPending
		c.prefetchRecovery.scheduleCheck()
	}
	return co, nil
}

// startConsumer sends the response to a ConsumerInfo, and then starts the deliveries to its consumer.
func (c *conn) startConsumer(co *consumer, info *openwire.ConsumerInfo) error {
	c.Session.Start(co.sub)
	probeDelay := time.Until(co.redelivery.restoredAt)
	if probeDelay > 0 {
		time.AfterFunc(probeDelay, co.sendFirstProbe)
	}
	co.limitNewConsumer()
	co.setPrefetch(co.prefetch) // reapply the prefetch, which is limited to 1 in probing mode
	if info.Browser {
		// A browser must see earlier sends.
		if err := c.Session.Drain(); err != nil {
			return err
		}
	}
	_ = c.sendResponse(&info.BaseCommand)
	co.sub.Resume()
	return nil
}

// subscribeOptions converts a ConsumerInfo to the broker's options. It fails for an invalid selector or subscription name.
func (co *consumer) subscribeOptions(info *openwire.ConsumerInfo, from []destination.Destination) (broker.SubscribeOptions, error) {
	o := broker.SubscribeOptions{
		From:             slices.Clone(from),
		Mode:             broker.Individual,
		Prefetch:         co.prefetch,
		Data:             &co.Consumer,
		DataBytes:        3*len(co.ID) + len(co.from.PhysicalName), // a pull request also holds the ID
		Browse:           info.Browser,
		BrowseAhead:      co.prefetch,
		NoLocal:          info.NoLocal,
		Exclusive:        info.Exclusive,
		Priority:         int(info.Priority),
		Pending:          -1, // the client sets no limit
		ClientRedelivers: true,
		BatchesAcks:      info.OptimizedAcknowledge,
		ResumeID:         co.ID,
	}
	var err error
	o.Durable, err = durableName(info, from)
	if err != nil {
		return o, err
	}
	if co.conn.format.Shovel {
		o.Backlog = info.Browser
		o.Relay = true
	}
	if info.MaximumPendingMessageLimit > 0 {
		o.Pending = int(info.MaximumPendingMessageLimit)
	}
	if info.Selector != "" {
		o.Selector, err = panics.Parse(selector.Parse, info.Selector)
		if err != nil {
			return o, err
		}
	}

	isQueue := func(d destination.Destination) bool { return !d.IsTopic() }
	if o.NoLocal && slices.ContainsFunc(from, isQueue) {
		// ActiveMQ also applies noLocal to queues. A message ID starts with the producer's connection ID.
		o.NoLocal = false
		o.Selector = o.Selector.Excluding("JMSMessageID", info.ConsumerID.ConnectionID+":")
	}
	return o, nil
}

// choosePrefetchPolicy returns the policy of a new consumer. A consumer with optimizeAcknowledge keeps its
// prefetch, because it sizes its acknowledgement batches by that value and would stall with a smaller one.
func (c *conn) choosePrefetchPolicy(info *openwire.ConsumerInfo, from []destination.Destination) prefetchPolicy {
	if info.Browser || info.OptimizedAcknowledge || c.format.Shovel {
		return prefetchPolicy{}
	}
	_, configured := c.Config().Broker.Prefetch(from)
	if slices.ContainsFunc(from, destination.Destination.IsTopic) {
		return prefetchPolicy{clientDefault: defaultTopicPrefetch, configured: configured}
	}
	return prefetchPolicy{clientDefault: defaultQueuePrefetch, configured: configured}
}

// turnOffBatchedAcks makes a Java client turn off optimizeAcknowledge for its connection, if the prefetch policy could
// otherwise stall a consumer that it is restoring. The client omits that option when it restores a consumer with
// prefetch 0; see requestPrefetches.
//
// The client then acknowledges even the messages that it is still processing. The command must therefore precede all
// deliveries on this socket, so that the broker ignores that acknowledgement as stale.
func (c *conn) turnOffBatchedAcks(co *consumer) {
	mayStall := c.format.Java && co.prefetch == 0 && co.policy.configured != 0
	if !mayStall || c.batchedAcksOff {
		return
	}
	for _, other := range c.consumers {
		mayHaveReceived := other.prefetch > 0 || other.lastTag.Load() != 0
		if mayHaveReceived {
			return
		}
	}
	c.batchedAcksOff = true
	c.writeCommand(&openwire.ConnectionControl{FaultTolerant: true})
}

// removeConsumer ends a consumer. lastDelivered is the broker sequence number of the last message that
// the application received, or lastUnknown.
func (c *conn) removeConsumer(co *consumer, lastDelivered int64) {
	delete(c.consumers, co.id)
	co.detachFromBatch()
	co.notice.cancel()
	co.credit.Lock()
	co.dropped = true
	co.credit.Unlock()
	co.stopPullTimer()
	c.StopDelivery(&co.Consumer)
	co.releaseMemory()
	if lastDelivered == lastUnknown {
		c.Session.Unsubscribe(co.sub)
		return
	}
	c.Session.JMS.UnsubscribeAt(co.sub, c.deliveryTag(lastDelivered))
}

// releaseMemory releases the memory of the consumer's delivery history. No delivery may follow.
func (co *consumer) releaseMemory() {
	r := &co.redelivery
	r.mu.Lock()
	defer r.mu.Unlock()
	charged := co.refusalsMemory + len(r.padded)*tagRangeBytes
	co.conn.Session.Memory.Add(-charged)
	co.refusalsMemory = 0
	r.padded = nil
}

// lastUnknown is the LastDeliveredSequenceID value that means "unknown".
const lastUnknown = -2
