package node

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
func (n *Node) sampleRates(ctx context.Context) {
	for {
		changes, first := n.store.Index().TakeQueueChanges()
		sample := rates.Sample{At: time.Now(), QueueChanges: sumLevels(changes), ResetQueues: first}
		if _, b, server, err := (operator{n}).requireLeader(); err == nil {
			sample.Connections = server.MessageCounts()
			sample.Topics = map[string]rates.Counts{}
			b.Admin().TopicCounters(func(name string, in, out uint64) { sample.Topics[name] = rates.Counts{In: in, Out: out} })
		}
		n.rates.Record(sample)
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
