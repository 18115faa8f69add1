package queue

import (
	"slices"

	"baton/store/record"
)

// lookaheadBatch is the number of index entries that a lookahead holds in memory.
const lookaheadBatch = 64

// A lookahead serves the consumers without selectors while the window of a level is full of
// messages whose groups are blocked. It reads the rest of the level in batches. It drops the blocked
// messages of each batch from memory, and records where their owners must resume.
//
// Each ready message in [level.next, next) is either in level.waiting, or belongs to a group that
// has an owner. In the second case it is in group.skipped, and also in skipped unless the owner has
// a selector. No group therefore loses its order.
type lookahead struct {
	next    record.Sequence    // first unexamined sequence number
	skipped map[*Consumer]span // dropped messages by the owner of their group
	// The batch is the range [from, to). All its ready messages are in level.waiting.
	from, to record.Sequence
}

// hasBatch reports whether a batch is in memory.
func (a *lookahead) hasBatch() bool { return a.to != 0 }

// firstMissing returns the first sequence number at which the index may have a message that a consumer
// without a selector can take now, and that was not read in an earlier batch. It also removes outdated
// entries from l.ahead.skipped.
func (l *level) firstMissing() record.Sequence {
	if l.ahead == nil {
		return l.next
	}
	first := l.ahead.next
	for c, skipped := range l.ahead.skipped {
		isOutdated := skipped.last < l.next || !c.attached
		if isOutdated {
			delete(l.ahead.skipped, c)
		} else if c.hasCredit {
			first = min(first, skipped.first)
		}
	}
	return max(first, l.next)
}

// assignableEnd returns a sequence number before which l.waiting has every message that a consumer without
// a selector can take now. It ends the lookahead once the whole level is in memory.
func (l *level) assignableEnd() record.Sequence {
	if !l.hasUnread() {
		l.ahead = nil
	}
	first := l.firstMissing()
	isInBatch := l.ahead != nil && l.ahead.from <= first && first < l.ahead.to
	if isInBatch {
		return l.ahead.to // the batch of the lookahead is in memory
	}
	return first
}

// needsScan reports whether the index may have a message that a consumer without a selector can
// take, given that all assignable messages are blocked.
func (q *Queue) needsScan(l *level) bool {
	if !l.hasUnread() {
		return false // the whole level is in memory
	}
	windowHasRoom := l.countDeliverable() < q.cfg.Window
	return windowHasRoom || l.firstMissing() <= l.last
}

// nextScan returns the index scan that fills the window, or else the scan for the next batch of the
// lookahead. If it must end a batch first, it returns no scan, and the caller examines the level
// again.
func (q *Queue) nextScan(l *level, now int64) Scan {
	deliverable := l.countDeliverable()
	if deliverable < q.cfg.Window {
		wanted := max(q.recent.count(now), deliverable, scanMin) // a busier queue reads more entries at once
		roomInWindow := q.cfg.Window - deliverable
		return l.beginScan(l.next, min(wanted, roomInWindow))
	}

	if l.ahead == nil {
		l.ahead = &lookahead{skipped: map[*Consumer]span{}}
	} else if l.ahead.hasBatch() {
		q.endBatch(l)
		return Scan{}
	}
	s := l.beginScan(l.firstMissing(), lookaheadBatch)
	s.ahead = true
	return s
}

// beginBatch records the range of a lookahead scan. It returns the entries in that range, which
// excludes the messages that Enqueued has not reported yet.
func (a *lookahead) beginBatch(s Scan, found []Entry) []Entry {
	a.from = s.From
	a.to = s.last + 1
	if len(found) == s.Limit { // the limit has ended the scan, so the range ends after the last entry
		a.to = min(a.to, found[len(found)-1].Sequence+1)
	}
	return slices.DeleteFunc(found, func(e Entry) bool { return e.Sequence >= a.to })
}

// endBatch drops the batch from memory. It advances the lookahead past the messages at the start of
// the batch whose groups have owners.
func (q *Queue) endBatch(l *level) {
	ahead := l.ahead
	window := l.countDeliverable()
	rest := l.waiting[window:]
	end := ahead.to
	firstUnowned := slices.IndexFunc(rest, func(m *Message) bool { return m.inBatch && q.ownerOf(m) == nil })
	if firstUnowned >= 0 {
		end = min(end, rest[firstUnowned].Sequence)
	}
	ahead.advance(l.next, end)

	// Free the messages of the batch. rest shares its array with l.waiting, so DeleteFunc compacts l.waiting.
	rest = slices.DeleteFunc(rest, func(m *Message) bool {
		if !m.inBatch {
			return false
		}
		if m.Sequence < end {
			ahead.skip(m)
		}
		q.takeContent(m)
		m.state = gone
		return true
	})
	l.waiting = l.waiting[:window+len(rest)]
	ahead.from = 0
	ahead.to = 0
}

// advance moves the positions that are in the batch to end. A position before windowEnd counts as
// windowEnd, because the window holds all earlier messages.
func (a *lookahead) advance(windowEnd, end record.Sequence) {
	nextPrecedesBatch := max(a.next, windowEnd) < a.from
	if !nextPrecedesBatch {
		a.next = max(a.next, end)
	}
	for c, skipped := range a.skipped {
		precedesBatch := max(skipped.first, windowEnd) < a.from
		if precedesBatch {
			continue
		}
		skipped.first = max(skipped.first, end)
		if skipped.first > skipped.last {
			delete(a.skipped, c)
		} else {
			a.skipped[c] = skipped
		}
	}
}

// skip records that the lookahead has dropped a blocked message from memory, so that it is read again later.
// It notes the message in its group, and also for the group's owner unless that has a selector. m.group must
// have an owner.
func (a *lookahead) skip(m *Message) {
	m.group.skipped.add(spanOf(m))
	owner := m.group.owner
	if owner.Selective {
		return
	}
	skipped := spanOf(m)
	if earlier, ok := a.skipped[owner]; ok {
		skipped = earlier.union(skipped)
	}
	a.skipped[owner] = skipped
}

// rewind moves the lookahead back, so that it reads the message s again. Call it for a message that is ready
// for delivery but not in level.waiting. It does nothing if a is nil.
func (a *lookahead) rewind(s record.Sequence) {
	if a != nil {
		a.next = min(a.next, s)
		a.to = min(a.to, s)
	}
}
