package queue

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// exceedsShare reports whether an in-memory queue of this size uses too much of the budget. A queue
// may be as large as half the budget minus the total usage of all queues. The other half is
// reserved so that each queue can keep its newest message.
func (m *Memory) exceedsShare(bytes int) bool {
	share := m.Budget.Limit()/2 - m.Budget.Used()
	return int64(bytes) > share
}

// Memory configures an in-memory queue, whose messages are not in the log. Temporary queues and
// non-durable topic subscribers use such queues.
type Memory struct {
	Budget *budget.Budget // memory limit that all in-memory queues share
	// ReleaseDelivered frees a message at delivery instead of at its
	// acknowledgement. The queue cannot redeliver such a message.
	ReleaseDelivered bool
	// MayReleaseDelivered is like ReleaseDelivered, but applies only while memory is short. Messages that
	// await an ack then cannot fill the budget, which would stop a consumer that acknowledges in batches.
	MayReleaseDelivered bool
}

// releasesDelivered reports whether a queue of this size frees a message at its delivery. The delivered messages
// that all queues keep with MayReleaseDelivered stay within a quarter of the budget.
func (m *Memory) releasesDelivered(bytes int) bool {
	if m.ReleaseDelivered {
		return true
	}
	return m.MayReleaseDelivered && m.Budget.Used()+int64(bytes) > m.Budget.Limit()/4
}

// Limit bounds the backlog of an in-memory queue. The shared Budget applies in addition.
type Limit struct {
	Action   policy.Action // behaviour of Put when the backlog is full
	Messages int           // maximum undelivered messages, excluding the consumers' free prefetch
	// Unfiltered means that the consumer's selector must still be evaluated on the message; see Filtering.
	Unfiltered bool
}

// Unlimited is the value of Limit.Messages that disables the message limit. The Budget still
// applies.
const Unlimited = math.MaxInt

// Demand is the capacity that a sender requests in an in-memory queue.
type Demand struct {
	Messages, Bytes int
	Limit           int // backlog limit, as in Limit.Messages
}

// entryBytes is the memory that a queue needs to track one message. The Budget counts it for each reserved
// message, and for each further queue that holds a Payload.
const entryBytes = 208

// A Payload is a message that several in-memory queues share. It is charged to the Budget once.
type Payload struct {
	Content *record.Message // the message; callers must not modify it
	Size    int             // bytes charged to the Budget
	users   atomic.Int32
}

// Fits reports whether an in-memory queue has the requested capacity. An empty queue accepts even a
// request that exceeds its limits, because waiting would not help.
func (q *Queue) Fits(demand Demand) bool {
	count := q.countUndelivered() + q.reserved.messages
	needed := count + demand.Messages
	// Messages that the consumers can take at once do not count toward the limit.
	tooMany := count > 0 && needed > demand.Limit && needed-q.freePrefetch() > demand.Limit
	if tooMany {
		return false
	}
	shared := q.cfg.Memory.Budget
	bytes := q.used + q.reserved.bytes
	isCaughtUp := count == 0 && q.cfg.Memory.MayReleaseDelivered
	if bytes == 0 || isCaughtUp {
		return shared.Used() < shared.Limit()
	}
	return !q.cfg.Memory.exceedsShare(bytes + demand.Bytes)
}

// Reserve reserves the requested capacity if it is available. The caller must later call Unreserve,
// even if it adds the messages with Put.
func (q *Queue) Reserve(d Demand) bool {
	if !q.Fits(d) {
		return false
	}
	q.reserved.messages += d.Messages
	q.reserved.bytes += d.Bytes
	q.cfg.Memory.Budget.ForceAcquire(int64(d.Messages * entryBytes))
	return true
}

// Unreserve releases all or part of a reservation.
func (q *Queue) Unreserve(messages, bytes int) {
	q.reserved.messages -= messages
	q.reserved.bytes -= bytes
	q.cfg.Memory.Budget.Release(int64(messages * entryBytes))
}

func (q *Queue) countUndelivered() (n int) {
	for _, l := range q.levels {
		n += len(l.waiting)
	}
	return n
}

// freePrefetch returns how many more messages the prefetch limits of all consumers allow.
func (q *Queue) freePrefetch() (n int) {
	for _, c := range q.consumers {
		n += c.freePrefetch()
	}
	return n
}

// Causes of the drops from a full backlog; see TakeDrops.
var (
	backlogFull  = Cause{Overflow: true, Text: "the subscriber's backlog is full"}
	disconnected = Cause{Overflow: true, Text: "the subscriber was disconnected because its backlog was full"}
)

// Put adds a message to an in-memory queue and enforces the limit. With policy.Block it drops
// nothing, because the sender has reserved capacity. With policy.Disconnect it drops a full backlog
// and all later messages, so that the consumer sees no gap. Put returns true when that overflow
// first occurs, and the caller must then disconnect the consumer.
func (q *Queue) Put(p *Payload, limit Limit) (disconnect bool) {
	if q.overflowed {
		q.lost = append(q.lost, Drop{Cause: disconnected, Content: p.Content})
		return false
	}

	m := q.appendPayload(p, limit)
	q.chargePayload(p)

	if limit.Action == policy.DropOldest {
		q.trimBacklog(m, limit.Messages)
	} else if limit.Action == policy.Disconnect {
		if q.overLimit(limit.Messages) || q.exceedsEmptyQueueLimit(m, limit.Messages) {
			q.overflow()
		}
	}
	return q.overflowed
}

// appendPayload adds a message with the next sequence number to the end of its priority level, and returns it.
func (q *Queue) appendPayload(p *Payload, limit Limit) *Message {
	content := p.Content
	priority := content.Priority
	if q.cfg.Policy.IgnorePriority {
		priority = destination.PriorityNormal
	}
	l := q.ensureLevel(priority, firstSequence)
	q.indexMessage(l, l.last+1, content)
	l.last++
	l.next = l.last + 1

	m := newMessage(l, Entry{Sequence: l.last, Size: p.Size, Timestamp: content.Timestamp, Deadline: content.Deadline})
	m.content = content
	m.payload = p
	m.droppable = limit.Action == policy.DropOldest
	m.unfiltered = limit.Unfiltered
	l.waiting = append(l.waiting, m)
	return m
}

// chargePayload charges a new message to the queue and to the shared budget. The budget counts the content once,
// and only an entry for each further queue.
func (q *Queue) chargePayload(p *Payload) {
	q.used += p.Size
	isFirstUser := p.users.Add(1) == 1
	if isFirstUser {
		q.cfg.Memory.Budget.ForceAcquire(int64(p.Size))
	} else {
		q.cfg.Memory.Budget.ForceAcquire(entryBytes)
	}
}

// overflow drops the whole backlog, and makes Put drop all later messages.
func (q *Queue) overflow() {
	q.overflowed = true
	for _, l := range q.levels {
		for _, m := range l.waiting {
			q.dropMessage(m, disconnected)
		}
		l.waiting = nil
	}
}

// overLimit reports whether the backlog exceeds its limits and contains more than one message.
func (q *Queue) overLimit(limit int) bool {
	n := q.countUndelivered()
	if n <= 1 {
		return false
	}
	backlog := n - q.freePrefetch() // the messages that consumers can take now do not count
	tooMany := backlog > limit
	return tooMany || q.cfg.Memory.exceedsShare(q.used)
}

// exceedsEmptyQueueLimit reports whether the newest message would exceed a limit even in an empty queue.
func (q *Queue) exceedsEmptyQueueLimit(newest *Message, limit int) bool {
	backlog := 1 - q.freePrefetch() // with the newest message alone
	if backlog > limit {
		return true
	}
	shared := q.cfg.Memory.Budget
	usedByOthers := shared.Used() - int64(newest.Size)
	return usedByOthers >= shared.Limit()
}

// trimBacklog drops messages until the backlog is within its limits, starting with the oldest
// message of the lowest priority. A wildcard subscriber can hold messages from topics whose policy
// forbids dropping. If every priority level starts with such a message, the newest message is
// dropped instead.
func (q *Queue) trimBacklog(newest *Message, limit int) {
	for q.overLimit(limit) {
		dropped := q.dropOldest(newest)
		if !dropped {
			break
		}
	}
	if q.overLimit(limit) || q.exceedsEmptyQueueLimit(newest, limit) {
		newestIndex := len(newest.level.waiting) - 1
		newest.level.removeWaiting(newestIndex)
		q.dropMessage(newest, backlogFull)
	}
}

// dropOldest drops the oldest message of the lowest priority, and reports whether it dropped one.
// It skips a priority level whose oldest message is not droppable or is the message to keep.
func (q *Queue) dropOldest(keep *Message) bool {
	for _, l := range slices.Backward(q.levels) {
		if len(l.waiting) == 0 {
			continue
		}
		oldest := l.waiting[0]
		if oldest == keep || !oldest.droppable {
			continue
		}
		l.removeWaiting(0)
		q.dropMessage(oldest, backlogFull)
		return true
	}
	return false
}

// dropMessage drops a message from an in-memory queue and records the reason. m must not be in the
// waiting list.
func (q *Queue) dropMessage(m *Message, why Cause) {
	m.state = gone
	q.lost = append(q.lost, Drop{Cause: why, Content: m.content, Redeliveries: m.Redeliveries})
	q.freePayload(m)
}

// freePayload releases the memory of a message in an in-memory queue. It is idempotent. The last queue that
// holds a shared payload releases its content from the budget.
func (q *Queue) freePayload(m *Message) {
	if m.payload == nil {
		return
	}
	q.unindexMessage(m.level, m.Sequence)
	q.used -= m.Size
	wasLastUser := m.payload.users.Add(-1) == 0
	if wasLastUser {
		q.cfg.Memory.Budget.Release(int64(m.Size))
	} else {
		q.cfg.Memory.Budget.Release(entryBytes)
	}
	m.payload = nil
	m.content = nil
}

// A Drop is a message that was dropped from an in-memory queue.
type Drop struct {
	Cause                        // Kind is empty unless the message has expired or was rejected
	Content      *record.Message // nil if the message was already freed; see Memory.ReleaseDelivered
	Redeliveries uint32
}

// TakeDrops returns the messages dropped from an in-memory queue since the last call.
func (q *Queue) TakeDrops() []Drop {
	lost := q.lost
	q.lost = nil
	return lost
}

// Done removes acknowledged messages from an in-memory queue.
func (q *Queue) Done(list []*Message) {
	for _, m := range q.Acking(list) {
		q.removeTracked(m)
		q.freePayload(m)
	}
}

// MemoryMessage is a message of an in-memory queue, with its content.
type MemoryMessage struct {
	Entry
	Content *record.Message
}

// InMemory returns the messages of an in-memory queue in delivery order, including unacknowledged
// ones.
func (q *Queue) InMemory() (all []MemoryMessage) {
	for _, l := range q.levels {
		levelStart := len(all)
		notWaiting := slices.Collect(maps.Values(l.notWaiting))
		for _, m := range slices.Concat(l.waiting, notWaiting) {
			all = append(all, MemoryMessage{m.Entry, m.payload.Content})
		}
		slices.SortFunc(all[levelStart:], func(x, y MemoryMessage) int { return cmp.Compare(x.Sequence, y.Sequence) })
	}
	return all
}

// InMemoryCount returns the number of messages that [Queue.InMemory] would return.
func (q *Queue) InMemoryCount() (n int) {
	for _, l := range q.levels {
		n += len(l.waiting) + len(l.notWaiting)
	}
	return n
}

// Discard drops all messages of an in-memory queue that is being deleted.
func (q *Queue) Discard() {
	for _, l := range q.levels {
		for _, m := range l.waiting {
			q.freePayload(m)
		}
		for _, m := range l.notWaiting {
			q.freePayload(m)
		}
	}
	for len(q.indexes) > 0 {
		q.dropIndex(q.indexes[0])
	}
	q.levels = nil
	q.deferred = nil
}
