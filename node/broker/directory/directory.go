// Package directory lists the destinations that exist. It is the only source of advisories, whose
// format package advisory defines. Advisories are never written to the log.
//
// The package owns the reference counts of the destinations, and one queue of events per [Watcher]. A
// change and its events are recorded under one lock. A new watcher gets the existing destinations
// under the same lock, so it sees no gap and no duplicate.
//
// It needs only a wake function per watcher, which it calls after it has released the lock. The
// watcher's owner then pulls the events.
package directory

import (
	"maps"
	"slices"
	"sync"

	"baton/node/broker/access"
	"baton/node/broker/advisory"
	"baton/node/broker/destination"
)

// A Directory lists the destinations that exist, and reports their creation and removal to
// watchers. It is safe for concurrent use.
//
// A destination exists while it has a reference. A queue is referenced by its dispatcher, and a
// temporary destination by its owner. A topic is referenced by its declaration, its counters, and
// each subscription and producer. Only the first message to a destination changes the directory.
type Directory struct {
	watchersMax int

	mu      sync.Mutex
	entries [destinationKinds]map[string]entry
	byKind  [destinationKinds]map[*Watcher]struct{}
	changed []*Watcher // watchers that unlock must wake
}

const destinationKinds = destination.RemoteTempTopic + 1

type entry struct {
	references int
	audience   *access.Audience // nil for a regular queue or topic
}

// New returns an empty directory that allows each viewer the given number of watchers.
func New(watchersMax int) *Directory {
	dir := &Directory{watchersMax: watchersMax}
	for kind := range destinationKinds {
		dir.entries[kind], dir.byKind[kind] = map[string]entry{}, map[*Watcher]struct{}{}
	}
	return dir
}

// unlock releases dir.mu, and then wakes the watchers that have changed.
func (dir *Directory) unlock() {
	changed := dir.changed
	dir.changed = nil
	dir.mu.Unlock()
	for _, w := range changed {
		w.wake()
	}
}

// isListed reports whether clients can learn about d.
func isListed(d destination.Destination) bool {
	pattern, err := destination.CheckName(d.Name) // internal names are not valid names
	return err == nil && !pattern && !advisory.IsTopic(d)
}

// AddReference adds a reference to a destination and retains its name. The audience is nil unless
// the destination is temporary.
func (dir *Directory) AddReference(d destination.Destination, audience *access.Audience) {
	if !isListed(d) {
		return
	}
	dir.mu.Lock()
	defer dir.unlock()
	e := entry{dir.entries[d.Kind][d.Name].references + 1, audience}
	if dir.entries[d.Kind][d.Name] = e; e.references == 1 {
		dir.announce(advisory.Event{Destination: d}, e)
	}
}

// RemoveReference reverses one call of AddReference.
func (dir *Directory) RemoveReference(d destination.Destination) {
	dir.mu.Lock()
	defer dir.unlock()
	e := dir.entries[d.Kind][d.Name]
	switch e.references--; {
	case e.references > 0:
		dir.entries[d.Kind][d.Name] = e
	case e.references == 0:
		delete(dir.entries[d.Kind], d.Name)
		dir.announce(advisory.Event{Destination: d, Removed: true}, e)
	}
}

// announce reports an event to the watchers that may see it. The caller holds dir.mu.
func (dir *Directory) announce(event advisory.Event, e entry) {
	for w := range dir.byKind[event.Destination.Kind] {
		if w.viewer.identity.maySee(event.Destination, e) {
			w.push(event)
		}
	}
}

// replay reports the existing destinations that satisfy a condition, sorted by kind and name. The
// caller holds dir.mu.
func (dir *Directory) replay(w *Watcher, wanted func(destination.Destination, entry) bool) {
	for _, kind := range w.kinds {
		for _, name := range slices.Sorted(maps.Keys(dir.entries[kind])) {
			if d := (destination.Destination{Kind: kind, Name: name}); wanted(d, dir.entries[kind][name]) {
				w.push(advisory.Event{Destination: d})
			}
		}
	}
}

// Contains reports whether a destination exists.
func (dir *Directory) Contains(d destination.Destination) bool {
	dir.mu.Lock()
	defer dir.unlock()
	return dir.entries[d.Kind][d.Name].references > 0
}

// countEntries returns the number of destinations. The caller holds dir.mu.
func (dir *Directory) countEntries() (n int) {
	for _, entries := range dir.entries {
		n += len(entries)
	}
	return n
}

// Names returns the names of the destinations of one kind, in any order.
func (dir *Directory) Names(kind destination.Kind) []string {
	dir.mu.Lock()
	defer dir.unlock()
	return slices.Collect(maps.Keys(dir.entries[kind]))
}

// Invite adds a user to the audience of a temporary destination, and announces the destination to
// that user's watchers that could not see it before.
func (dir *Directory) Invite(d destination.Destination, audience *access.Audience, user string) {
	if audience.IsInvited(user) {
		return
	}
	dir.mu.Lock()
	defer dir.unlock()
	e := dir.entries[d.Kind][d.Name]
	for w := range dir.byKind[d.Kind] {
		if v := w.viewer.identity; e.audience == audience && v.user == user && !v.maySee(d, e) {
			w.push(advisory.Event{Destination: d})
		}
	}
	audience.Invite(user)
}
