package queue

import (
	"slices"

	"baton/store/record"
)

const (
	lookMax      = 128     // messages that a consumer looks at in one go
	lookBytesMax = 1 << 20 // of messages that it wants in one go, but for the first
)

// view is how far a consumer with a selector has seen the queue. It sees each
// message once, in the order of the queue and far beyond the window. What it
// passes over costs it a reading, and the others nothing.
type view struct {
	next   map[*level]record.Sequence // the first that it has not seen
	back   []*Message                 // came back since, from before next
	passed bool                       // a message was passed over because its group is another's
	begun  int                        // how often it began at the front
}

func (v *view) reset() { *v = view{next: map[*level]record.Sequence{}, begun: v.begun + 1} }

// lookAgain lets consumers see again what they passed over for its group.
func (q *Queue) lookAgain() {
	for _, c := range q.selective {
		if c.view.passed {
			c.view.reset()
		}
	}
}

// requeued shows a message that waits again to those who have passed its place.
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

// nextLooking returns a consumer with a selector that has something to look at,
// and can take it if it wants it.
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

// Look is what a consumer with a selector looks at. The caller answers Scan, if
// it is set, with Found; marks what was looked at and what is wanted of List;
// and calls Claim. It may stop early, and should when Enough says so.
type Look struct {
	Consumer *Consumer
	Scan     Scan // Limit is 0 if there is nothing to scan
	List     []Candidate

	level *level // nil: List came back
	next  record.Sequence
	begun int // of the consumer's view
}

// Candidate is a message that is looked at.
type Candidate struct {
	Read
	Content *record.Message // nil: to be read first
	Seen    bool            // it was looked at, or is gone
	Wanted  bool
}

func candidate(m *Message) Candidate { return Candidate{Read: readOf(m), Content: m.content} }

// look begins to look.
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

// Found answers Scan.
func (k *Look) Found(found []Entry) {
	k.next = k.Scan.last + 1
	if len(found) == k.Scan.Limit {
		k.next = found[len(found)-1].Sequence + 1
	}
	for _, e := range found {
		k.List = append(k.List, candidate(newMessage(k.level, e)))
	}
}

// Enough says that so many bytes of wanted messages are enough for one go.
func (k *Look) Enough(bytes int) bool { return bytes >= lookBytesMax }

// Claim gives a consumer what it wants, if it is still there. What it cannot
// take now it looks at again.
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

// seeAgain makes a consumer come back to a message.
func (c *Consumer) seeAgain(m *Message) {
	l := m.level
	if i, found := l.search(m.Sequence); found {
		c.view.back = append(c.view.back, l.waiting[i])
	} else {
		c.view.next[l] = min(c.view.next[l], m.Sequence)
	}
}

// unqueue takes a message from those that wait, if it is in memory.
func (q *Queue) unqueue(m *Message) {
	if i, found := m.level.search(m.Sequence); found {
		m.level.remove(i)
	}
}
