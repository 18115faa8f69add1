// Package directory lists the destinations that exist. It is the only source of advisories, whose
// format package advisory defines. Advisories are never written to the log.
//
// The package owns the reference counts of the destinations, and one history of events for each kind of
// destination. A [Watcher] is a position in these histories, and reads them without their locks. Neither
// the time for a change nor the memory of a watcher therefore depends on the number of watchers or
// destinations. The exception is a direct watcher, which the goroutine that makes a change wakes.
package directory

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/worklist"
)

// A Directory lists the destinations that exist, and reports their creation and removal to
// watchers. It is safe for concurrent use.
//
// A destination exists while it has a reference. A queue is referenced by its dispatcher, and a
// temporary destination by its owner and by each connection that has received it as a reply address.
// A topic is referenced by its declaration, its counters, and each subscription and producer.
// Only the first message to a destination changes the directory.
type Directory struct {
	watchersMax int
	byKind      [destinationKinds]history
	tasks       *worklist.List[func()]
}

const destinationKinds = destination.RemoteTempTopic + 1

// A history holds the destinations of one kind and their events.
type history struct {
	// events is sorted by number. It has the events of the existing destinations, and those of removed
	// destinations that a watcher has not read. Its elements are immutable.
	events atomic.Pointer[[]event]
	lost   atomic.Uint64 // number of the last removal that was discarded although a watcher had not read it
	waking atomic.Bool   // Run is about to wake the watchers

	mu       sync.Mutex // guards the fields below, and changes to those above
	entries  map[string]*entry
	last     uint64 // number of the latest event
	removals int    // removals since the last compaction
	// cursors holds the started watchers of NewWatcher, and directCursors those of NewDirectWatcher. Their
	// elements are immutable, so that a copy of the slice can be read without the lock. They also hold
	// stopped watchers, which `stopped` counts.
	cursors, directCursors []*cursor
	stopped                int
}

// An entry is one lifetime of a destination.
type entry struct {
	destination.Destination
	audience   *access.Audience // nil for a regular queue or topic
	references int              // guarded by history.mu
	removed    atomic.Uint64    // number of the removal event; 0 while the destination exists
	invited    sync.Map         // maps a user to the number of the invitation event
}

// An event is the creation or the removal of a destination, or an invitation to it.
type event struct {
	number uint64
	*entry
	guest *string // the invited user; nil for other events
}

// New returns an empty directory that allows each viewer the given number of watchers. The caller must
// start Run if it uses [Viewer.NewWatcher].
func New(watchersMax int) *Directory {
	dir := &Directory{watchersMax: watchersMax, tasks: worklist.New[func()]()}
	for kind := range destinationKinds {
		dir.byKind[kind].entries = map[string]*entry{}
		dir.byKind[kind].events.Store(new([]event))
	}
	return dir
}

// Run wakes the watchers one at a time until ctx ends. All watchers together therefore start no more
// work than one goroutine can produce.
func (dir *Directory) Run(ctx context.Context) {
	const batchMax = 1
	dir.tasks.Run(ctx, batchMax, func(tasks []func()) bool {
		tasks[0]()
		runtime.Gosched() // the goroutines that the task has started run before the next task
		return ctx.Err() == nil
	})
}

// isListed reports whether clients can learn about d.
func isListed(d destination.Destination) bool {
	pattern, err := destination.CheckName(d.Name) // internal names are not valid names
	return err == nil && !pattern && !advisory.IsTopic(d)
}

// change calls f under the lock of a kind, and then wakes the watchers if f has added an event. It wakes
// the direct watchers itself, and leaves the others to Run.
func (dir *Directory) change(kind destination.Kind, f func(h *history)) {
	h := &dir.byKind[kind]
	h.mu.Lock()
	lastBefore := h.last
	f(h)
	changed := h.last != lastBefore
	hasWatchers := len(h.cursors) > 0
	directCursors := h.directCursors
	h.mu.Unlock()
	if !changed {
		return
	}
	if hasWatchers {
		alreadyScheduled := h.waking.Swap(true)
		if !alreadyScheduled {
			dir.tasks.Add(h.wakeWatchers)
		}
	}
	for _, c := range directCursors {
		if w := c.watcher.Load(); w != nil {
			w.wake()
		}
	}
}

// wakeWatchers schedules the wake function of each running watcher that is not direct.
func (h *history) wakeWatchers() {
	h.waking.Store(false)
	h.mu.Lock()
	cursors := h.cursors
	h.mu.Unlock()
	for _, c := range cursors {
		if w := c.watcher.Load(); w != nil {
			w.Wake()
		}
	}
}

// addEvent appends an event with the next number. guest is the invited user of an invitation, and nil for a
// creation or a removal. The caller holds h.mu.
func (h *history) addEvent(e *entry, guest *string) {
	h.last++
	events := append(*h.events.Load(), event{number: h.last, entry: e, guest: guest})
	h.events.Store(&events)
}

// AddReference adds a reference to a destination. The audience is nil unless the destination is temporary. The
// first reference announces the destination to the watchers. An internal name, a pattern and an advisory topic
// are ignored.
func (dir *Directory) AddReference(d destination.Destination, audience *access.Audience) {
	if !isListed(d) {
		return
	}
	dir.change(d.Kind, func(h *history) {
		e := h.entries[d.Name]
		if e == nil {
			d.Name = strings.Clone(d.Name) // the entry can outlive the caller's reference
			e = &entry{Destination: d, audience: audience}
			h.entries[d.Name] = e
			h.addEvent(e, nil)
		}
		e.references++
	})
}

// RemoveReference reverses one call of AddReference. Removing the last reference announces the removal of the
// destination to the watchers.
func (dir *Directory) RemoveReference(d destination.Destination) {
	dir.change(d.Kind, func(h *history) {
		e := h.entries[d.Name]
		if e == nil {
			return
		}
		e.references--
		if e.references > 0 {
			return
		}
		delete(h.entries, d.Name)
		e.removed.Store(h.last + 1) // the number of the event that follows
		h.addEvent(e, nil)
		h.removals++
		h.compactIfDue()
	})
}

const (
	// removedBytesMax limits the memory of one kind for removed destinations that a watcher has not read.
	removedBytesMax = 24 << 20
	// entryBytes is the memory of an entry and its two events, without the name.
	entryBytes = 192
)

// compactIfDue discards the events of removed destinations that all watchers have read, and the oldest ones
// beyond removedBytesMax. Its amortized cost per removal is constant. The caller holds h.mu.
func (h *history) compactIfDue() {
	events := *h.events.Load()
	cost := len(events) + len(h.cursors) + len(h.directCursors) // elements that a compaction visits
	const minRemovals, costPerRemoval = 64, 16
	dueAfterRemovals := minRemovals + cost/costPerRemoval
	if h.removals < dueAfterRemovals {
		return
	}
	h.removals = 0

	discardUpTo := h.lastReadByAll()
	excess, found := latestExcessRemoval(events, discardUpTo)
	if found {
		// Slow watchers will miss events. They must see h.lost before the new list; see cursor.next.
		h.lost.Store(excess)
		discardUpTo = excess
	}
	kept := slices.DeleteFunc(slices.Clone(events), func(x event) bool { return x.wasRemovedAsOf(discardUpTo) })
	h.events.Store(&kept)
}

// lastReadByAll returns the number of the latest event that all running watchers have passed. The caller holds h.mu.
func (h *history) lastReadByAll() uint64 {
	last := h.last
	for _, c := range slices.Concat(h.cursors, h.directCursors) {
		isRunning := c.watcher.Load() != nil
		if isRunning {
			last = min(last, c.passed())
		}
	}
	return last
}

// latestExcessRemoval adds up the sizes of the removals after event readUpTo, newest first. It returns
// the number of the first one that does not fit in removedBytesMax, or false if all of them fit.
func latestExcessRemoval(events []event, readUpTo uint64) (number uint64, found bool) {
	unreadBytes := 0
	for _, x := range slices.Backward(events) {
		if x.number <= readUpTo {
			break
		}
		isRemoval := x.number == x.removed.Load()
		if isRemoval {
			unreadBytes += entryBytes + len(x.Name)
		}
		if unreadBytes > removedBytesMax {
			return x.number, true
		}
	}
	return 0, false
}

// wasRemovedAsOf reports whether the event with this number, or an earlier one, has removed the destination.
func (e *entry) wasRemovedAsOf(number uint64) bool {
	removed := e.removed.Load()
	return removed != 0 && removed <= number
}

// Contains reports whether a destination exists.
func (dir *Directory) Contains(d destination.Destination) bool {
	h := &dir.byKind[d.Kind]
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.entries[d.Name] != nil
}

// Audience returns the audience of a listed temporary destination, or nil.
func (dir *Directory) Audience(d destination.Destination) *access.Audience {
	h := &dir.byKind[d.Kind]
	h.mu.Lock()
	defer h.mu.Unlock()
	e := h.entries[d.Name]
	if e != nil {
		return e.audience
	}
	return nil
}

// Names returns the names of the destinations of one kind, in any order.
func (dir *Directory) Names(kind destination.Kind) (names []string) {
	for _, x := range *dir.byKind[kind].events.Load() {
		isInvitation := x.guest != nil
		if !isInvitation && x.removed.Load() == 0 {
			names = append(names, x.Name)
		}
	}
	return names
}

// Invite adds a user to the audience of a temporary destination, and announces the destination to
// that user's watchers that could not see it before.
func (dir *Directory) Invite(d destination.Destination, audience *access.Audience, user string) {
	if audience.IsInvited(user) {
		return
	}
	dir.change(d.Kind, func(h *history) {
		e := h.entries[d.Name]
		if e == nil || e.audience != audience {
			return
		}
		eventNumber := h.last + 1 // the number that addEvent assigns
		_, alreadyInvited := e.invited.LoadOrStore(user, eventNumber)
		if !alreadyInvited {
			h.addEvent(e, &user)
		}
	})
	audience.Invite(user)
}
