package index

import (
	"maps"
	"slices"
)

// A QueueSnapshot is a copy-on-write view of the queues at one applied position. It is safe for
// concurrent use, and remains readable after the index is closed.
type QueueSnapshot struct {
	ix     *Index
	lastID uint64               // queues with higher IDs are newer than the snapshot
	saved  map[string]QueueInfo // original state of the queues that have changed; guarded by Index.mu
}

// SnapshotQueues returns a snapshot in constant time. The caller must release it.
func (ix *Index) SnapshotQueues() *QueueSnapshot {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	s := &QueueSnapshot{ix: ix, lastID: ix.mu.state.queues, saved: map[string]QueueInfo{}}
	ix.mu.snapshots = append(ix.mu.snapshots, s)
	return s
}

// Release ends the snapshot. Its results are unspecified afterwards. Release is idempotent.
func (s *QueueSnapshot) Release() {
	s.ix.mu.Lock()
	defer s.ix.mu.Unlock()
	s.ix.mu.snapshots = slices.DeleteFunc(s.ix.mu.snapshots, func(x *QueueSnapshot) bool { return x == s })
	s.saved = nil
}

// saveOriginal preserves the state of a queue that is about to change. The caller holds Index.mu.
func (s *QueueSnapshot) saveOriginal(q *QueueInfo) {
	inSnapshot := q.exists() && q.ID <= s.lastID
	if !inSnapshot {
		return
	}
	if _, ok := s.saved[q.Name]; !ok {
		s.saved[q.Name] = *q
	}
}

// Queue returns the named queue and reports whether it existed.
func (s *QueueSnapshot) Queue(name string) (QueueInfo, bool) {
	s.ix.mu.RLock()
	defer s.ix.mu.RUnlock()
	if q, ok := s.saved[name]; ok {
		return q, true
	}
	q := s.ix.mu.queues[name]
	createdBeforeSnapshot := q != nil && q.ID <= s.lastID
	if createdBeforeSnapshot {
		return q.QueueInfo, true
	}
	return QueueInfo{}, false
}

// namesPerLock limits the number of queues that FindNames visits while it blocks Apply.
const namesPerLock = 256

// FindNames returns the names that satisfy a condition, in any order. The result may also contain
// duplicates and the names of newer queues. The callback must not use the index.
func (s *QueueSnapshot) FindNames(wanted func(name string) bool) (names []string) {
	mu := &s.ix.mu
	mu.RLock()
	defer mu.RUnlock()
	visited := 0
	for name := range mu.queues {
		if wanted(name) {
			names = append(names, name)
		}
		visited++
		if visited%namesPerLock == 0 {
			// Let Apply run. Go allows a map to change between two iterations.
			mu.RUnlock()
			mu.RLock()
		}
	}
	changed := slices.Collect(maps.Keys(s.saved)) // includes the deleted queues
	changed = slices.DeleteFunc(changed, func(name string) bool { return !wanted(name) })
	return append(names, changed...)
}
