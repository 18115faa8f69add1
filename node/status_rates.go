package node

import (
	"context"
	"time"

	"baton/node/broker/destination"
	"baton/node/internal/rates"
	"baton/node/sleep"
	"baton/store/index"
	"baton/store/record"
)

// sampleRates records the message counters at a fixed interval until ctx ends. It reads the queues
// only if the index has changed, so that idle queues cost nothing.
func (n *Node) sampleRates(ctx context.Context) {
	var sample rates.Sample
	var sampled record.Position
	for {
		sample.At, sample.Connections, sample.Topics = time.Now(), nil, nil
		if applied, _ := n.store.Applied(); applied != sampled {
			sampled, sample.Queues = applied, queueCounts(n.store.Index().Queues())
		}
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

// queueCounts returns the totals of each queue, summed over its priority levels.
func queueCounts(levels []index.QueueInfo) map[string]rates.Counts {
	counts := make(map[string]rates.Counts, len(levels))
	for _, level := range levels {
		name, _ := destination.SplitLevel(level.Name)
		c := counts[name]
		counts[name] = rates.Counts{In: c.In + level.Enqueued, Out: c.Out + level.Acked}
	}
	return counts
}
