package queue

import (
	"container/list"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"baton/node/broker/jms"
	"baton/store/record"
)

// A groupID is the first 128 bits of the SHA-256 digest of a group name. Its size does not depend on
// the name. The zero value means that a message has no group.
type groupID [16]byte

// groupOf returns the group of a message, and whether the message closes it.
// As in ActiveMQ, the empty string names a group, and a negative group sequence number closes the group.
func groupOf(m *record.Message) (id groupID, closesGroup bool) {
	for i := range m.Headers {
		h := &m.Headers[i]
		switch h.Name {
		case jms.HeaderGroup:
			if id == (groupID{}) { // the first header applies
				sum := sha256.Sum256([]byte(h.Value))
				id = groupID(sum[:])
			}
		case jms.HeaderGroupSequence:
			closesGroup = strings.HasPrefix(strings.TrimSpace(h.Value), "-")
		}
	}
	return id, closesGroup
}

// hasGroup reports whether m belongs to a message group. It is false until the headers have been read.
func (m *Message) hasGroup() bool { return m.groupID != (groupID{}) }

// A group is the assignment of a message group to a consumer. It is idle while none of its
// delivered messages is unacknowledged.
type group struct {
	id      groupID
	owner   *Consumer     // nil after the group is released
	unacked int           // delivered messages that are neither removed nor requeued
	owned   *list.Element // element of owner.groups
	idle    *list.Element // element of groupTable.idle; nil unless the group is idle
	skipped spans         // messages that a cursor has passed because the group has an owner
}

// A groupTable holds the groups of a queue that have an owner.
type groupTable struct {
	byID map[groupID]*group
	peak int       // largest size of byID
	idle list.List // idle groups, least recently used first
}

// A GroupBudget limits the idle message groups that several queues remember. An idle group has no
// unacknowledged message, and needs about 250 bytes. See [Queue.TrimGroups].
type GroupBudget struct {
	Max    int64        // number of idle groups in all queues
	used   atomic.Int64 // number of idle groups
	queues atomic.Int64 // number of queues that have idle groups
}

// Used returns the number of idle groups in all queues.
func (b *GroupBudget) Used() int64 { return b.used.Load() }

// A span is a range of sequence numbers in one priority level, including both ends.
type span struct {
	priority    uint8
	first, last record.Sequence
}

func spanOf(m *Message) span { return span{m.Priority, m.Sequence, m.Sequence} }

// union returns the smallest span that includes two spans of one priority level.
func (x span) union(y span) span {
	return span{x.priority, min(x.first, y.first), max(x.last, y.last)}
}

// spans holds at most one span per priority level.
type spans []span

// add extends the span of x's priority level so that it includes x.
func (s *spans) add(x span) {
	for i, y := range *s {
		if y.priority == x.priority {
			(*s)[i] = x.union(y)
			return
		}
	}
	*s = append(*s, x)
}

// advance removes the sequence numbers before next from the span of a priority level.
func (s *spans) advance(priority uint8, next record.Sequence) {
	for i := range *s {
		x := &(*s)[i]
		if x.priority != priority {
			continue
		}
		x.first = max(x.first, next)
		isEmpty := x.first > x.last
		if isEmpty {
			*s = slices.Delete(*s, i, i+1)
		}
		return
	}
}

// ownerOf returns the consumer that owns m's group, and sets m.group. It returns nil if m has no
// group, the group has no owner, or m's headers have not been read.
func (q *Queue) ownerOf(m *Message) *Consumer {
	if !m.hasGroup() {
		return nil
	}
	needsLookup := m.group == nil || m.group.owner == nil // a released group has no owner
	if needsLookup {
		m.group = q.groups.byID[m.groupID]
		if m.group == nil {
			return nil
		}
	}
	return m.group.owner
}

// isBlocked reports whether m's group belongs to a consumer that assignMessages cannot serve now.
func (q *Queue) isBlocked(m *Message) bool {
	c := q.ownerOf(m)
	return c != nil && (c.Selective || !c.hasCredit)
}

// assignGroup records the delivery of m to c in m's group. It reports whether the group had no
// owner. It releases the group if m closes it.
func (q *Queue) assignGroup(m *Message, c *Consumer) (first bool) {
	if !m.hasGroup() || c.IgnoreGroups {
		return false
	}
	first = q.ownerOf(m) == nil
	if first {
		m.group = q.addGroup(m.groupID, c)
	}
	g := m.group
	q.removeIdle(g)
	g.unacked++
	m.counted = true
	if !c.Selective { // the owner has received all earlier messages of the group
		g.skipped.advance(m.Priority, m.Sequence+1)
	}
	if m.closesGroup {
		skipped := q.releaseGroup(g)
		q.rewindTo(skipped)
	}
	return first
}

// addGroup creates a message group and assigns it to a consumer.
func (q *Queue) addGroup(id groupID, owner *Consumer) *group {
	table := &q.groups
	g := &group{id: id, owner: owner}
	if table.byID == nil {
		table.byID = map[groupID]*group{}
	}
	table.byID[id] = g
	g.owned = owner.groups.PushBack(g)
	table.peak = max(table.peak, len(table.byID))
	return g
}

// ensurePlaceholder returns the consumer that stands for the detached consumers of messages in
// transactions. It never has credit.
func (q *Queue) ensurePlaceholder() *Consumer {
	if q.placeholder == nil {
		q.placeholder = &Consumer{queue: q}
	}
	return q.placeholder
}

// blockGroup blocks the group of m until m is removed or requeued. A transaction holds m, and its
// consumer is detached. blockGroup does nothing if another consumer owns the group.
func (q *Queue) blockGroup(m *Message) {
	g := q.groups.byID[m.groupID]
	if g == nil {
		g = q.addGroup(m.groupID, q.ensurePlaceholder())
	}
	if g.owner != q.placeholder {
		return
	}
	g.unacked++
	m.group = g
	m.counted = true
}

// settleGroup records that a message was removed or requeued. It does nothing unless the message counts as
// unacknowledged in its group. After the last such message, the group becomes idle, or is released if its
// consumer is detached.
func (q *Queue) settleGroup(m *Message) {
	if !m.counted {
		return
	}
	g := m.group
	m.counted = false
	g.unacked--
	isReleased := g.owner == nil
	if g.unacked > 0 || isReleased {
		return
	}
	if g.owner == q.placeholder {
		skipped := q.releaseGroup(g)
		q.rewindTo(skipped)
		return
	}
	g.idle = q.groups.idle.PushBack(g)
	q.cfg.GroupBudget.used.Add(1)
	isFirstIdle := q.groups.idle.Len() == 1
	if isFirstIdle {
		q.cfg.GroupBudget.queues.Add(1)
	}
	q.TrimGroups()
}

// removeIdle removes g from the idle groups and from their budget, if it is idle.
func (q *Queue) removeIdle(g *group) {
	if g.idle == nil {
		return
	}
	q.groups.idle.Remove(g.idle)
	g.idle = nil
	q.cfg.GroupBudget.used.Add(-1)
	if q.groups.idle.Len() == 0 {
		q.cfg.GroupBudget.queues.Add(-1)
	}
}

// TrimGroups forgets the owners of the least recently used idle groups while Config.GroupBudget is
// exceeded and the queue has more than an equal share of it. The queue does this itself whenever a
// group becomes idle. The caller must also call it periodically while the budget is exceeded,
// because the share of a queue without traffic shrinks when other queues add groups.
func (q *Queue) TrimGroups() {
	var skipped spans
	budget := q.cfg.GroupBudget
	idle := &q.groups.idle
	for budget.Used() > budget.Max {
		// An equal share is budget.Max divided by the number of queues with idle groups.
		exceedsShare := int64(idle.Len())*budget.queues.Load() > budget.Max
		if !exceedsShare {
			break
		}
		oldest := idle.Front().Value.(*group)
		for _, x := range q.releaseGroup(oldest) {
			skipped.add(x)
		}
	}
	q.rewindTo(skipped)
}

// releaseGroupsOf releases all groups of a consumer.
func (q *Queue) releaseGroupsOf(c *Consumer) {
	var skipped spans
	for c.groups.Len() > 0 {
		g := c.groups.Front().Value.(*group)
		for _, x := range q.releaseGroup(g) {
			skipped.add(x)
		}
	}
	q.rewindTo(skipped)
}

// releaseGroup removes a group from its owner. The caller must pass the result to rewindTo.
func (q *Queue) releaseGroup(g *group) (skipped spans) {
	q.removeIdle(g)
	g.owner.groups.Remove(g.owned)
	g.owner = nil
	g.owned = nil
	table := &q.groups
	delete(table.byID, g.id)
	if len(table.byID) < table.peak/4 { // copy the map, because maps never shrink
		table.byID = maps.Collect(maps.All(table.byID))
		table.peak = len(table.byID)
	}
	return g.skipped
}

// rewindTo moves the lookahead and the selector cursors back to the messages that they skipped because of a
// group that is now released.
func (q *Queue) rewindTo(skipped spans) {
	for _, x := range skipped {
		l := q.findLevel(x.priority)
		if l == nil {
			continue
		}
		includesUnread := x.last >= l.next
		if l.ahead != nil && includesUnread {
			l.ahead.next = min(l.ahead.next, x.first)
		}
		q.requestRewind(l, rewind{skipping: x.first})
	}
}
