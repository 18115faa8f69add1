package queue

import (
	"slices"

	"baton/store/record"
)

const (
	selectorScanMax      = 128     // maximum messages per selector scan
	selectorScanBytesMax = 1 << 20 // bytes of matching messages at which a selector scan stops
)

// A selectorCursor records how far a consumer with a selector has scanned the queue. The consumer
// examines each message once, in queue order, and is not limited by Config.Window. Skipped messages
// do not affect other consumers.
type selectorCursor struct {
	next     map[*level]record.Sequence // first unexamined sequence number of each priority level
	requeued []*Message                 // requeued messages that the cursor has already passed
	passed   bool                       // a match was skipped because another consumer owns its group
	resets   int                        // number of resets, to detect stale scans
}

func (v *selectorCursor) reset() {
	*v = selectorCursor{next: map[*level]record.Sequence{}, resets: v.resets + 1}
}

// rescanGroups resets the cursors that skipped a message because of its group.
func (q *Queue) rescanGroups() {
	for _, c := range q.selective {
		if c.cursor.passed {
			c.cursor.reset()
		}
	}
}

// offerRequeued offers a requeued message to the selector consumers whose cursors have passed it.
func (q *Queue) offerRequeued(m *Message) {
	for _, c := range q.selective {
		if m.Sequence >= c.cursor.next[m.level] {
			continue
		}
		if len(c.cursor.requeued) > 2*len(m.level.waiting)+selectorScanMax {
			c.cursor.requeued = slices.DeleteFunc(c.cursor.requeued, func(x *Message) bool { return x.state != waiting })
		}
		c.cursor.requeued = append(c.cursor.requeued, m)
	}
}

// nextSelective returns a selector consumer that has credit and unexamined messages, or nil.
func (q *Queue) nextSelective() *Consumer {
	for range q.selective {
		q.selectorTurn++
		if c := q.selective[q.selectorTurn%len(q.selective)]; c.hasCredit && c.hasUnexamined() {
			return c
		}
	}
	return nil
}

func (c *Consumer) hasUnexamined() bool {
	return len(c.cursor.requeued) > 0 || slices.ContainsFunc(c.q.levels, func(l *level) bool {
		from := c.cursor.next[l]
		return l.last > 0 && from <= l.last && l.hasUndeliveredFrom(from)
	})
}

// A SelectorScan lists candidate messages for a consumer with a selector. The caller processes it
// in three steps:
//   - If the Scan field is set, read the index and pass the result to AddCandidates.
//   - Set Seen and Wanted for the candidates in List. Stop early if ShouldStop returns true.
//   - Call [Queue.DeliverMatches].
type SelectorScan struct {
	Consumer *Consumer
	Scan     Scan // Limit is 0 if no index scan is needed
	List     []Candidate

	level  *level // priority level being scanned; nil if List holds requeued messages
	next   record.Sequence
	resets int // the cursor's reset count when the scan began
}

// A Candidate is a message on which the caller evaluates a selector.
type Candidate struct {
	Read
	Content *record.Message // the message, or nil if the caller must read it from the log
	Seen    bool            // the message was examined or no longer exists
	Wanted  bool
}

func newCandidate(m *Message) Candidate { return Candidate{Read: newRead(m), Content: m.content} }

func (q *Queue) beginSelectorScan(c *Consumer) *SelectorScan {
	k := &SelectorScan{Consumer: c, resets: c.cursor.resets}
	if n := min(len(c.cursor.requeued), selectorScanMax); n > 0 {
		for _, m := range c.cursor.requeued[:n] {
			if m.state == waiting {
				k.List = append(k.List, newCandidate(m))
			}
		}
		c.cursor.requeued = c.cursor.requeued[n:]
		return k
	}
	for _, l := range q.levels {
		from := c.cursor.next[l]
		if from > l.last || l.last == 0 {
			continue
		}
		k.level = l
		if from < l.next {
			first, _ := l.searchWaiting(from)
			rest := l.waiting[first:l.countDeliverable()]
			for _, m := range rest[:min(len(rest), selectorScanMax)] {
				k.List = append(k.List, newCandidate(m))
			}
			if k.next = l.next; len(rest) > selectorScanMax {
				k.next = rest[selectorScanMax].Sequence
			}
			if len(k.List) > 0 || k.next > l.last {
				return k
			}
			from = l.next
		}
		k.Scan = l.beginScan(from, selectorScanMax)
		return k
	}
	return k
}

// AddCandidates adds the result of k.Scan to the candidates.
func (k *SelectorScan) AddCandidates(found []Entry) {
	k.next = k.Scan.last + 1
	if len(found) == k.Scan.Limit {
		k.next = found[len(found)-1].Sequence + 1
	}
	for _, e := range found {
		k.List = append(k.List, newCandidate(newMessage(k.level, e)))
	}
}

// ShouldStop reports whether the scan should stop, given the total size in bytes of the matches so far.
func (k *SelectorScan) ShouldStop(bytes int) bool { return bytes >= selectorScanBytesMax }

// DeliverMatches delivers the matching candidates that are still waiting. Candidates that the consumer
// cannot take now are examined again later.
func (q *Queue) DeliverMatches(k *SelectorScan, now int64, w *Work) {
	c := k.Consumer
	if k.level != nil && k.resets == c.cursor.resets {
		c.cursor.next[k.level] = k.next
	}
	if k.Scan.Limit > 0 {
		defer func() { k.level.removed = nil }()
	}
	full := false
	for i := range k.List {
		x := &k.List[i]
		if x.Seen && !x.Wanted {
			continue
		}
		m := x.Message.level.resolveCandidate(x.Message)
		if m == nil {
			continue
		}
		if full || !x.Seen {
			c.revisitMessage(m)
			continue
		}
		m.readHeaders(x.Content)
		if owner := q.groups[m.group]; m.group != 0 && owner != nil && owner != c {
			c.cursor.passed = true
			continue
		}
		if cause, is := q.deadLetterCause(m, now, ""); is {
			if !q.deadLimitReached() {
				q.removeIfWaiting(m)
				q.deadLetter(m, cause)
			}
			continue
		}
		if full = !c.hasCredit || !c.reserveCredit(m.Size); full {
			c.revisitMessage(m)
			continue
		}
		q.removeIfWaiting(m)
		first := m.group != 0 && q.groups[m.group] == nil
		if m.group != 0 {
			q.assignGroup(m, c)
		}
		w.Deliveries = append(w.Deliveries, q.recordDelivery(m, c, x.Content, first, now))
	}
}

func (c *Consumer) revisitMessage(m *Message) {
	l := m.level
	if i, found := l.searchWaiting(m.Sequence); found {
		c.cursor.requeued = append(c.cursor.requeued, l.waiting[i])
	} else {
		c.cursor.next[l] = min(c.cursor.next[l], m.Sequence)
	}
}

func (q *Queue) removeIfWaiting(m *Message) {
	if i, found := m.level.searchWaiting(m.Sequence); found {
		m.level.removeWaiting(i)
	}
}
