package queue

import (
	"slices"

	"baton/store/record"
)

const (
	lookMax      = 128     // maximum messages per selector scan
	lookBytesMax = 1 << 20 // bytes of matching messages at which a selector scan stops
)

// A selectorCursor records how far a consumer with a selector has scanned the queue. The consumer
// examines each message once, in queue order and beyond the window. Skipped messages do not affect
// other consumers.
type view struct {
	next   map[*level]record.Sequence // first unexamined sequence of each level
	back   []*Message                 // requeued messages that the cursor has already passed
	passed bool                       // a match was skipped because another consumer owns its group
	begun  int                        // number of resets, to detect stale scans
}

func (v *view) reset() { *v = view{next: map[*level]record.Sequence{}, begun: v.begun + 1} }

// rescanGroups resets the cursors that skipped a message because of its group.
func (q *Queue) lookAgain() {
	for _, c := range q.selective {
		if c.view.passed {
			c.view.reset()
		}
	}
}

// offerRequeued offers a requeued message to the selector consumers whose cursors have passed it.
func (q *Queue) requeued(m *Message) {
	for _, c := range q.selective {
		if m.Sequence >= c.view.next[m.level] {
			continue
		}
		if len(c.view.back) > 2*len(m.level.waiting)+lookMax {
			c.view.back = slices.DeleteFunc(c.view.back, func(x *Message) bool { return x.state != waiting })
		}
		c.view.back = append(c.view.back, m)
	}
}

// nextSelective returns a selector consumer that has credit and unexamined messages, or nil.
func (q *Queue) nextLooking() *Consumer {
	for range q.selective {
		q.lookTurn++
		if c := q.selective[q.lookTurn%len(q.selective)]; c.hasCredit && c.hasUnseen() {
			return c
		}
	}
	return nil
}

func (c *Consumer) hasUnseen() bool {
	return len(c.view.back) > 0 || slices.ContainsFunc(c.q.levels, func(l *level) bool {
		from := c.view.next[l]
		return l.last > 0 && from <= l.last && l.hasSince(from)
	})
}

// A SelectorScan lists candidate messages for a consumer with a selector. If Scan is set, the
// caller reads the index and calls Found. It then sets Seen and Wanted in List and calls
// [Queue.Claim]. It may stop early, and should do so when Enough returns true.
type Look struct {
	Consumer *Consumer
	Scan     Scan // Limit is 0 if no index scan is needed
	List     []Candidate

	level *level // nil if List holds requeued messages
	next  record.Sequence
	begun int // the cursor's reset count when the scan began
}

// A Candidate is a message on which the caller evaluates a selector.
type Candidate struct {
	Read
	Content *record.Message // nil if the caller must read it from the log
	Seen    bool            // the message was examined or no longer exists
	Wanted  bool
}

func candidate(m *Message) Candidate { return Candidate{Read: readOf(m), Content: m.content} }

// beginSelectorScan returns the next candidates for c.
func (q *Queue) look(c *Consumer) *Look {
	k := &Look{Consumer: c, begun: c.view.begun}
	if n := min(len(c.view.back), lookMax); n > 0 {
		for _, m := range c.view.back[:n] {
			if m.state == waiting {
				k.List = append(k.List, candidate(m))
			}
		}
		c.view.back = c.view.back[n:]
		return k
	}
	for _, l := range q.levels {
		from := c.view.next[l]
		if from > l.last || l.last == 0 {
			continue
		}
		k.level = l
		if from < l.next {
			first, _ := l.search(from)
			rest := l.waiting[first:l.inOrder()]
			for _, m := range rest[:min(len(rest), lookMax)] {
				k.List = append(k.List, candidate(m))
			}
			if k.next = l.next; len(rest) > lookMax {
				k.next = rest[lookMax].Sequence
			}
			if len(k.List) > 0 || k.next > l.last {
				return k
			}
			from = l.next
		}
		k.Scan = l.scan(from, lookMax)
		return k
	}
	return k
}

// Found adds the result of k.Scan to the candidates.
func (k *Look) Found(found []Entry) {
	k.next = k.Scan.last + 1
	if len(found) == k.Scan.Limit {
		k.next = found[len(found)-1].Sequence + 1
	}
	for _, e := range found {
		k.List = append(k.List, candidate(newMessage(k.level, e)))
	}
}

// Enough reports whether the scan should stop after matching this many bytes.
func (k *Look) Enough(bytes int) bool { return bytes >= lookBytesMax }

// Claim delivers the matching candidates that are still waiting. Candidates that the consumer
// cannot take now are examined again later.
func (q *Queue) Claim(k *Look, now int64, w *Work) {
	c := k.Consumer
	if k.level != nil && k.begun == c.view.begun {
		c.view.next[k.level] = k.next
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
		m := x.Message.level.current(x.Message)
		if m == nil {
			continue
		}
		if full || !x.Seen {
			c.seeAgain(m)
			continue
		}
		m.learn(x.Content)
		if owner := q.groups[m.group]; m.group != 0 && owner != nil && owner != c {
			c.view.passed = true
			continue
		}
		if cause, is := q.verdict(m, now, ""); is {
			if !q.deadFull() {
				q.unqueue(m)
				q.deadLetter(m, cause)
			}
			continue
		}
		if full = !c.hasCredit || !c.reserve(m.Size); full {
			c.seeAgain(m)
			continue
		}
		q.unqueue(m)
		first := m.group != 0 && q.groups[m.group] == nil
		if m.group != 0 {
			q.join(m, c)
		}
		w.Deliveries = append(w.Deliveries, q.deliver(m, c, x.Content, first, now))
	}
}

// revisitMessage makes the consumer's cursor examine m again.
func (c *Consumer) seeAgain(m *Message) {
	l := m.level
	if i, found := l.search(m.Sequence); found {
		c.view.back = append(c.view.back, l.waiting[i])
	} else {
		c.view.next[l] = min(c.view.next[l], m.Sequence)
	}
}

// removeIfWaiting removes m from the waiting list if it is there.
func (q *Queue) unqueue(m *Message) {
	if i, found := m.level.search(m.Sequence); found {
		m.level.remove(i)
	}
}
