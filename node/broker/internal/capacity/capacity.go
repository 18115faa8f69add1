// Package capacity does the accounting for the limits of queues and of the store. It is part of flow
// control, and calls only the index under its lock.
package capacity

import (
	"fmt"
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/term"
	"baton/node/broker/limit"
	"baton/node/broker/policy"
)

// BacklogPollInterval is how often a blocked sender polls for backlog space. Polling is needed
// because senders are not woken when another queue frees shared memory.
const BacklogPollInterval = 250 * time.Millisecond

// A Ledger counts the messages that are reserved in a bounded queue but not indexed yet. The zero value
// is empty. It is not safe for concurrent use.
type Ledger struct {
	messages, bytes int64
	byID            map[string]copies
}

// copies counts the reserved messages that share one ID. Clients may reuse IDs.
type copies struct{ count, bytes int64 }

// Reserved returns the totals of the reserved messages.
func (l *Ledger) Reserved() (messages, bytes int64) { return l.messages, l.bytes }

// Reserve adds a message of the given size.
func (l *Ledger) Reserve(id string, bytes int64) {
	if l.byID == nil {
		l.byID = map[string]copies{}
	}
	c := l.byID[id]
	l.byID[id] = copies{count: c.count + 1, bytes: c.bytes + bytes}
	l.messages++
	l.bytes += bytes
}

// Release removes one message with this ID. It returns false if there is none, for example because an
// earlier leader accepted the message.
func (l *Ledger) Release(id string) bool {
	c, ok := l.byID[id]
	if !ok {
		return false
	}
	bytes := c.bytes / c.count // the ledger has only the total, so release the average size
	if c.count > 1 {
		l.byID[id] = copies{count: c.count - 1, bytes: c.bytes - bytes}
	} else {
		delete(l.byID, id)
	}
	l.messages--
	l.bytes -= bytes
	return true
}

// Usage is a number of messages and their total size.
type Usage struct{ Messages, Bytes int64 }

// Check returns an explanation and ErrFull if adding more to the used capacity of a queue would exceed its
// limits. A limit of 0 means no limit.
func Check(queue string, limits *policy.Limits, used, more Usage) (why string, err error) {
	setting := ""
	switch {
	case used.Messages == 0: // an empty queue admits any size, or an oversized send could never succeed
		return "", nil
	case limits.Messages > 0 && used.Messages+more.Messages > limits.Messages:
		why = fmt.Sprintf("queue %q is full (%d messages, limit %d)", destination.Label(queue), used.Messages, limits.Messages)
		setting = "limits.messages"
	case limits.Bytes > 0 && used.Bytes+more.Bytes > limits.Bytes:
		why = fmt.Sprintf("queue %q is full (%d bytes, limit %d)", destination.Label(queue), used.Bytes, limits.Bytes)
		setting = "limits.bytes"
	default:
		return "", nil
	}
	return why, errFull(setting, why)
}

func errFull(setting, why string) error {
	return limit.Errorf(setting, "%w: %s; consume messages or raise the limit", brokererr.ErrFull, why)
}

// StoreInterval is the maximum age of the store size that a [Store] has cached.
const StoreInterval = 50 * time.Millisecond

// A Store enforces a limit on the total size of all queues. It is safe for concurrent use.
type Store struct {
	term  *term.Term
	limit int64

	mu        sync.Mutex
	readAt    time.Time // when bytes and scheduled were read from the index
	bytes     int64     // cached size of all queues
	scheduled int64     // the part of bytes that scheduled messages use
	reserved  int64     // total of Demand.Bytes in uncommitted proposals
	why       string
}

// NewStore returns a limit of the given bytes. 0 means no limit.
func NewStore(t *term.Term, limit int64) *Store { return &Store{term: t, limit: limit} }

// A Demand is what messages need from the store. The zero value always fits.
type Demand struct {
	// Grows is true if the messages need a store that is not full.
	Grows bool
	// Bytes count toward the limit until the index includes the messages. A producer passes 0, because
	// its uncommitted sends have their own limits.
	Bytes int64
	// FromSchedule is true if a scheduled message is sent to its queues. It also fits into a full store while
	// the queues hold less than a tenth of the limit. Otherwise consumers could never drain a store that
	// scheduled messages have filled.
	FromSchedule bool
	// NonPersistent is true if no message is persistent. Such messages may exceed the limit by a tenth, so that
	// a consumer that sends non-persistent replies can drain a full store, as in ActiveMQ.
	NonPersistent bool
}

// Reserve counts d.Bytes toward the limit until the proposal ends. It returns ErrFull if the total size of all
// queues has reached the limit, and records the reason for [Store.Full].
func (st *Store) Reserve(p *proposal.Proposal, d Demand) error {
	if st.limit == 0 || !d.Grows {
		return nil
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.fitsLocked(d) {
		st.why = fmt.Sprintf("the store is full (%d bytes in all queues, limit %d)", st.bytes+st.reserved, st.limit)
		return errFull("--store-limit", st.why)
	}
	isBelowLimit := st.bytes+st.reserved < st.limit // some demands also fit into a full store
	if isBelowLimit {
		st.why = ""
	}
	if d.Bytes > 0 {
		st.reserved += d.Bytes
		p.Attach(proposal.ResourceFunc(func(o proposal.Outcome) { st.release(d.Bytes, o) }))
	}
	return nil
}

// release ends a reservation. Stored bytes stay in the cached size until the index is read again.
func (st *Store) release(bytes int64, o proposal.Outcome) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.reserved -= bytes
	if o.Stored() {
		st.bytes += bytes
	}
}

// Fits reports whether Reserve would succeed.
func (st *Store) Fits(d Demand) bool {
	if st.limit == 0 || !d.Grows {
		return true
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.fitsLocked(d)
}

// fitsLocked reports whether the store has space for d. It first reads the size of the store again if the
// cached size is older than StoreInterval. The caller holds st.mu.
func (st *Store) fitsLocked(d Demand) bool {
	now := st.term.Now()
	if now.Sub(st.readAt) >= StoreInterval {
		ix := st.term.Store().Index()
		schedule, _ := ix.Queue(destination.Schedule)
		st.readAt = now
		st.bytes = int64(ix.TotalLiveBytes())
		st.scheduled = int64(schedule.Bytes)
	}
	used := st.bytes + st.reserved
	margin := st.limit / 10 // see Demand.FromSchedule and Demand.NonPersistent
	queuedBytes := used - st.scheduled
	if d.FromSchedule && queuedBytes <= margin {
		return true
	}
	if d.NonPersistent {
		return used < st.limit+margin
	}
	return used < st.limit
}

// Full returns an explanation if the last check has failed, and otherwise "".
func (st *Store) Full() string {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.why
}
