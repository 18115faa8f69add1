package queue

import (
	"cmp"
	"fmt"
	"slices"

	"baton/store/record"
)

// level is the messages of one priority. Of those that are in the index it has
// in memory the next ones to be delivered, and all that do not wait any more and are not gone.
//
// Each live message before next is in exactly one of waiting and notWaiting. One that
// were in neither would not be delivered while this leadership lasts; one in
// both would be delivered twice.
type level struct {
	priority uint8

	// waiting is sorted by sequence. What came back may be behind next: its order
	// among those that are in the index alone is kept, so it waits for them.
	waiting    []*Message
	notWaiting map[record.Sequence]*Message
	next       record.Sequence // of the first that only the index has
	last       record.Sequence // the newest in the index, 0 if there was never one
	// inherited is the newest that was there when the queue was loaded. If it is too low, a
	// consumer may get a message twice and not be told.
	inherited record.Sequence

	// removed collects what is acked behind next while the index is read, whose
	// answer may still have it. nil: it is not read.
	removed map[record.Sequence]struct{}
}

func bySequence(m *Message, s record.Sequence) int { return cmp.Compare(m.Sequence, s) }

// search returns the place of a sequence among those that wait.
func (l *level) search(s record.Sequence) (int, bool) {
	if n := len(l.waiting); n == 0 || l.waiting[n-1].Sequence < s {
		return n, false
	}
	return slices.BinarySearchFunc(l.waiting, s, bySequence)
}

// inOrder is how many of those that wait come before all that only the index has.
func (l *level) inOrder() int {
	i, _ := l.search(l.next)
	return i
}

// hasWork says whether there is a message to deliver.
func (l *level) hasWork() bool { return len(l.waiting) > 0 || l.next <= l.last }

// hasSince says whether there may be one from a sequence on.
func (l *level) hasSince(s record.Sequence) bool {
	n := len(l.waiting)
	return l.next <= l.last || n > 0 && l.waiting[n-1].Sequence >= s
}

// remove removes the i-th of those that wait from among them.
func (l *level) remove(i int) {
	if i > 0 {
		l.waiting = slices.Delete(l.waiting, i, i+1)
		return
	}
	l.waiting[0] = nil
	if l.waiting = l.waiting[1:]; len(l.waiting) == 0 {
		l.waiting = nil
	}
}

// current returns the message as the level has it: one that was read from the
// index may be in memory by now. It is nil if it does not wait any more.
func (l *level) current(m *Message) *Message {
	if l.notWaiting[m.Sequence] != nil {
		return nil
	}
	if i, found := l.search(m.Sequence); found {
		return l.waiting[i]
	}
	if _, is := l.removed[m.Sequence]; is || m.Sequence < l.next {
		return nil
	}
	return m
}

// find returns a message that is in memory, nil if only the index has it.
func (l *level) find(s record.Sequence) *Message {
	if m := l.notWaiting[s]; m != nil {
		return m
	}
	if i, found := l.search(s); found {
		return l.waiting[i]
	}
	return nil
}

// merge puts messages among those that wait.
func (l *level) merge(list []*Message) {
	if len(list) == 1 {
		i, _ := l.search(list[0].Sequence)
		l.waiting = slices.Insert(l.waiting, i, list[0])
		return
	}
	l.waiting = append(l.waiting, list...)
	order := func(x, y *Message) int { return cmp.Compare(x.Sequence, y.Sequence) }
	if !slices.IsSortedFunc(l.waiting, order) {
		slices.SortFunc(l.waiting, order)
	}
}

// Scan asks for the live messages of a level in the index, from a sequence on, in
// rising order, and fewer than Limit only if there are no more.
type Scan struct {
	Priority uint8
	From     record.Sequence
	Limit    int

	level *level
	last  record.Sequence // the newest that the answer must have
}

// scan begins to read the level from a sequence on.
func (l *level) scan(from record.Sequence, limit int) Scan {
	l.removed = map[record.Sequence]struct{}{}
	return Scan{Priority: l.priority, From: from, Limit: limit, level: l, last: l.last}
}

// Scanned answers the Scan of a Work.
func (q *Queue) Scanned(s Scan, found []Entry) {
	l := s.level
	removed := l.removed
	l.removed = nil
	var list []*Message
	for _, e := range found {
		if e.Sequence < l.next {
			panic(fmt.Sprintf("queue: the index was read from %d and returned %d", l.next, e.Sequence))
		}
		l.next = e.Sequence + 1
		if _, is := removed[e.Sequence]; !is && l.find(e.Sequence) == nil {
			list = append(list, newMessage(l, e))
		}
	}
	if len(list) > 0 {
		l.merge(list)
	}
	if len(found) < s.Limit {
		l.next = max(l.next, s.last+1)
	}
}

// track adds a message to those that do not wait.
func (l *level) track(m *Message) {
	if l.notWaiting == nil {
		l.notWaiting = map[record.Sequence]*Message{}
	}
	l.notWaiting[m.Sequence] = m
}

// untrack undoes track. A map never shrinks, so an empty one goes.
func (l *level) untrack(m *Message) {
	if delete(l.notWaiting, m.Sequence); len(l.notWaiting) == 0 {
		l.notWaiting = nil
	}
}
