package broker

import (
	"fmt"
	"math"
	"slices"

	"baton/node/broker/destination"
	"baton/store/record"
)

// purgeStep is how many messages one batch of a purge removes.
const purgeStep = 1024

// purge schedules deleteQueue for a queue. It does not block.
func (ds *durables) purge(queue string) { ds.purges.add(queue) }

// runPurges empties queues of durable subscriptions that are no more, one after the
// other.
func (ds *durables) runPurges() {
	ds.purges.work(ds.b, math.MaxInt, func(names []string) bool {
		slices.Sort(names)
		return !slices.ContainsFunc(slices.Compact(names), func(name string) bool { return !ds.deleteQueue(name) })
	})
}

// deleteQueue empties the queue of a durable subscription that is no more, all its
// levels, and deletes it; of a consumer of a virtual topic whose queue was
// deleted it removes the subscription. It is false when this leadership is over.
func (ds *durables) deleteQueue(queue string) bool {
	if !destination.Internal(queue) {
		p := &proposal{}
		p.add(record.TypeUnsubscribe, record.Unsubscribe{Name: queue}.AppendTo, 256)
		return ds.b.proposeChore(p).End != Deposed
	}
	if d := ds.b.queues.find(queue); d != nil { // a message may come that was on its way
		d.mu.Lock()
		d.abandoned = true
		d.mu.Unlock()
	}
	for priority := range uint8(10) {
		name := destination.Level(queue, priority)
		if _, ok := ds.b.cfg.Index.Queue(name); !ok {
			continue
		}
		for {
			found, err := ds.b.cfg.Index.Scan(name, 1, purgeStep)
			if err != nil {
				ds.b.fail(fmt.Errorf("purge queue %q: %w", name, err))
				return true // the next leader finds it
			}
			p, size := &proposal{}, 64+len(name)+6*len(found)
			if len(found) == 0 {
				p.add(record.TypeDeleteQueue, record.DeleteQueue{Queue: name}.AppendTo, size)
			} else {
				ack := record.Ack{Queue: name}
				for _, e := range found {
					ack.Sequences = append(ack.Sequences, e.Sequence)
				}
				p.add(record.TypeAck, ack.AppendTo, size)
			}
			o := ds.b.proposeChore(p)
			if o.End == Deposed {
				return false
			}
			if o.Never || o.Stored() && len(found) == 0 {
				break
			}
		}
	}
	return true
}
