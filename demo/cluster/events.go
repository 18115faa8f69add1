package cluster

import (
	"slices"
	"sync"

	"baton/node/adminapi"
)

// Event kinds for process changes and injected faults. Event.Node names the affected process, and
// is empty if a fault has no single target.
const (
	KindProcess = "demo.process"  // a child process changed state
	KindFault   = "demo.fault"    // a fault was injected or undone
	KindLimit   = "demo.limit"    // the catch-up limit of a node began
	KindNoLimit = "demo.no_limit" // the catch-up limit of a node does not apply, or ended early
)

// FieldAction is the field of a KindFault event that holds the name of the action, such as kill.
const FieldAction = "action"

// entriesMax is the number of recent events that a reader can retrieve.
const entriesMax = 5000

// eventLog merges the events of all nodes, processes and faults in arrival order. A reader that
// falls more than entriesMax events behind misses the oldest ones.
type eventLog struct {
	mu      sync.Mutex
	entries []adminapi.Event
	seq     uint64
	added   chan struct{} // closed by the next add; nil while no reader waits
}

// add appends an event and wakes the waiting readers. An event of the demo itself gets its sequence number
// from the log. An event of a node keeps its own.
func (l *eventLog) add(e adminapi.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seq++
	switch e.Kind {
	case KindFault, KindProcess, KindLimit, KindNoLimit:
		e.Seq = l.seq
	}
	if len(l.entries) >= 2*entriesMax { // trim in large batches, because trimming copies the slice
		l.entries = slices.Clone(l.entries[entriesMax+1:]) // with e, entriesMax events remain
	}
	l.entries = append(l.entries, e)
	if l.added != nil {
		close(l.added)
		l.added = nil
	}
}

// nextAdded returns a channel that the next add closes.
func (l *eventLog) nextAdded() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.added == nil {
		l.added = make(chan struct{})
	}
	return l.added
}

// eventsAfter returns at most entriesMax of the newest events after a cursor, and the next cursor.
func (l *eventLog) eventsAfter(after uint64) (events []adminapi.Event, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	unread := l.seq - min(after, l.seq)
	count := min(unread, uint64(len(l.entries)), entriesMax)
	first := len(l.entries) - int(count)
	return slices.Clone(l.entries[first:]), l.seq
}
