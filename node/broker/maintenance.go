package broker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/proposal"
	"baton/node/broker/queue"
	"baton/node/broker/term"
	"baton/node/broker/worklist"
	"baton/node/sleep"
	"baton/store/record"
)

// maintenance writes background records to the log: automatic acknowledgements, redelivery counts
// and dead letters.
type maintenance struct {
	b        *Broker
	autoAcks *worklist.List[*ackSet]     // automatic acknowledgements, bounded by Config.AckWindow per consumer
	upkeep   *worklist.List[*dispatcher] // queues with redelivery counts or dead letters to store

	lastShared *dispatcher // queue of the largest dead message of the previous round, if its body is shared
}

func newMaintenance(b *Broker) *maintenance {
	return &maintenance{b: b, autoAcks: worklist.New[*ackSet](), upkeep: worklist.New[*dispatcher]()}
}

// runQueueUpkeep proposes redelivery counts and dead letters, one batch at a time. It is separate
// from runAutoAcks, because these records need disk space and must not delay acks.
func (mt *maintenance) runQueueUpkeep() {
	mt.upkeep.Run(mt.b.term.Context(), upkeepQueues, mt.proposeUpkeep)
}

// proposeUpkeep stores the redelivery counts of the queues and removes their dead letters. It
// returns false if the leadership has ended.
func (mt *maintenance) proposeUpkeep(list []*dispatcher) bool {
	var counts []redeliveryCounts
	var dead []deadMessage
	share := max(CopiesMax/len(list), 1) // a queue with more work adds itself to the list again
	for _, d := range list {
		d.updateQueue(func(q *queue.Queue) {
			d.listed = false
			if list := q.TakeCounts(min(share, proposal.BackgroundRecords)); len(list) > 0 {
				counts = append(counts, redeliveryCounts{d, list})
			}
			for _, x := range q.TakeDead(share) {
				dead = append(dead, deadMessage{d: d, Dead: x})
			}
		})
	}
	gather := mt.isSplittingCopies(dead)
	return mt.proposeCounts(counts) && mt.removeDead(dead) && (!gather || sleep.For(mt.b.term.Context(), gatherDelay))
}

// gatherDelay is how long dead letters are collected while several queues dead-letter the copies of large
// messages. Only the copies in one batch can share a body.
const gatherDelay = 500 * time.Millisecond

// isSplittingCopies reports whether the largest dead message has a shared body, and another queue has
// such a message now or had one in the previous call. More of its copies are then likely to follow.
func (mt *maintenance) isSplittingCopies(dead []deadMessage) bool {
	if len(dead) == 0 {
		return false
	}
	x := slices.MaxFunc(dead, func(x, y deadMessage) int { return cmp.Compare(x.Size, y.Size) })
	previous := cmp.Or(mt.lastShared, x.d)
	if mt.lastShared = nil; x.Size < queue.LargeMessage {
		return false
	}
	found, _ := x.d.scanIndex(queue.Scan{Priority: x.Priority, From: x.Sequence, Limit: 1}) // an error only prevents the delay
	if len(found) == 0 || found[0].BodyDistance == 0 {
		return false
	}
	mt.lastShared = x.d
	return previous != x.d || dead[0].d != dead[len(dead)-1].d
}

// redeliveryCounts lists the messages of a queue whose redelivery counts must be stored.
type redeliveryCounts struct {
	d    *dispatcher
	list []*queue.Message
}

// proposeCounts stores redelivery counts. It returns false if the leadership has ended.
func (mt *maintenance) proposeCounts(counts []redeliveryCounts) bool {
	if len(counts) == 0 {
		return true
	}
	p := &proposal.Proposal{}
	for _, x := range counts {
		byPriority := map[uint8][]record.Redelivered{}
		x.d.mu.Lock()
		for _, m := range x.list {
			byPriority[m.Priority] = append(byPriority[m.Priority], record.Redelivered{Sequence: m.Sequence, Count: m.Redeliveries})
		}
		x.d.mu.Unlock()
		for priority, messages := range byPriority {
			p.Add(record.TypeRedeliver, record.Redeliver{Queue: destination.Level(x.d.name, priority), Messages: messages}.AppendTo, 1024)
		}
	}
	o := mt.b.term.CommitBackground(p)
	if o.End == Refused && !o.Permanent {
		for _, x := range counts {
			x.d.updateQueue(func(q *queue.Queue) { q.ReturnCounts(x.list) })
		}
	}
	return o.End != Deposed
}

// autoBatchMax is the maximum number of ack sets in one proposal. A set holds the messages of one
// socket write.
const autoBatchMax = 1 << 10

// runAutoAcks proposes automatic acknowledgements, one batch at a time. Acks that arrive meanwhile
// form the next batch.
func (mt *maintenance) runAutoAcks() {
	mt.autoAcks.Run(mt.b.term.Context(), autoBatchMax, mt.proposeAcks)
}

// proposeAcks proposes automatic acks, and returns false if the leadership has ended. The clients
// already have the messages, so uncommitted acks are retried. A duplicate ack is harmless.
func (mt *maintenance) proposeAcks(list []*ackSet) bool {
	sets := list[:1]
	for _, a := range list[1:] {
		if last := sets[len(sets)-1]; last.d == a.d && last.priority == a.priority {
			last.list = append(last.list, a.list...)
		} else {
			sets = append(sets, a)
		}
	}
	p := &proposal.Proposal{}
	addAckRecords(p, sets) // the acks bypass p.acks, because a refusal must not requeue the messages
	o := mt.b.term.Commit(context.Background(), p)
	switch {
	case o.End == Committed || o.Permanent:
		return true
	case o.End == Deposed || !sleep.For(mt.b.term.Context(), term.RetryInterval):
		return false
	}
	for _, a := range sets {
		a.d.updateQueue(func(q *queue.Queue) { a.list = q.Acking(a.list) })
		if len(a.list) > 0 {
			mt.autoAcks.Add(a)
		}
	}
	return true
}

// upkeepQueues is the number of queues whose dead letters are collected together.
const upkeepQueues = 1 << 15
