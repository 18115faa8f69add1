package queue

import (
	"slices"

	"baton/store/record"
)

// Summary holds the current statistics of a queue.
type Summary struct {
	Unacked   int // delivered messages whose ack is not yet committed
	Deferred  int
	Parked    int // dead messages whose dead letters cannot be stored yet
	Consumers int
	Oldest    int64 // Entry.Stored of the oldest message in memory; 0 if unknown or not stored
	// Waiting explains why ready messages are not being delivered. It is empty if delivery is not
	// blocked.
	Waiting string
}

// Summary returns the queue's current statistics.
func (q *Queue) Summary() Summary {
	s := Summary{Consumers: len(q.consumers), Deferred: len(q.deferred), Parked: len(q.parked) - q.undecided}
	for _, c := range q.consumers {
		s.Unacked += countTags(c.compacted)
	}
	for _, l := range q.levels {
		var first *Message // the message in memory with the lowest sequence number
		if len(l.waiting) > 0 {
			first = l.waiting[0]
		}
		for _, m := range l.notWaiting {
			isDelivered := m.consumer != nil
			if isDelivered {
				s.Unacked++
			}
			if first == nil || m.Sequence < first.Sequence {
				first = m
			}
		}
		if first == nil || first.Stored <= 0 {
			continue
		}
		if s.Oldest == 0 || first.Stored < s.Oldest {
			s.Oldest = first.Stored
		}
	}
	if q.hasWork() {
		s.Waiting = q.blockedReason()
	}
	return s
}

// blockedReason returns the value of Summary.Waiting for a queue that has ready messages.
func (q *Queue) blockedReason() string {
	hasCredit := func(c *Consumer) bool { return c.hasCredit }
	switch {
	case q.paused:
		return "the queue is paused"
	case q.isParkingFull() && q.undecided > 0:
		return "too many expired messages wait for the evaluation of a selector"
	case q.isParkingFull():
		return "too many dead letters wait for space in the store"
	case len(q.consumers) == 0:
		return "no consumer"
	case q.exclusive != nil && !q.exclusive.hasCredit:
		return "exclusive consumer: " + q.exclusive.noCreditReason()
	case !slices.ContainsFunc(q.consumers, hasCredit):
		return q.consumers[0].noCreditReason()
	case q.examining != nil || q.hasSelectorWork():
		return "" // a selector may still match
	case q.placeholder != nil && q.placeholder.groups.Len() > 0:
		return "a message group waits for an open or prepared transaction"
	case q.withCredit == 0:
		return "no available consumer matches the messages (selectors or message groups)"
	}
	for _, l := range q.levels {
		if len(l.waiting) == 0 {
			continue
		}
		if q.isBlocked(l.waiting[0]) {
			return "the consumer that owns the message group is busy, or its selector does not match"
		}
		break // only the next message in delivery order matters
	}
	return ""
}

// noCreditReason explains why an attached consumer of an unpaused queue cannot take a message.
func (c *Consumer) noCreditReason() string {
	switch {
	case c.Prefetch == 0 && !c.pulling:
		return "consumer has not requested a message (prefetch 0)"
	case c.freePrefetch() == 0:
		return "prefetch limit reached"
	case !c.ready && c.SharedPrefetch:
		return "shared prefetch limit reached, consumer not reading, or paused by flow control or --memory"
	case !c.ready:
		return "consumer not reading, or paused by flow control or --memory"
	}
	return "acknowledgements are waiting to be committed"
}

// OldestEntryScan returns an index scan that lets Summary find the oldest message. The scan reads the first
// entry of a priority level that has no messages in memory. OldestEntryScan returns false if no scan is
// needed.
func (q *Queue) OldestEntryScan() (Scan, bool) {
	for _, l := range q.levels {
		if l.isUnused() && l.hasUnread() {
			return l.beginScan(l.next, 1), true
		}
	}
	return Scan{}, false
}

// Consumers returns the attached consumers. The caller must not modify the slice.
func (q *Queue) Consumers() []*Consumer { return q.consumers }

// SharingConsumers returns the attached consumers that have Options.SharedPrefetch. The caller must
// not modify the slice.
func (q *Queue) SharingConsumers() []*Consumer { return q.sharing }

// InUse reports whether a message is delivered and its ack is not yet committed.
func (q *Queue) InUse(priority uint8, s record.Sequence) bool {
	l := q.findLevel(priority)
	if l == nil {
		return false
	}
	m := l.notWaiting[s]
	return m != nil && m.consumer != nil
}

// AnyInUse reports whether InUse is true for any message.
func (q *Queue) AnyInUse() bool {
	for _, l := range q.levels {
		for _, m := range l.notWaiting {
			if m.consumer != nil {
				return true
			}
		}
	}
	return false
}

// HasUnsettled reports whether the removal of any message is in progress: it is delivered, held by
// a transaction, or on its way to the dead-letter queue.
func (q *Queue) HasUnsettled() bool { return q.deadCount > 0 || q.Summary().Unacked > 0 }

// Level describes one priority level of a queue.
type Level struct {
	Priority uint8
	Last     record.Sequence // highest sequence number reported through Load or Enqueued
}

// Levels returns the queue's priority levels, highest first.
func (q *Queue) Levels() []Level {
	list := make([]Level, len(q.levels))
	for i, l := range q.levels {
		list[i] = Level{l.priority, l.last}
	}
	return list
}
