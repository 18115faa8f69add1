package broker

import (
	"context"
	"fmt"
	"slices"

	"baton/node/broker/queue"
	"baton/store/record"
)

// PauseQueue stops the deliveries from a queue, or lets them go on, and returns
// when that is committed: every later leader keeps to it. Producers are not
// concerned, and consumers keep what they have. Errors: ErrDestination, ErrNoQueue,
// those of a Proposer, of ctx, ErrClosed.
func (b *Broker) PauseQueue(ctx context.Context, name string, paused bool) error {
	if err := checkQueue(name); err != nil {
		return err
	}
	b.cfg.CatchUp()
	if b.isPaused(name) == paused {
		return nil
	}
	if _, err := b.indexLevels(name); err != nil && paused && b.find(name) == nil {
		return err
	}
	p := &proposal{}
	p.add(record.TypePause, record.Pause{Queue: name, Paused: paused}.AppendTo, 64+len(name))
	if err := b.proposeAndWait(ctx, p).Err(); err != nil {
		return fmt.Errorf("queue %q: %w", name, err)
	}
	return nil
}

// Paused tells that deliveries from a queue are to stop, or to go on. That is
// committed, and in the index.
func (b *Broker) Paused(name string, paused bool) {
	if d := b.find(name); d != nil {
		d.change(func(q *queue.Queue) { q.Pause(paused) })
	}
}

func (b *Broker) isPaused(name string) bool {
	_, is := slices.BinarySearch(b.cfg.Index.Paused(), name)
	return is
}
