package broker

import (
	"fmt"
	"math"
	"slices"

	"baton/node/broker/destination"
	"baton/store/record"
)

// purgeStep is the maximum number of messages that one purge batch removes.
const purgeStep = 1024

// schedulePurge schedules deleteQueue for a queue. It does not block.
func (ds *durables) schedulePurge(queue string) { ds.purges.add(queue) }

// runPurges deletes the queues of removed durable subscriptions, one at a time.
func (ds *durables) runPurges() {
	ds.purges.runWorker(ds.b, math.MaxInt, func(names []string) bool {
		slices.Sort(names)
		return !slices.ContainsFunc(slices.Compact(names), func(name string) bool { return !ds.deleteQueue(name) })
	})
}

// deleteQueue empties and deletes all priority levels of a removed subscription's queue. For a
// deleted virtual topic queue, it removes the subscription instead. It returns false if the
// leadership has ended.
func (ds *durables) deleteQueue(queue string) bool {
	if !destination.Internal(queue) {
		p := &proposal{}
		p.addRecord(record.TypeUnsubscribe, record.Unsubscribe{Name: queue}.AppendTo, 256)
		return ds.b.proposeMaintenance(p).End != Deposed
	}
	if d := ds.b.queues.find(queue); d != nil { // a message that is still in flight must trigger another purge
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
				ds.b.reportFailure(fmt.Errorf("cannot purge queue %q: %w", name, err))
				return true // the next leader retries the purge
			}
			p, size := &proposal{}, 64+len(name)+6*len(found)
			if len(found) == 0 {
				p.addRecord(record.TypeDeleteQueue, record.DeleteQueue{Queue: name}.AppendTo, size)
			} else {
				ack := record.Ack{Queue: name}
				for _, e := range found {
					ack.Sequences = append(ack.Sequences, e.Sequence)
				}
				p.addRecord(record.TypeAck, ack.AppendTo, size)
			}
			o := ds.b.proposeMaintenance(p)
			if o.End == Deposed {
				return false
			}
			if o.Permanent || o.Stored() && len(found) == 0 {
				break
			}
		}
	}
	return true
}
