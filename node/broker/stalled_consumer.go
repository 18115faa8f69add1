package broker

import (
	"time"

	"baton/node/sleep"
)

const (
	// stallTimeout is how long a consumer may hold messages without an ack or nack before it counts
	// as stalled. It equals the default of ActiveMQ's abortSlowAckConsumerStrategy.
	stallTimeout = 30 * time.Second
	// stallCheckInterval is the time between checks for stalled consumers.
	stallCheckInterval = 5 * time.Second
	// stallLogInterval is the minimum time between two warnings about one consumer.
	stallLogInterval = 5 * time.Minute
	// stallLinesMax is the maximum number of warnings per check. Later checks report the remaining
	// stalled consumers.
	stallLinesMax = 5
)

// A stallDetector tracks the progress of one consumer between checks. It only samples counters that
// the queue keeps anyway, so deliveries and acknowledgements do no extra work.
type stallDetector struct {
	settled  uint64    // number of settled deliveries at the last check
	progress time.Time // time of the last check that found newly settled deliveries
	warned   time.Time
}

// A stalledConsumer holds the details for a "consumer stalled" warning.
type stalledConsumer struct {
	sub     *Subscription
	unacked int
	stalled time.Duration
}

// runStallChecks logs stalled consumers of queues and durable subscriptions until the broker
// closes. It sleeps while no message is unacknowledged.
func (b *Broker) runStallChecks() {
	for {
		select {
		case <-b.dispatched:
		case <-b.ctx.Done():
			return
		}
		for sleep.For(b.ctx, stallCheckInterval) && b.logStalledConsumers() {
		}
	}
}

// logStalledConsumers runs one check, and reports whether any message is unacknowledged.
func (b *Broker) logStalledConsumers() (anyUnacked bool) {
	left := stallLinesMax
	for _, d := range b.queues.sortedQueues() {
		list, unacked := d.takeStalled(b.cfg.Now(), left)
		left, anyUnacked = left-len(list), anyUnacked || unacked
		for _, c := range list {
			b.cfg.Logger.Warn("consumer stalled", "destination", d.logName(), "client", c.sub.clientName, "remote", c.sub.clientAddress,
				"unacked", c.unacked, "prefetch", c.sub.prefetch.Load(), "stalled_for", c.stalled.Round(time.Second))
		}
	}
	return anyUnacked
}

// takeStalled samples the progress of the queue's consumers. It returns up to limit stalled
// consumers and marks them as reported.
func (d *dispatcher) takeStalled(now time.Time, limit int) (list []stalledConsumer, anyUnacked bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.queue.Consumers() {
		p := c.Data.(*queueConsumer)
		unacked, oldest := c.Unsettled()
		anyUnacked = anyUnacked || unacked > 0
		if settled := c.Delivered() - uint64(unacked); settled != p.stall.settled {
			p.stall.settled, p.stall.progress = settled, now
		}
		stalled := min(now.Sub(p.stall.progress), now.Sub(time.UnixMilli(oldest)))
		if unacked > 0 && stalled >= stallTimeout && now.Sub(p.stall.warned) >= stallLogInterval && len(list) < limit {
			p.stall.warned = now
			list = append(list, stalledConsumer{p.sub, unacked, stalled})
		}
	}
	return list, anyUnacked
}
