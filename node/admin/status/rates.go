package status

import (
	"context"
	"time"

	"baton/node/broker/destination"
	"baton/node/internal/rates"
	"baton/node/pkg/sleep"
	"baton/store/index"
)

// sampleRates records the message counters at a fixed interval until ctx ends. It reads only the
// queues that have changed, so that idle queues cost nothing.
func (c *Collector) sampleRates(ctx context.Context) {
	for {
		changes, first := c.cfg.Store.Index().TakeQueueChanges()
		sample := rates.Sample{At: time.Now(), Enqueued: sumLevels(changes), ResetQueues: first}
		b, server, err := c.cfg.Roles.Service()
		if err == nil { // this node serves clients
			sample.Connections = server.MessageCounts()
			sample.Consumed = b.Admin().TakeConsumed()
			sample.Topics = map[string]rates.Counts{}
			b.Admin().TopicCounters(func(name string, in, out uint64) {
				sample.Topics[name] = rates.Counts{In: in, Out: out}
			})
		}
		c.rates.Record(sample)
		if !sleep.UntilTick(ctx, rates.Interval) {
			return
		}
	}
}

// sumLevels returns the change in each queue's enqueued messages, summed over its priority levels.
func sumLevels(levels []index.QueueChange) map[string]uint64 {
	enqueued := make(map[string]uint64, len(levels))
	for _, level := range levels {
		enqueued[destination.Label(level.Name)] += level.Enqueued
	}
	return enqueued
}
