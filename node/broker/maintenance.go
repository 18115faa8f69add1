package broker

import (
	"context"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/store/record"
)

const (
	choreBatchRecords = 256
	choreBatchBytes   = 1 << 20
)

// runChores proposes what queues have to be written down, one batch at a time.
// Unlike acks that needs room on the disk, so it must not hold acks up.
func (b *Broker) runChores() { b.chores.work(b, choreBatchRecords, b.doChores) }

// doChores proposes how often messages of some queues came back, and takes their
// dead messages out. It is false when this leadership is over.
func (b *Broker) doChores(list []*dispatcher) bool {
	var counts []counted
	var dead []deadMessage
	left := choreBatchRecords // what finds no place now is on the list again
	for _, d := range list {
		d.change(func(q *queue.Queue) {
			d.listed = false
			if list := q.TakeCounts(left); len(list) > 0 {
				counts = append(counts, counted{d, list})
				left -= len(list)
			}
			for _, x := range q.TakeDead(left) {
				dead = append(dead, deadMessage{d: d, Dead: x})
				left--
			}
		})
	}
	return b.proposeCounts(counts) && b.removeDead(dead)
}

// counted are messages of a queue whose redeliveries are to be written down.
type counted struct {
	d    *dispatcher
	list []*queue.Message
}

// proposeCounts is false when this leadership is over.
func (b *Broker) proposeCounts(counts []counted) bool {
	if len(counts) == 0 {
		return true
	}
	p := &proposal{}
	for _, x := range counts {
		byPriority := map[uint8][]record.Redelivered{}
		x.d.mu.Lock()
		for _, m := range x.list {
			byPriority[m.Priority] = append(byPriority[m.Priority], record.Redelivered{Sequence: m.Sequence, Count: m.Redeliveries})
		}
		x.d.mu.Unlock()
		for priority, messages := range byPriority {
			p.add(record.TypeRedeliver, record.Redeliver{Queue: destination.Level(x.d.name, priority), Messages: messages}.AppendTo, 1024)
		}
	}
	o := b.proposeChore(p)
	if o.End == Refused && !o.Never {
		for _, x := range counts {
			x.d.change(func(q *queue.Queue) { q.CountAgain(x.list) })
		}
	}
	return o.End != Deposed
}

// autoBatchMax is how many sets of acks are in one proposal. Each is what a client
// has taken in one go.
const autoBatchMax = 1 << 10

// runAcks proposes the acks of mode Auto, one batch at a time: what arrives
// meanwhile makes the next batch.
func (b *Broker) runAcks() { b.autos.work(b, autoBatchMax, b.proposeAcks) }

// proposeAcks is false when this leadership is over. The messages are with their
// clients, whatever becomes of the acks: so what was not committed is proposed
// again, which is harmless if it is committed after all.
func (b *Broker) proposeAcks(list []*acked) bool {
	sets := list[:1]
	for _, a := range list[1:] {
		if last := sets[len(sets)-1]; last.d == a.d && last.priority == a.priority {
			last.list = append(last.list, a.list...)
		} else {
			sets = append(sets, a)
		}
	}
	p := &proposal{acks: sets}
	p.seal()
	p.acks = nil // a refusal does not give them back
	o := b.proposeAndWait(context.Background(), p)
	switch {
	case o.End == Committed || o.Never:
		return true
	case o.End == Deposed || !b.pause(retryInterval):
		return false
	}
	for _, a := range sets {
		a.d.change(func(q *queue.Queue) { a.list = q.Acking(a.list) })
		if len(a.list) > 0 {
			b.autos.add(a)
		}
	}
	return true
}
