package queue

import (
	"hash/maphash"
	"strings"
	"time"

	"baton/store/record"
)

// state of a message in memory.
type state uint8

const (
	waiting        state = iota // to be delivered
	inFlight                    // with a consumer, which has not settled it
	held                        // acknowledged in a transaction that is open
	heldBack                    // given back in one
	prepared                    // acknowledged in one that is prepared: only its end changes that
	acking                      // its ack is on its way to the log
	deferred                    // came back, and is delivered again at a time
	dead                        // on its way out of the queue
	gone                        // by an ack, or a removal
	ackedElsewhere              // by somebody else's ack while a transaction held it
)

// Entry is a message as the index has it.
type Entry struct {
	Sequence     record.Sequence
	Position     record.Position // of its record in the log
	Size         int             // of that record, bytes
	Timestamp    int64           // Unix milliseconds
	Deadline     int64           // Unix milliseconds; 0: it does not expire
	Redeliveries uint32          // how often it came back and that counted
}

// Message is a message that is in memory: one that waits within the window, or
// one that was taken and is not gone. Its fields are for reading, and guarded by
// whatever serialises the calls of the queue.
type Message struct {
	Entry
	Priority uint8
	ID       string // known once its content was

	level     *level
	state     state
	delivered bool            // some consumer had it, now or before
	counts    bool            // Redeliveries is to be written down
	until     time.Time       // while deferred
	content   *record.Message // nil: it has to be read
	consumer  *Consumer       // while in flight, held or acking
	tag       uint64          // of that delivery
	since     int64           // when that was, Unix milliseconds
	tx        uint64          // the transaction that holds it
	payload   *Payload        // of a queue in memory; nil after free
	droppable bool            // its topic's policy is policy.DropOldest

	// What its content says of groups, once that was read.
	known bool
	group int32 // from 1; 0: none
	last  bool  // of its group
}

func newMessage(l *level, e Entry) *Message {
	return &Message{Entry: e, Priority: l.priority, level: l, delivered: e.Redeliveries > 0}
}

// Delivered reports whether a consumer has had the message, and whether an earlier leader may
// have delivered it. The caller holds the lock of the queue.
func (m *Message) Delivered() (again, inherited bool) {
	return m.delivered, m.Sequence <= m.level.inherited
}

// Headers of message groups; the names are JMS's.
const (
	headerGroup         = "JMSXGroupID"
	headerGroupSequence = "JMSXGroupSeq"
)

// groupBuckets bounds what a queue remembers of groups: groups whose names fall
// into one bucket go to one consumer together.
const groupBuckets = 8192

// groupSeed makes the buckets of this process; they are not stored.
var groupSeed = maphash.MakeSeed()

// Group is the bucket of a message's group, from 1; 0 if it has none. last says
// that the group ends with it.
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

// learn takes from a message's content what the choice of a consumer needs.
func (m *Message) learn(content *record.Message) {
	if !m.known {
		m.known, m.ID = true, content.ID
		m.group, m.last = Group(content)
	}
}
