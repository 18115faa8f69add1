package status

import (
	"context"
	"time"

	"baton/node/broker/destination"
	"baton/node/internal/rates"
	"baton/node/sleep"
	"baton/store/index"
)

// sampleRates records the message counters at a fixed interval until ctx ends. It reads only the
// queues that have changed, so that idle queues cost nothing.
func (c *Collector) sampleRates(ctx context.Context) {
	for {
		changes, first := c.cfg.Store.Index().TakeQueueChanges()
		sample := rates.Sample{At: time.Now(), QueueChanges: sumLevels(changes), ResetQueues: first}
		if b, server, err := c.cfg.Roles.Service(); err == nil {
			sample.Connections = server.MessageCounts()
			sample.Topics = map[string]rates.Counts{}
			b.Admin().TopicCounters(func(name string, in, out uint64) { sample.Topics[name] = rates.Counts{In: in, Out: out} })
		}
		c.rates.Record(sample)
		if !sleep.For(ctx, rates.Interval) {
			return
		}
	}
}

// sumLevels returns the change of each queue, summed over its priority levels.
func sumLevels(levels []index.QueueChange) map[string]rates.Counts {
	counts := make(map[string]rates.Counts, len(levels))
	for _, level := range levels {
		name := destination.Label(level.Name)
		c := counts[name]
		counts[name] = rates.Counts{In: c.In + level.Enqueued, Out: c.Out + level.Acked}
	}
	return counts
}
