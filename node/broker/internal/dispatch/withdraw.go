package dispatch

import (
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/queue"
	"baton/store/record"
)

// WithdrawAll excludes messages from delivery by calling take under the queue's lock. The messages must have one
// priority and ascending sequence numbers, and can be nil. WithdrawAll returns the same list, with nil in place of each
// message that no longer exists. It reads the index once for the messages about which the queue cannot tell. A read error
// stops the queue.
func (d *dispatcher) WithdrawAll(take func(q *queue.Queue) []*queue.Message) (list []*queue.Message) {
	var priority uint8
	var doubtful []record.Sequence
	d.Update(func(q *queue.Queue) {
		list = take(q)
		for _, m := range list {
			if m != nil && q.NeedsIndexCheck(m) {
				priority = m.Priority
				doubtful = append(doubtful, m.Sequence)
			}
		}
	})
	found, err := d.hub.Store.Lookup(destination.Level(d.name, priority), doubtful)
	if err != nil {
		d.Stop(err)
	}
	if len(found) == len(doubtful) {
		return list
	}

	// Remove the messages that the index does not confirm from the queue.
	var gone []record.Sequence
	for _, seq := range doubtful {
		if len(found) > 0 && found[0].Sequence == seq {
			found = found[1:]
		} else {
			gone = append(gone, seq)
		}
	}
	for i, m := range list {
		if m != nil && slices.Contains(gone, m.Sequence) {
			list[i] = nil
		}
	}
	d.Update(func(q *queue.Queue) { q.Acked(priority, gone) })
	return list
}
