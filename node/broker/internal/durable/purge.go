package durable

import (
	"fmt"
	"math"
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/proposal"
	"baton/store/index"
	"baton/store/record"
)

// purgeStep is the maximum number of messages that one purge batch removes.
const purgeStep = 1024

// SchedulePurge schedules the deletion of the queue of a removed subscription. It does not block.
func (ds *Table) SchedulePurge(queue string) { ds.purges.Add(queue) }

// purgeAbandoned schedules the purges that earlier leaders did not finish.
func (ds *Table) purgeAbandoned() {
	for _, name := range slices.Concat(ds.queues.FindStored(destination.Internal), ds.term.Store().Index().Paused()) {
		if _, abandoned := ds.findByQueue(name); abandoned {
			ds.SchedulePurge(name)
		}
	}
}

// runPurges deletes the queues of removed durable subscriptions, one at a time.
func (ds *Table) runPurges() {
	ds.purges.Run(ds.term.Context(), math.MaxInt, func(names []string) bool {
		slices.Sort(names)
		return !slices.ContainsFunc(slices.Compact(names), func(name string) bool { return !ds.deleteQueue(name) })
	})
}

// deleteQueue empties and deletes all priority levels of a removed subscription's queue. It returns
// false if the leadership has ended.
func (ds *Table) deleteQueue(queue string) bool {
	ds.queues.Abandon(queue)
	if ds.term.Store().IsPaused(queue) {
		p := &proposal.Proposal{}
		p.Add(record.TypePause, record.Pause{Queue: queue}.AppendTo, 64+len(queue))
		if ds.term.CommitBackground(p).End == proposal.Deposed {
			return false
		}
	}

	for priority := range uint8(10) {
		name := destination.Level(queue, priority)
		if _, ok := ds.term.Store().Index().Queue(name); !ok {
			continue
		}
		for {
			found, err := ds.term.Store().Index().Scan(name, 1, purgeStep)
			if err != nil {
				ds.term.Fail(fmt.Errorf("cannot purge queue %q: %w", destination.Label(name), err))
				return true // the next leader retries the purge
			}
			o := ds.term.CommitBackground(purgeProposal(name, found))
			if o.End == proposal.Deposed {
				return false
			}
			deleted := o.Stored() && len(found) == 0
			if deleted || o.Permanent {
				break
			}
		}
	}
	return true
}

// purgeProposal returns a proposal that removes the entries from a priority level. If there are none, it
// deletes the level.
func purgeProposal(level string, entries []index.Entry) *proposal.Proposal {
	p := &proposal.Proposal{}
	sizeHint := 64 + len(level) + 6*len(entries)
	if len(entries) == 0 {
		p.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: level}.AppendTo, sizeHint)
		return p
	}
	ack := record.Ack{Queue: level}
	for _, e := range entries {
		ack.Sequences = append(ack.Sequences, e.Sequence)
	}
	p.Add(record.TypeAck, ack.AppendTo, sizeHint)
	return p
}
