package cluster

import (
	"slices"
	"sync"

	"baton/node/admin/adminapi"
)

// Kinds of entries that no node wrote.
const (
	KindProcess = "demo.process" // a child changed state
	KindFault   = "demo.fault"   // somebody broke or mended something
)

// FieldVerb is the field of a KindFault event that holds the name of the verb.
const FieldVerb = "verb"

// entriesMax bounds the log.
const entriesMax = 5000

// eventLog merges what all sources report. Readers that fall behind by more
// than entriesMax miss the oldest.
type eventLog struct {
	mu      sync.Mutex
	entries []adminapi.Event
	seq     uint64
}

func (l *eventLog) add(e adminapi.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seq++
	if e.Kind == KindFault || e.Kind == KindProcess {
		e.Seq = l.seq
	}
	if len(l.entries) >= 2*entriesMax { // trim seldom: every trim is a copy
		l.entries = slices.Clone(l.entries[entriesMax+1:])
	}
	l.entries = append(l.entries, e)
}

func (l *eventLog) since(after uint64) (events []adminapi.Event, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fresh := min(l.seq-min(after, l.seq), uint64(len(l.entries)), entriesMax)
	return slices.Clone(l.entries[len(l.entries)-int(fresh):]), l.seq
}
