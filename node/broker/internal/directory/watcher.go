package directory

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/limit"
)

// A Viewer is one client of the directory. It learns only about the destinations that it may use. It
// is safe for concurrent use.
type Viewer struct {
	dir      *Directory
	identity atomic.Pointer[identity]

	mu       sync.Mutex
	watchers []*Watcher
}

type identity struct {
	user        string
	permissions access.Permissions
}

// maySee reports whether the user may use a destination without an invitation.
func (id *identity) maySee(e *entry) bool {
	switch {
	case id.permissions == nil:
		return true
	case e.audience != nil: // a temporary destination
		return e.audience.MaySendUninvited(id.user, id.permissions) == nil
	}
	return id.permissions.MayReceive(e.Destination) == nil || id.permissions.MaySend(e.Destination) == nil
}

// wasInvitedAsOf reports whether the user has an invitation with at most this event number.
func (id *identity) wasInvitedAsOf(e *entry, number uint64) bool {
	invited, found := e.invited.Load(id.user)
	return found && invited.(uint64) <= number
}

// NewViewer returns a viewer that sees all destinations.
func (dir *Directory) NewViewer() *Viewer {
	v := &Viewer{dir: dir}
	v.SetUser("", nil)
	return v
}

// SetUser sets the user and the permissions of the viewer. Call it before the viewer has watchers.
func (v *Viewer) SetUser(user string, p access.Permissions) { v.identity.Store(&identity{user, p}) }

// Refresh announces the destinations that the viewer can use with new permissions, and could not use
// before.
func (v *Viewer) Refresh(p access.Permissions) {
	v.SetUser(v.identity.Load().user, p)
	for _, w := range v.listWatchers() {
		w.Wake()
	}
}

// Flush calls the wake functions of the viewer's direct watchers, so that they have read all earlier changes.
func (v *Viewer) Flush() {
	for _, w := range v.listWatchers() {
		if w.direct {
			w.wake()
		}
	}
}

func (v *Viewer) listWatchers() []*Watcher {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.watchers)
}

// StopWatchers stops all watchers of the viewer.
func (v *Viewer) StopWatchers() {
	for _, w := range v.listWatchers() {
		w.Stop()
	}
}

// A Watcher reads the events for some kinds of destinations. It reports each kind in the order of its
// events, starting with the destinations that exist. It is safe for concurrent use.
type Watcher struct {
	viewer *Viewer
	kinds  []destination.Kind
	wake   func()
	direct bool        // see NewDirectWatcher
	waking atomic.Bool // Run is about to call wake

	mu      sync.Mutex
	cursors []*cursor // one for each kind; nil unless the watcher is running
}

// A cursor is the position of a watcher in one history.
type cursor struct {
	history *history
	watcher atomic.Pointer[Watcher] // nil after the watcher has stopped
	start   uint64                  // number of the last event before the watcher started
	read    atomic.Uint64           // number of the last event that the watcher has read

	// Watcher.mu guards these fields.
	identity *identity
	// After a change of the permissions, the cursor repeats the events up to `read`. previous is the
	// identity for which it has read them, or nil. repeated is the number of the last repeated event.
	previous *identity
	repeated uint64
}

// NewWatcher returns a watcher that is not started yet. [Directory.Run] calls wake when the watcher may
// have new events or has overflowed. wake must not block.
//
// NewWatcher returns ErrFull if the viewer cannot have another watcher. A Java client needs one, and a
// DestinationSource four more.
func (v *Viewer) NewWatcher(kinds []destination.Kind, wake func()) (*Watcher, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.watchers) >= v.dir.watchersMax {
		return nil, limit.Errorf("--max-advisory-consumers", "%w: this connection already has the maximum of %d advisory consumers",
			brokererr.ErrFull, v.dir.watchersMax)
	}
	return &Watcher{viewer: v, kinds: kinds, wake: wake}, nil
}

// NewDirectWatcher is like NewWatcher, but the goroutine that changes a destination calls wake before it
// continues. Use it only for temporary destinations, which the applier never changes.
func (v *Viewer) NewDirectWatcher(kinds []destination.Kind, wake func()) (*Watcher, error) {
	w, err := v.NewWatcher(kinds, wake)
	if err == nil {
		w.direct = true
	}
	return w, err
}

// Start makes Next return an event for each visible destination, and then for each change until Stop is
// called. It does not call wake for the existing destinations.
func (w *Watcher) Start() {
	v := w.viewer
	v.mu.Lock()
	v.watchers = append(v.watchers, w)
	v.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, kind := range w.kinds {
		h := &v.dir.byKind[kind]
		c := &cursor{history: h, identity: v.identity.Load()}
		c.watcher.Store(w)
		w.cursors = append(w.cursors, c)
		h.mu.Lock()
		c.start = h.last
		if w.direct {
			h.directCursors = append(h.directCursors, c)
		} else {
			h.cursors = append(h.cursors, c)
		}
		h.mu.Unlock()
	}
}

// Stop ends the watch. It is idempotent.
func (w *Watcher) Stop() {
	v := w.viewer
	v.mu.Lock()
	v.watchers = slices.DeleteFunc(v.watchers, func(x *Watcher) bool { return x == w })
	v.mu.Unlock()
	w.mu.Lock()
	w.closeCursors()
	w.mu.Unlock()
	if w.direct {
		w.wake() // waits for a delivery that is in progress
	}
}

// closeCursors removes the watcher from its histories. The caller holds w.mu.
func (w *Watcher) closeCursors() {
	isClosed := func(c *cursor) bool { return c.watcher.Load() == nil }
	for _, c := range w.cursors {
		c.watcher.Store(nil)
		h := c.history
		h.mu.Lock()
		h.stopped++
		// Copy the lists only when more than half of their cursors are closed.
		if 2*h.stopped > len(h.cursors)+len(h.directCursors) {
			h.cursors = slices.DeleteFunc(slices.Clone(h.cursors), isClosed)
			h.directCursors = slices.DeleteFunc(slices.Clone(h.directCursors), isClosed)
			h.stopped = 0
		}
		h.mu.Unlock()
	}
	w.cursors = nil
}

// Wake makes [Directory.Run] call the watcher's wake function. It does not block.
func (w *Watcher) Wake() {
	alreadyScheduled := w.waking.Swap(true)
	if alreadyScheduled {
		return
	}
	w.viewer.dir.tasks.Add(func() {
		w.waking.Store(false)
		w.wake()
	})
}

// HasUnread reports whether Next may return an event.
func (w *Watcher) HasUnread() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	current := w.viewer.identity.Load()
	return slices.ContainsFunc(w.cursors, func(c *cursor) bool {
		if c.needsRepeat(current) {
			return true
		}
		unread := c.history.eventsAfter(c.read.Load())
		return len(unread) > 0
	})
}

// Next returns the next event. It returns false if there is none.
func (w *Watcher) Next() (e advisory.Event, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.cursors {
		e, ok = c.next(w.viewer.identity.Load())
		if ok {
			break
		}
	}
	return e, ok
}

// TakeOverflow reports once that the watcher has fallen too far behind. It then gets no further events.
func (w *Watcher) TakeOverflow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	overflowed := slices.ContainsFunc(w.cursors, (*cursor).hasOverflowed)
	if overflowed {
		w.closeCursors()
	}
	return overflowed
}

// eventsAfter returns the events with a higher number.
func (h *history) eventsAfter(number uint64) []event {
	events := *h.events.Load()
	i, _ := slices.BinarySearchFunc(events, number+1, func(x event, n uint64) int { return cmp.Compare(x.number, n) })
	return events[i:]
}

// passed returns the event number up to which removed destinations no longer concern the watcher.
func (c *cursor) passed() uint64 { return max(c.start, c.read.Load()) }

// hasOverflowed reports whether the history has discarded a removal that the watcher has not read.
func (c *cursor) hasOverflowed() bool { return c.history.lost.Load() > c.passed() }

// needsRepeat reports whether the permissions have changed, and the cursor has not yet repeated its events
// for the current identity.
func (c *cursor) needsRepeat(current *identity) bool {
	isRepeating := c.previous != nil
	return isRepeating || c.identity != current
}

// next returns the next event for a viewer with the current identity. It returns false if there is none, or if
// the cursor has overflowed.
func (c *cursor) next(current *identity) (advisory.Event, bool) {
	// After a change of the permissions, first announce the destinations that have become visible.
	for c.needsRepeat(current) {
		if c.previous == nil { // no repetition is in progress, so start one
			c.previous = c.identity
			c.identity = current
			c.repeated = 0
		}
		visible := c.nextNewlyVisible()
		if visible != nil {
			return advisory.Event{Destination: visible.Destination}, true
		}
		c.previous = nil // the repetition is complete
	}
	events := c.history.eventsAfter(c.read.Load())
	if c.hasOverflowed() { // the events have a gap
		return advisory.Event{}, false
	}
	for _, x := range events {
		c.read.Store(x.number)
		removedBeforeStart := x.wasRemovedAsOf(c.start)
		if !removedBeforeStart && c.identity.isAffectedBy(x) {
			isRemoval := x.wasRemovedAsOf(x.number)
			return advisory.Event{Destination: x.Destination, Removed: isRemoval}, true
		}
	}
	return advisory.Event{}, false
}

// isAffectedBy reports whether an event changes the destinations that the user can see.
func (id *identity) isAffectedBy(x event) bool {
	if x.guest != nil { // an invitation matters only to a guest who cannot see the destination otherwise
		return *x.guest == id.user && !id.maySee(x.entry)
	}
	return id.maySee(x.entry) || id.wasInvitedAsOf(x.entry, x.number)
}

// nextNewlyVisible returns the next destination that the cursor has skipped for c.previous, and that
// c.identity may see. It returns nil if there is none.
func (c *cursor) nextNewlyVisible() *entry {
	read := c.read.Load()
	for _, x := range c.history.eventsAfter(c.repeated) {
		if x.number > read {
			break
		}
		c.repeated = x.number
		isInvitation := x.guest != nil
		if isInvitation || x.wasRemovedAsOf(c.passed()) {
			continue
		}
		announced := c.previous.maySee(x.entry) || c.previous.wasInvitedAsOf(x.entry, read)
		if !announced && c.identity.maySee(x.entry) {
			return x.entry
		}
	}
	return nil
}
