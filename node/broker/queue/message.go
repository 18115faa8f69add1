package queue

import (
	"hash/maphash"
	"strings"
	"time"

	"baton/store/index"
	"baton/store/record"
)

type state uint8

const (
	waiting        state = iota // ready for delivery
	inFlight                    // delivered and unacknowledged
	held                        // acknowledged in an open transaction
	heldNack                    // nacked in an open transaction
	prepared                    // acknowledged in a prepared XA transaction
	acking                      // the ack is proposed but not yet applied
	deferred                    // waiting for a delayed redelivery
	dead                        // expired, rejected or withdrawn; removal is pending
	gone                        // removed from the queue
	ackedElsewhere              // removed by another ack while a transaction held it
)

// Entry is the index entry of a message.
type Entry = index.Entry

// A Message is a message that the queue tracks in memory. Callers may read its fields while holding
// the lock that serializes calls to the queue.
type Message struct {
	Entry
	Priority uint8
	ID       string // message ID; empty until the content has been read

	level      *level
	state      state
	delivered  bool            // the message was delivered at least once
	countDirty bool            // Redeliveries must be stored in the log
	until      time.Time       // redelivery time of a deferred message
	content    *record.Message // cached message; nil until it is read from the log
	consumer   *Consumer       // the consumer that received the message; nil once it is requeued
	tag        uint64          // tag of the current delivery
	since      int64           // time of the current delivery in Unix milliseconds
	tx         uint64          // number of the transaction that holds the message
	payload    *Payload        // shared content of a message in an in-memory queue; nil once it is freed
	droppable  bool            // the topic's policy is policy.DropOldest

	// The message group fields are valid only after the headers have been read.
	known bool
	group int32 // group bucket, starting at 1; 0 means no group
	last  bool  // the message closes its group
}

func newMessage(l *level, e Entry) *Message {
	return &Message{Entry: e, Priority: l.priority, level: l, delivered: e.Redeliveries > 0}
}

// Delivered reports whether the message was delivered before, and whether an earlier leader may
// have delivered it. The caller holds the queue's lock.
func (m *Message) Delivered() (again, inherited bool) {
	return m.delivered, m.Sequence <= m.level.inherited
}

// JMS headers for message groups.
const (
	headerGroup         = "JMSXGroupID"
	headerGroupSequence = "JMSXGroupSeq"
)

// groupBuckets limits the memory used for message groups. Groups that hash to the same bucket share
// a consumer.
const groupBuckets = 8192

// groupSeed seeds the group hash. Buckets are not stored, so it may differ between processes.
var groupSeed = maphash.MakeSeed()

// Group returns the hash bucket of a message's group, starting at 1, or 0 if it has no group. last
// is true if the message closes the group.
func Group(m *record.Message) (bucket int32, last bool) {
	for i := range m.Headers {
		switch h := &m.Headers[i]; h.Name {
		case headerGroup:
			if h.Value != "" && bucket == 0 {
				bucket = 1 + int32(maphash.String(groupSeed, h.Value)%groupBuckets)
			}
		case headerGroupSequence:
			last = strings.HasPrefix(strings.TrimSpace(h.Value), "-")
		}
	}
	return bucket, last
}

func (m *Message) readHeaders(content *record.Message) {
	if !m.known {
		m.known, m.ID = true, content.ID
		m.group, m.last = Group(content)
	}
}
