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
	stored := ds.queues.FindStored(destination.Internal)
	paused := ds.term.Store().Index().Paused()
	for _, name := range slices.Concat(stored, paused) {
		if _, abandoned := ds.findByQueue(name); abandoned {
			ds.SchedulePurge(name)
		}
	}
}

// runPurges deletes the queues of removed durable subscriptions, one at a time.
func (ds *Table) runPurges() {
	ds.purges.Run(ds.term.Context(), math.MaxInt, func(names []string) bool {
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if !ds.deleteQueue(name) {
				return false
			}
		}
		return true
	})
}

// deleteQueue clears the pause state of a removed subscription's queue, and then empties and deletes all of
// its priority levels. It returns false if the leadership has ended.
func (ds *Table) deleteQueue(queue string) bool {
	ds.queues.Abandon(queue)
	if !ds.clearPause(queue) {
		return false
	}

	const priorities uint8 = 10
	for priority := range priorities {
		name := destination.Level(queue, priority)
		if _, ok := ds.term.Store().Index().Queue(name); !ok {
			continue
		}
		leading, err := ds.deleteLevel(name)
		if err != nil {
			ds.term.Fail(fmt.Errorf("cannot purge queue %q: %w", destination.Label(name), err))
			return true // the next leader retries the purge
		}
		if !leading {
			return false
		}
	}
	return true
}

// clearPause resumes a queue if it is paused. It returns false if the leadership has ended.
func (ds *Table) clearPause(queue string) (leading bool) {
	if !ds.term.Store().IsPaused(queue) {
		return true
	}
	p := &proposal.Proposal{}
	resume := record.Pause{Queue: queue, Paused: false}
	const recordBytes = 64 // estimate
	sizeHint := recordBytes + len(queue)
	p.Add(record.TypePause, resume.AppendTo, sizeHint)
	o := ds.term.CommitBackground(p)
	return o.End != proposal.Deposed
}

// deleteLevel removes the messages of one priority level in batches of purgeStep, and then deletes the level. It
// gives up after a permanent refusal. It returns false if the leadership has ended. Errors come from the index.
func (ds *Table) deleteLevel(name string) (leading bool, err error) {
	for {
		const firstSequence = 1
		found, err := ds.term.Store().Index().Scan(name, firstSequence, purgeStep)
		if err != nil {
			return true, err
		}
		o := ds.term.CommitBackground(purgeProposal(name, found))
		if o.End == proposal.Deposed {
			return false, nil
		}
		deleted := o.Stored() && len(found) == 0 // without entries, the proposal deletes the level
		if deleted || o.Permanent {
			return true, nil
		}
	}
}

// purgeProposal returns a proposal that removes the entries from a priority level. If there are none, it
// deletes the level.
func purgeProposal(level string, entries []index.Entry) *proposal.Proposal {
	p := &proposal.Proposal{}
	const recordBytes, sequenceBytes = 64, 6 // estimates
	sizeHint := recordBytes + len(level) + sequenceBytes*len(entries)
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
