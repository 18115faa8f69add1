package queue

import (
	"cmp"
	"slices"

	"baton/node/broker/jms"
	"baton/node/broker/selector"
	"baton/store/record"
)

const (
	selectorScanMax      = 128     // maximum messages per selector scan
	selectorScanBytesMax = 1 << 20 // bytes of examined messages at which a selector scan stops
	lookupMin            = 16      // minimum messages per lookup in a selector index
	// missesPerTurn converts the cost of a selector scan into turns of Next. After a scan, costly
	// consumers yield one turn to other work for each missesPerTurn messages that did not match.
	missesPerTurn = 8
)

// A selectorCursor records how far a consumer with a selector has examined the queue. The consumer
// examines each message once, in queue order, and is not limited by Config.Window. Skipped messages
// do not affect other consumers.
type selectorCursor struct {
	index  *selectorIndex // nil if the consumer scans
	keys   []shortKey     // keys that the consumer selects in index; sorted and unique
	levels map[*level]*levelCursor
	passed bool // a match was skipped because another consumer owns its group
	resets int  // number of resets, to detect stale scans
	listed bool // the consumer is in Queue.cheap or Queue.costly
	costly bool // the consumer's last scan examined many messages that did not match
}

type levelCursor struct {
	next     record.Sequence   // first unexamined sequence number
	requeued []record.Sequence // sorted messages that were requeued after the cursor passed them
}

func (v *selectorCursor) at(l *level) *levelCursor {
	if v.levels[l] == nil {
		v.levels[l] = &levelCursor{next: 1}
	}
	return v.levels[l]
}

// wake adds a selector consumer to Queue.cheap or Queue.costly. Next considers only the consumers
// in these lists.
func (c *Consumer) wake() {
	if c.cursor.listed || !c.hasCredit || !c.attached {
		return
	}
	list := &c.q.cheap
	if c.cursor.costly {
		list = &c.q.costly
	}
	*list = append(*list, c)
	c.cursor.listed = true
}

// eachCandidate calls f for the selector consumers that may select a message.
func (q *Queue) eachCandidate(m *Message, f func(*Consumer)) {
	q.unindexed.each(f)
	q.eachIndexedCandidate(m.level, m.Sequence, f)
}

// offerRequeued offers a requeued message to the selector consumers.
func (q *Queue) offerRequeued(m *Message) {
	l := m.level
	q.eachCandidate(m, func(c *Consumer) {
		c.wake()
		isScanning := c == q.examining
		if isScanning && m.groupID != (groupID{}) {
			if owner := q.ownerOf(m); owner == nil || owner == c {
				c.cursor.resets++ // the running scan may deliver a later message of the group
			}
		}

		cursor := c.cursor.at(l)
		if m.Sequence >= cursor.next && !isScanning { // a running scan may be about to pass the message
			return
		}
		if len(cursor.requeued) > 2*len(l.waiting)+selectorScanMax {
			cursor.requeued = slices.DeleteFunc(cursor.requeued, func(s record.Sequence) bool {
				_, isWaiting := l.searchWaiting(s)
				return !isWaiting
			})
		}
		cursor.addRequeued(m.Sequence)
	})
}

func (v *levelCursor) addRequeued(s record.Sequence) {
	if i, found := slices.BinarySearch(v.requeued, s); !found {
		v.requeued = slices.Insert(v.requeued, i, s)
	}
}

// rewindCursor makes a consumer examine a level again, starting at s or earlier.
func (c *Consumer) rewindCursor(l *level, s record.Sequence) {
	v := c.cursor.at(l)
	v.next = min(v.next, s)
	c.cursor.resets++ // a running scan may have skipped the message
	c.wake()
}

// hasRunnable removes consumers without work from the head of a list, and reports whether a
// consumer remains.
func hasRunnable(list *[]*Consumer) bool {
	for len(*list) > 0 {
		if c := (*list)[0]; c.hasCredit && c.hasUnexamined() {
			return true
		}
		popConsumer(list)
	}
	return false
}

func popConsumer(list *[]*Consumer) *Consumer {
	c := (*list)[0]
	(*list)[0], *list = nil, (*list)[1:]
	c.cursor.listed = false
	return c
}

// nextSelective returns a selector consumer that has credit and unexamined messages, or nil. Cheap
// and costly consumers take turns, unless the costly ones must yield. idle is true if the queue has
// no work for consumers without selectors.
func (q *Queue) nextSelective(idle bool) *Consumer {
	hasCheap := hasRunnable(&q.cheap)
	mustYield := q.yieldTurns != 0
	var costlyTurn bool
	if hasCheap {
		costlyTurn = q.costlyFirst && !mustYield
	} else {
		costlyTurn = idle || !mustYield
	}

	if costlyTurn && hasRunnable(&q.costly) {
		q.costlyFirst = false
		return popConsumer(&q.costly)
	}
	if !hasCheap {
		return nil
	}
	q.costlyFirst = true
	return popConsumer(&q.cheap)
}

func (c *Consumer) hasUnexamined() bool { return c.unexaminedLevel() != nil }

// unexaminedLevel returns the highest priority level that may have a message for c, or nil. It
// moves the cursor past the messages that the consumer's index excludes.
func (c *Consumer) unexaminedLevel() *level {
	for _, l := range c.q.levels {
		v := c.cursor.at(l)
		x := c.cursor.index
		if len(v.requeued) > 0 {
			return l
		}
		if x != nil && c != c.q.examining {
			if p := x.postingsOf(l); v.next < p.next {
				if found := p.find(c.cursor.keys, v.next, 1, l.notWaiting); len(found) > 0 {
					v.next = found[0]
					return l
				}
				v.next = p.next
			}
		}
		if v.next <= l.last && l.hasUndeliveredFrom(v.next) {
			return l
		}
	}
	return nil
}

// A SelectorScan lists candidate messages for a consumer with a selector. The caller processes it
// in three steps:
//   - If Scan or Lookup is set, read those index entries and pass them to AddCandidates.
//   - Examine the candidates in List, in order. Stop early if ShouldStop returns true.
//   - Call [Queue.DeliverMatches].
type SelectorScan struct {
	Consumer *Consumer
	Scan     Scan              // Limit is 0 if no index scan is needed
	Lookup   []record.Sequence // sorted messages of Scan.Priority whose index entries are needed
	// Shape is set if the scan builds a selector index. The caller then computes the key of each
	// candidate instead of evaluating the selector.
	Shape *selector.Shape
	List  []Candidate

	queue    *Queue
	level    *level
	next     record.Sequence // first sequence number after the candidates
	requeued bool            // the candidates come from levelCursor.requeued
	credit   int             // number of messages that the consumer can take
	resets   int             // the cursor's reset count when the scan began
}

// A Candidate is a message that the caller examines. The caller sets Seen, and either Wanted or the
// key.
type Candidate struct {
	Read
	Content *record.Message // the message, or nil if the caller must read it from the log
	Seen    bool            // the message was examined or no longer exists
	Wanted  bool            // the selector matches; Content must be set
	Key     selector.Key
	HasKey  bool

	delivered bool // copy of Message.delivered, which needs the queue's lock
}

func newCandidate(m *Message) Candidate {
	return Candidate{Read: newRead(m), Content: m.content, delivered: m.delivered}
}

// Properties returns the values that a selector sees for a candidate whose Content is set. It needs no lock.
func (k *SelectorScan) Properties(x *Candidate) jms.Properties {
	p := k.queue.propertiesOf(x.Content)
	p.Redeliveries = x.Redeliveries
	p.Redelivered = x.delivered
	return p
}

// propertiesOf returns the values that a selector sees for an undelivered message. An in-memory queue
// evaluates selectors only if it is a temporary queue.
func (q *Queue) propertiesOf(content *record.Message) jms.Properties {
	return jms.Properties{Message: content, Queue: q.cfg.Name, Temporary: q.cfg.Memory != nil}
}

// beginSelectorScan returns the next step for a consumer that has unexamined messages. In order of
// preference, the step examines requeued messages, uses the index, extends the index, or scans.
func (q *Queue) beginSelectorScan(c *Consumer) *SelectorScan {
	l := c.unexaminedLevel()
	cursor := c.cursor.at(l)
	index := c.cursor.index
	scan := &SelectorScan{
		Consumer: c,
		Scan:     Scan{Priority: l.priority},
		queue:    q,
		level:    l,
		credit:   c.freePrefetch(),
		resets:   c.cursor.resets,
	}
	q.examining = c

	limit := min(max(scan.credit, lookupMin), selectorScanMax)
	switch {
	case len(cursor.requeued) > 0:
		scan.listRequeued(cursor, limit)
	case index != nil && cursor.next < index.postingsOf(l).next:
		scan.listIndexed(index.postingsOf(l), cursor.next, limit)
	case index != nil && index.postingsOf(l).canExtend(q.cfg.IndexBudget, l.last):
		scan.Shape = index.shape
		scan.listRange(index.postingsOf(l).next)
	default:
		scan.listRange(cursor.next)
	}
	return scan
}

func (k *SelectorScan) listRequeued(v *levelCursor, limit int) {
	k.requeued = true
	n := min(len(v.requeued), limit)
	for _, s := range v.requeued[:n] {
		if i, found := k.level.searchWaiting(s); found && s < v.next { // the cursor reaches the later ones
			k.List = append(k.List, newCandidate(k.level.waiting[i]))
		}
	}
	v.requeued = v.requeued[n:]
}

func (k *SelectorScan) listIndexed(p *postings, from record.Sequence, limit int) {
	l := k.level
	found := p.find(k.Consumer.cursor.keys, from, limit, l.notWaiting)
	k.next = p.next
	if len(found) == limit {
		k.next = found[limit-1] + 1
	}
	for _, s := range found {
		if i, isWaiting := l.searchWaiting(s); isWaiting {
			k.List = append(k.List, newCandidate(l.waiting[i]))
		} else {
			k.Lookup = append(k.Lookup, s)
		}
	}
	if len(k.Lookup) > 0 {
		l.removed = map[record.Sequence]struct{}{}
	}
}

// listRange lists the next messages at or after from. An index build includes the messages that are
// not ready for delivery, because they may be requeued.
func (k *SelectorScan) listRange(from record.Sequence) {
	l := k.level
	if from < l.next {
		first, _ := l.searchWaiting(from)
		rest := l.waiting[first:l.countDeliverable()]
		rest = rest[:min(len(rest), selectorScanMax+1)]
		if k.Shape != nil {
			rest = l.mergeNotWaiting(slices.Clone(rest), from)
		}
		k.next = l.next
		if len(rest) > selectorScanMax {
			k.next = rest[selectorScanMax].Sequence
			rest = rest[:selectorScanMax]
		}
		for _, m := range rest {
			k.List = append(k.List, newCandidate(m))
		}
		if len(k.List) > 0 || k.next > l.last {
			return
		}
		from = l.next
	}
	k.Scan = l.beginScan(from, selectorScanMax)
}

// mergeNotWaiting merges the messages of l.notWaiting in [from, l.next) into a sorted list. Only
// the first selectorScanMax+1 messages of the result are complete.
func (l *level) mergeNotWaiting(list []*Message, from record.Sequence) []*Message {
	for seq, m := range l.notWaiting {
		if seq < from || seq >= l.next {
			continue
		}
		if len(list) > selectorScanMax && seq > list[selectorScanMax].Sequence {
			continue
		}
		i, _ := slices.BinarySearchFunc(list, seq, bySequence)
		list = list[:min(len(list), selectorScanMax+1)]
		list = slices.Insert(list, i, m)
	}
	return list
}

// AddCandidates adds the result of k.Scan or k.Lookup to the candidates.
func (k *SelectorScan) AddCandidates(found []Entry) {
	for _, e := range found {
		k.List = append(k.List, newCandidate(newMessage(k.level, e)))
	}
	switch {
	case len(k.Lookup) > 0:
		slices.SortFunc(k.List, func(x, y Candidate) int { return cmp.Compare(x.Sequence, y.Sequence) })
	case len(found) == k.Scan.Limit:
		k.next = found[len(found)-1].Sequence + 1
	case len(found) > 0: // the scan may return messages that Enqueued has not reported yet
		k.next = max(k.Scan.last, found[len(found)-1].Sequence) + 1
	default:
		k.next = k.Scan.last + 1
	}
}

// ShouldStop reports whether the scan should stop, given the number of matches so far and the total
// size in bytes of the examined messages.
func (k *SelectorScan) ShouldStop(matches, bytes int) bool {
	return matches >= k.credit || bytes >= selectorScanBytesMax
}

// DeliverMatches completes a SelectorScan. It delivers the matching candidates that are still
// waiting. Candidates that the consumer cannot take now are examined again later.
func (q *Queue) DeliverMatches(k *SelectorScan, now int64, w *Work) {
	c := k.Consumer
	cursor := c.cursor.at(k.level)
	isCurrent := c.attached && q.findLevel(k.level.priority) == k.level
	if isCurrent {
		switch {
		case k.Shape != nil:
			q.addKeys(k)
		case k.resets == c.cursor.resets:
			remaining := q.deliverCandidates(k, now, w)
			k.advanceCursor(cursor, remaining)
		default: // an earlier message is available again
			k.advanceCursor(cursor, k.List)
		}
	}
	if k.Scan.Limit > 0 || len(k.Lookup) > 0 {
		k.level.removed = nil
	}

	misses := 0
	for i := range k.List {
		if k.List[i].Seen && !k.List[i].Wanted {
			misses++
		}
	}
	q.examining = nil
	c.cursor.costly = misses >= missesPerTurn
	q.yieldTurns = max(q.yieldTurns, misses/missesPerTurn)
	c.wake()
}

// advanceCursor moves the cursor past the candidates of a scan, except for the remaining ones.
func (k *SelectorScan) advanceCursor(v *levelCursor, remaining []Candidate) {
	switch {
	case k.requeued:
		for i := range remaining {
			v.addRequeued(remaining[i].Sequence)
		}
	case k.resets != k.Consumer.cursor.resets:
	case len(remaining) > 0:
		v.next = remaining[0].Sequence
	default:
		v.next = max(v.next, k.next)
	}
}

// addKeys extends the consumer's index with the keys of the candidates.
func (q *Queue) addKeys(k *SelectorScan) {
	l := k.level
	p := k.Consumer.cursor.index.postingsOf(l)
	for i := range k.List {
		candidate := &k.List[i]
		if !candidate.Seen {
			return
		}
		if candidate.Sequence < p.next {
			continue
		}
		live := l.notWaiting[candidate.Sequence] != nil || l.resolveCandidate(candidate.Message) != nil
		if !q.extendIndex(p, candidate.Sequence, candidate.Key, candidate.HasKey && live) {
			return
		}
	}
	p.next = max(p.next, k.next)
}

// deliverCandidates delivers the matches in order, and returns the candidates that remain.
func (q *Queue) deliverCandidates(k *SelectorScan, now int64, w *Work) []Candidate {
	c := k.Consumer
	for i := range k.List {
		x := &k.List[i]
		if !x.Seen {
			return k.List[i:]
		}
		m := k.level.resolveCandidate(x.Message)
		if m == nil || !x.Wanted {
			continue
		}
		m.readHeaders(x.Content)
		if owner := q.ownerOf(m); owner != nil && owner != c {
			c.cursor.passed = true
			m.group.skipped.add(spanOf(m))
			continue
		}
		if cause, isDead := q.deadLetterCause(m, now, ""); isDead {
			q.removeUndeliverable(m, cause)
			continue
		}
		if !c.hasCredit || !c.reserveCredit(m.Size) {
			return k.List[i:]
		}
		q.removeIfWaiting(m)
		w.Deliveries = append(w.Deliveries, q.recordDelivery(m, c, x.Content, now))
	}
	return nil
}

func (q *Queue) removeIfWaiting(m *Message) {
	if i, found := m.level.searchWaiting(m.Sequence); found {
		m.level.removeWaiting(i)
	}
}
