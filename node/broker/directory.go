package broker

import (
	"maps"
	"slices"
	"sync"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
)

// A directory lists the destinations that exist, and reports their creation and removal to
// watchers. It is the only source of advisories.
//
// A destination exists while it has a reference. A queue is referenced by its dispatcher, and a
// temporary destination by its owner. A topic is referenced by its declaration, its counters, and
// each subscription and producer. Only the first message to a destination changes the directory.
type directory struct {
	mu        sync.Mutex
	entries   [destinationKinds]map[string]directoryEntry
	byKind    [destinationKinds]map[*watcher]struct{}
	bySession map[*Session][]*watcher
}

const destinationKinds = destination.RemoteTempTopic + 1

type directoryEntry struct {
	references int
	temporary  *temporary // nil for a regular queue or topic
}

// A watcher receives the events for the destinations that its session may use.
type watcher struct {
	session *Session
	kinds   []destination.Kind
	notify  func(advisory.Event) // runs under directory.mu
}

// A viewer is the identity that decides which destinations a session learns about. Its permissions
// change only under directory.mu, so that each destination is announced exactly once.
type viewer struct {
	user        string
	permissions Permissions
}

func (v viewer) maySee(d destination.Destination, e directoryEntry) bool {
	if e.temporary != nil {
		return e.temporary.authorizeSender(v.user, v.permissions) == nil
	}
	return v.permissions == nil || v.permissions.MayReceive(d) == nil || v.permissions.MaySend(d) == nil
}

func (dir *directory) init() {
	dir.bySession = map[*Session][]*watcher{}
	for kind := range destinationKinds {
		dir.entries[kind], dir.byKind[kind] = map[string]directoryEntry{}, map[*watcher]struct{}{}
	}
}

// isListed reports whether clients can learn about d.
func isListed(d destination.Destination) bool {
	pattern, err := destination.CheckName(d.Name) // internal names are not valid names
	return err == nil && !pattern && !advisory.IsTopic(d)
}

// addReference adds a reference to a destination and retains its name. The argument t is nil unless
// the destination is temporary.
func (dir *directory) addReference(d destination.Destination, t *temporary) {
	if !isListed(d) {
		return
	}
	dir.mu.Lock()
	defer dir.mu.Unlock()
	e := directoryEntry{dir.entries[d.Kind][d.Name].references + 1, t}
	if dir.entries[d.Kind][d.Name] = e; e.references == 1 {
		dir.announce(advisory.Event{Destination: d}, e)
	}
}

// removeReference reverses one call of addReference.
func (dir *directory) removeReference(d destination.Destination) {
	dir.mu.Lock()
	defer dir.mu.Unlock()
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
func (dir *directory) announce(event advisory.Event, e directoryEntry) {
	for w := range dir.byKind[event.Destination.Kind] {
		if w.session.viewer.maySee(event.Destination, e) {
			w.notify(event)
		}
	}
}

// replay reports the existing destinations that satisfy a condition, sorted by kind and name. The
// caller holds dir.mu.
func (dir *directory) replay(w *watcher, wanted func(destination.Destination, directoryEntry) bool) {
	for _, kind := range w.kinds {
		for _, name := range slices.Sorted(maps.Keys(dir.entries[kind])) {
			if d := (destination.Destination{Kind: kind, Name: name}); wanted(d, dir.entries[kind][name]) {
				w.notify(advisory.Event{Destination: d})
			}
		}
	}
}

func (dir *directory) contains(d destination.Destination) bool {
	dir.mu.Lock()
	defer dir.mu.Unlock()
	return dir.entries[d.Kind][d.Name].references > 0
}

// countEntries returns the number of destinations. The caller holds dir.mu.
func (dir *directory) countEntries() (n int) {
	for _, entries := range dir.entries {
		n += len(entries)
	}
	return n
}

// listNames returns the names of the destinations of one kind, in any order.
func (dir *directory) listNames(kind destination.Kind) []string {
	dir.mu.Lock()
	defer dir.mu.Unlock()
	return slices.Collect(maps.Keys(dir.entries[kind]))
}

// inviteUser lets a user send to a temporary destination, and announces it to that user's watchers
// that could not see it before.
func (dir *directory) inviteUser(t *temporary, user string) {
	if _, known := t.invited.Load(user); known {
		return
	}
	dir.mu.Lock()
	defer dir.mu.Unlock()
	d := t.destination()
	e := dir.entries[d.Kind][d.Name]
	for w := range dir.byKind[d.Kind] {
		if v := w.session.viewer; e.temporary == t && v.user == user && !v.maySee(d, e) {
			defer w.notify(advisory.Event{Destination: d}) // the client may send as soon as it is notified
		}
	}
	t.invited.Store(user, true)
}

// addWatcher reports all visible destinations to w, and then each change until stop is called.
func (dir *directory) addWatcher(w *watcher) (stop func()) {
	s := w.session
	dir.mu.Lock()
	defer dir.mu.Unlock()
	dir.bySession[s] = append(dir.bySession[s], w)
	for _, kind := range w.kinds {
		dir.byKind[kind][w] = struct{}{}
	}
	dir.replay(w, s.viewer.maySee)
	return func() { dir.removeWatchers(s, func(x *watcher) bool { return x == w }) }
}

// removeWatchers removes the watchers of a session that satisfy a condition.
func (dir *directory) removeWatchers(s *Session, match func(*watcher) bool) {
	dir.mu.Lock()
	defer dir.mu.Unlock()
	for _, w := range dir.bySession[s] {
		for _, kind := range w.kinds {
			if match(w) {
				delete(dir.byKind[kind], w)
			}
		}
	}
	if dir.bySession[s] = slices.DeleteFunc(dir.bySession[s], match); len(dir.bySession[s]) == 0 {
		delete(dir.bySession, s)
	}
}

// checkWatcherLimit returns ErrFull if the session cannot have another watcher. Each watcher
// holds a list of all destinations until the client has read it. A Java client needs one, and a
// DestinationSource four more.
func (dir *directory) checkWatcherLimit(s *Session) error {
	dir.mu.Lock()
	defer dir.mu.Unlock()
	if len(dir.bySession[s]) >= s.b.cfg.Watchers {
		return limit.Errorf("--max-advisory-consumers", "%w: this connection already has the maximum of %d advisory consumers", ErrFull, s.b.cfg.Watchers)
	}
	return nil
}

// RefreshWatchers announces the destinations that the client can use with new permissions, and
// could not use before. The permissions must not change afterwards, and must include the earlier
// ones. It may be called from any goroutine.
func (s *Session) RefreshWatchers(p Permissions) {
	dir := &s.b.directory
	dir.mu.Lock()
	defer dir.mu.Unlock()
	before := s.viewer
	s.viewer.permissions = p
	for _, w := range dir.bySession[s] {
		dir.replay(w, func(d destination.Destination, e directoryEntry) bool {
			return !before.maySee(d, e) && s.viewer.maySee(d, e)
		})
	}
}

// WatchDestinations calls f for every existing destination of the given kinds that the client may
// use. It then calls f for each creation and removal, until stop is called or the session ends.
// Unlike a subscription to an advisory topic, it has no flow control, and it reports a creation
// before any message can refer to the destination. f must not block or call the broker. Error:
// ErrFull.
func (s *Session) WatchDestinations(kinds []destination.Kind, f func(advisory.Event)) (stop func(), err error) {
	if err := s.b.directory.checkWatcherLimit(s); err != nil {
		return nil, err
	}
	s.b.loadDirectory(kinds)
	return s.b.directory.addWatcher(&watcher{s, kinds, f}), nil
}

// loadDirectory adds the stored queues to the directory if the kinds include queues.
func (b *Broker) loadDirectory(kinds []destination.Kind) {
	if slices.Contains(kinds, destination.Queue) {
		b.queues.loadAll()
	}
}
