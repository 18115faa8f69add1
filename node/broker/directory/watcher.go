package directory

import (
	"slices"

	"baton/node/broker/access"
	"baton/node/broker/advisory"
	"baton/node/broker/brokererr"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
)

// lagMax is the number of events, in addition to one per destination, by which a watcher may fall
// behind.
const lagMax = 1 << 16

// A Viewer is one client of the directory. It learns only about the destinations that it may use. It
// is safe for concurrent use.
type Viewer struct {
	dir *Directory
	// dir.mu guards these fields, so that each destination is announced exactly once.
	identity identity
	watchers []*Watcher
}

type identity struct {
	user        string
	permissions access.Permissions
}

func (v identity) maySee(d destination.Destination, e entry) bool {
	if e.audience != nil {
		return e.audience.MaySend(v.user, v.permissions) == nil
	}
	return v.permissions == nil || v.permissions.MayReceive(d) == nil || v.permissions.MaySend(d) == nil
}

// NewViewer returns a viewer that sees all destinations.
func (dir *Directory) NewViewer() *Viewer { return &Viewer{dir: dir} }

// SetUser sets the user and the permissions of the viewer. It announces nothing.
func (v *Viewer) SetUser(user string, p access.Permissions) {
	v.dir.mu.Lock()
	defer v.dir.unlock()
	v.identity = identity{user, p}
}

// Refresh announces the destinations that the viewer can use with new permissions, and could not use
// before.
func (v *Viewer) Refresh(p access.Permissions) {
	v.dir.mu.Lock()
	defer v.dir.unlock()
	before := v.identity
	v.identity.permissions = p
	for _, w := range v.watchers {
		v.dir.replay(w, func(d destination.Destination, e entry) bool { return !before.maySee(d, e) && v.identity.maySee(d, e) })
	}
}

// StopWatchers stops all watchers of the viewer.
func (v *Viewer) StopWatchers() {
	v.dir.mu.Lock()
	defer v.dir.unlock()
	for len(v.watchers) > 0 {
		v.watchers[0].stopLocked()
	}
}

// A Watcher queues the events for some kinds of destinations. It is safe for concurrent use.
type Watcher struct {
	viewer *Viewer
	kinds  []destination.Kind
	wake   func()

	// Directory.mu guards these fields.
	pending    []advisory.Event
	overflowed bool // the watcher has fallen too far behind, and gets no further events
	unreported int  // result of the next call of TakeOverflow
}

// NewWatcher returns a watcher that is not started yet. The directory calls wake when the watcher
// has new events, has overflowed or was stopped. wake must not block.
//
// NewWatcher returns ErrFull if the viewer cannot have another watcher. Each watcher holds a list of
// all destinations until the client has read it. A Java client needs one, and a DestinationSource
// four more.
func (v *Viewer) NewWatcher(kinds []destination.Kind, wake func()) (*Watcher, error) {
	v.dir.mu.Lock()
	defer v.dir.unlock()
	if len(v.watchers) >= v.dir.watchersMax {
		return nil, limit.Errorf("--max-advisory-consumers", "%w: this connection already has the maximum of %d advisory consumers", brokererr.ErrFull, v.dir.watchersMax)
	}
	return &Watcher{viewer: v, kinds: kinds, wake: wake}, nil
}

// Start queues an event for each visible destination, and then for each change until Stop is called.
func (w *Watcher) Start() {
	v, dir := w.viewer, w.viewer.dir
	dir.mu.Lock()
	defer dir.unlock()
	v.watchers = append(v.watchers, w)
	for _, kind := range w.kinds {
		dir.byKind[kind][w] = struct{}{}
	}
	dir.replay(w, v.identity.maySee)
}

// Stop ends the watch and discards its events. It is idempotent.
func (w *Watcher) Stop() {
	w.viewer.dir.mu.Lock()
	defer w.viewer.dir.unlock()
	w.stopLocked()
}

func (w *Watcher) stopLocked() {
	v := w.viewer
	for _, kind := range w.kinds {
		delete(v.dir.byKind[kind], w)
	}
	v.watchers = slices.DeleteFunc(v.watchers, func(x *Watcher) bool { return x == w })
	w.pending, v.dir.changed = nil, append(v.dir.changed, w)
}

// push queues an event. The caller holds Directory.mu.
func (w *Watcher) push(e advisory.Event) {
	dir := w.viewer.dir
	switch capacity := dir.countEntries() + lagMax; {
	case w.overflowed:
		return
	case len(w.pending) < capacity:
		w.pending = append(w.pending, e)
	default:
		w.overflowed, w.unreported, w.pending = true, capacity, nil
	}
	if n := len(dir.changed); n == 0 || dir.changed[n-1] != w {
		dir.changed = append(dir.changed, w)
	}
}

// Next removes and returns the oldest event. It returns false if there is none.
func (w *Watcher) Next() (e advisory.Event, ok bool) {
	w.viewer.dir.mu.Lock()
	defer w.viewer.dir.mu.Unlock()
	if len(w.pending) == 0 {
		return e, false
	}
	if e, w.pending = w.pending[0], w.pending[1:]; len(w.pending) == 0 {
		w.pending = nil // release the initial list
	}
	return e, true
}

// TakeOverflow returns the number of discarded events once after the watcher has fallen too far
// behind. Otherwise it returns 0.
func (w *Watcher) TakeOverflow() (n int) {
	w.viewer.dir.mu.Lock()
	defer w.viewer.dir.mu.Unlock()
	n, w.unreported = w.unreported, 0
	return n
}
