package capacity

import (
	"math/bits"
	"strings"
	"sync"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/limit"
)

// NoPriority stands for a queue itself, which can exist without a stored priority.
const NoPriority = 10

// A queue counts once more for this many bytes or segments of its name.
const (
	nameBytesEach    = 256
	nameSegmentsEach = 8
)

// Queues counts the persistent queues against a limit. A queue counts once for each priority that it has
// stored, and at least once. A long name multiplies that count. Queues is safe for concurrent use.
type Queues struct {
	max int

	mu     sync.RWMutex
	used   int
	byName map[string]queueUsage
}

// queueUsage holds the reasons why a queue counts. It counts nothing if it is the zero value.
type queueUsage struct {
	stored uint16                // one bit for each priority that is in the index
	holds  [NoPriority + 1]int32 // by priority
}

// weight returns how often the named queue counts toward the limit: once for each priority that is stored or
// reserved, and at least once. A long name multiplies the result. An unused queue has the weight 0.
func (u queueUsage) weight(name string) int {
	if u == (queueUsage{}) {
		return 0
	}
	priorities := u.stored
	for priority, holds := range u.holds[:NoPriority] {
		if holds > 0 {
			priorities |= 1 << priority
		}
	}
	perPriority := 1 + len(name)/nameBytesEach + strings.Count(name, ".")/nameSegmentsEach
	return perPriority * max(bits.OnesCount16(priorities), 1)
}

// NewQueues returns an empty count with a limit.
func NewQueues(maximum int) *Queues {
	return &Queues{max: maximum, byName: map[string]queueUsage{}}
}

// A limitMode selects whether an update may raise the count beyond the limit.
type limitMode uint8

const (
	ignoreLimit limitMode = iota
	enforceLimit
)

// update changes the usage of a queue. With enforceLimit, it returns ErrFull instead of raising the count
// beyond the limit.
func (q *Queues) update(name string, mode limitMode, change func(*queueUsage)) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	usage := q.byName[name]
	before := usage.weight(name)
	change(&usage)
	added := usage.weight(name) - before
	if mode == enforceLimit && added > 0 && q.used+added > q.max {
		exists := before > 0
		return q.refusal(name, exists)
	}
	q.used += added
	if usage == (queueUsage{}) {
		delete(q.byName, name)
	} else {
		q.byName[name] = usage
	}
	return nil
}

// refusal returns the ErrFull for a new queue, or for a new priority if the queue exists.
func (q *Queues) refusal(name string, exists bool) error {
	what := "create the queue"
	if exists {
		what = "add a priority to the queue"
	}
	return limit.WithRemedy("--max-queues",
		`remove unused ones with "baton queue delete", and set inactive-timeout to remove them automatically`,
		"%w: cannot %s %.100q: too many queues (%d, limit %d; further priorities and long names count extra)",
		brokererr.ErrFull, what, destination.Label(name), q.used, q.max)
}

// Used returns the count that Reserve compares with the limit.
func (q *Queues) Used() int {
	q.mu.RLock()
	defer q.mu.RUnlock()
	return q.used
}

// IsStored reports whether a priority of a queue is stored.
func (q *Queues) IsStored(name string, priority uint8) bool {
	q.mu.RLock()
	defer q.mu.RUnlock()
	return q.byName[name].stored&(1<<priority) != 0
}

// MarkStored records that a priority (0 to 9) of a queue is stored. It ignores the limit.
func (q *Queues) MarkStored(name string, priority uint8) {
	q.UpdateStored(name, priority, func() bool { return true })
}

// MarkNotStored records that a priority (0 to 9) of a queue is no longer stored.
func (q *Queues) MarkNotStored(name string, priority uint8) {
	q.UpdateStored(name, priority, func() bool { return false })
}

// UpdateStored records whether a priority of a queue is stored. It calls isStored under the lock, so the result
// cannot replace that of a later call.
func (q *Queues) UpdateStored(name string, priority uint8, isStored func() bool) {
	_ = q.update(name, ignoreLimit, func(u *queueUsage) {
		if isStored() { // u.stored has one bit for each priority
			u.stored |= 1 << priority
		} else {
			u.stored &^= 1 << priority
		}
	})
}

// Reserve counts a priority of a queue, or NoPriority, until Release is called. It returns ErrFull if that
// raises the count beyond the limit.
func (q *Queues) Reserve(name string, priority uint8) error {
	return q.update(name, enforceLimit, func(u *queueUsage) { u.holds[priority]++ })
}

// Hold is like Reserve for NoPriority, but ignores the limit.
func (q *Queues) Hold(name string) {
	_ = q.update(name, ignoreLimit, func(u *queueUsage) { u.holds[NoPriority]++ })
}

// Release reverses one call of Reserve or Hold.
func (q *Queues) Release(name string, priority uint8) {
	_ = q.update(name, ignoreLimit, func(u *queueUsage) { u.holds[priority]-- })
}
