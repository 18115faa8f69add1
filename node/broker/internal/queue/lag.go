package queue

import (
	"slices"
	"time"

	"baton/store/record"
)

// lag holds the totals of the elastic messages that a consumer has yet to take. Those are the messages that a backlog
// has never delivered, or all messages of a temporary queue.
type lag struct {
	messages int
	bytes    int64
	// published is the sum of size times Payload.Published. It can overflow, but its difference from bytes times the
	// current time is still exact.
	published int64
}

func (l *lag) add(m *Message) {
	m.lagging = true
	l.messages++
	l.bytes += int64(m.Size)
	l.published += int64(m.Size) * m.payload.Published
}

// remove undoes add. It ignores a message that is not counted.
func (l *lag) remove(m *Message) {
	if !m.lagging {
		return
	}
	m.lagging = false
	l.messages--
	l.bytes -= int64(m.Size)
	l.published -= int64(m.Size) * m.payload.Published
}

// Lag describes the elastic messages of an in-memory queue. Each queue counts the full size of a shared payload.
type Lag struct {
	Held    int64         // bytes of all elastic messages
	Pending int64         // the part of Held that the consumer has yet to take
	Waited  time.Duration // mean time since the publication of the pending bytes
}

// Lag describes the queue's elastic messages at the time now; see Payload.Published.
func (q *Queue) Lag(now int64) Lag {
	result := Lag{Held: int64(q.elastic), Pending: q.lag.bytes}
	if q.lag.bytes > 0 {
		mean := (now*q.lag.bytes - q.lag.published) / q.lag.bytes
		result.Waited = time.Duration(max(mean, 0)) * time.Millisecond
	}
	return result
}

// HoldsOnly reports whether p is the only elastic message of the queue. p must be a payload that was just added.
func (q *Queue) HoldsOnly(p *Payload) bool {
	holds := func(l *level) bool {
		if len(l.waiting) > 0 {
			return l.waiting[len(l.waiting)-1].payload == p
		}
		for _, m := range l.notWaiting {
			if m.payload == p {
				return true
			}
		}
		return false
	}
	return q.elastic == p.Size && slices.ContainsFunc(q.levels, holds)
}

// Abandon frees the backlog of a subscriber that is being disconnected, and makes Put drop all later messages. It
// passes each undelivered message to onDrop, and not to TakeDrops. A message that awaits a delayed redelivery stays.
func (q *Queue) Abandon(onDrop func(*record.Message)) {
	q.overflowed = true
	for _, l := range q.levels {
		for _, m := range l.waiting {
			onDrop(m.content)
			m.state = gone
			q.freePayload(m)
		}
		l.waiting = nil
		for _, m := range l.notWaiting {
			if m.state != deferred {
				q.freePayload(m)
			}
		}
	}
}
