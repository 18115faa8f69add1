package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"baton/zkclient"
)

const (
	membersMax  = 256 // maximum number of tracked member znodes; the oldest are kept
	retryPause  = 200 * time.Millisecond
	resyncEvery = 20 * time.Second // period at which each znode is read again, plus up to 50% jitter
)

// tracker maintains a view of the tree during one connection. One goroutine per znode reads and
// watches it, so reads run in parallel. They send updates to the main goroutine (tracker.run),
// which owns the view.
type tracker struct {
	o       *Observer
	s       *zkclient.Session
	reads   uint64
	ctx     context.Context // canceled when the connection is lost
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	updates chan func() // view updates for the main goroutine to execute; unbuffered

	// The main goroutine owns the following fields.
	members        map[string]*memberView // keyed by znode name
	membersRead    bool                   // the member list has been read
	cluster        *ClusterData
	clusterVersion int32
	clusterRead    bool
	complete       bool             // every znode has been read at least once
	unread         map[string]error // read errors, keyed by znode path
	malformed      map[string]error // decoding errors, keyed by znode path
}

type memberView struct {
	cancel context.CancelFunc
	read   bool // the znode's data has been read
	member *Member
	// incompatible is true if the znode has another format version. The member is then nil.
	incompatible bool
}

func newTracker(o *Observer, s *zkclient.Session, reads uint64) *tracker {
	t := &tracker{
		o:              o,
		s:              s,
		reads:          reads,
		updates:        make(chan func()),
		members:        make(map[string]*memberView),
		clusterVersion: noZnodeVersion,
		unread:         make(map[string]error),
		malformed:      make(map[string]error),
	}
	t.ctx, t.cancel = context.WithCancel(o.ctx)
	return t
}

// run maintains the view until the connection is lost, and then waits for its goroutines.
func (t *tracker) run() {
	defer t.wg.Wait()
	defer t.cancel()
	detached := t.s.Detached() // this call must precede the first read, so that no disconnect is missed
	t.o.mu.Lock()
	t.o.mu.link = link{reads: t.reads, session: t.s, detached: detached}
	t.o.mu.Unlock()
	t.wg.Go(t.runList)
	t.wg.Go(t.runCluster)
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-detached:
			return
		case <-t.s.Done():
			return
		case <-t.o.selfChanged:
		case f := <-t.updates:
			f()
		}
		t.applyPending()
		t.publishView()
	}
}

// applyPending applies all pending updates, so that a burst of changes produces one snapshot.
func (t *tracker) applyPending() {
	for {
		select {
		case f := <-t.updates:
			f()
		default:
			return
		}
	}
}

// publishView publishes the view as a snapshot. Until every znode has been read once, it publishes
// only errors.
func (t *tracker) publishView() {
	// The tree of another version yields no connected view, so that callers do not write to it.
	if err := t.malformed[t.o.cfg.childPath(clusterName)]; errors.Is(err, ErrVersion) {
		t.o.publishSnapshot(Snapshot{ClusterVersion: noZnodeVersion, Err: err})
		return
	}
	if !t.complete {
		if !t.hasReadAll() {
			t.publishError()
			return
		}
		t.complete = true
	}

	snapshot := t.connectedSnapshot()
	if t.o.refusesActiveMQ(snapshot) {
		snapshot = Snapshot{ClusterVersion: noZnodeVersion, Err: activeMQError(t.o.cfg.Path)}
	}
	t.o.publishSnapshot(snapshot.clone())
}

// connectedSnapshot returns the view as a snapshot, with the members sorted by sequence number. Members with
// another group ID and stray ActiveMQ brokers go to OtherMembers. The snapshot shares memory with the tracker.
func (t *tracker) connectedSnapshot() Snapshot {
	snapshot := Snapshot{
		Connected:      true,
		Reads:          t.reads,
		Cluster:        t.cluster,
		ClusterVersion: t.clusterVersion,
		Err:            t.firstError(),
	}
	for _, view := range t.members {
		switch {
		case view.incompatible:
			snapshot.Incompatible++
		case view.member == nil: // the znode is unread or malformed
		case t.cluster != nil && view.member.Data.isActiveMQ():
			snapshot.OtherMembers = append(snapshot.OtherMembers, *view.member)
		case t.o.cfg.GroupID == "" || view.member.Data.ID == t.o.cfg.GroupID:
			snapshot.Members = append(snapshot.Members, *view.member)
		default:
			snapshot.OtherMembers = append(snapshot.OtherMembers, *view.member)
		}
	}
	bySequence := func(a, b Member) int { return cmp.Compare(a.Sequence, b.Sequence) }
	slices.SortFunc(snapshot.Members, bySequence)
	slices.SortFunc(snapshot.OtherMembers, bySequence)
	return snapshot
}

// hasReadAll reports whether the member list, the cluster znode and every member znode have been read.
func (t *tracker) hasReadAll() bool {
	for _, v := range t.members {
		if !v.read {
			return false
		}
	}
	return t.membersRead && t.clusterRead
}

// publishError publishes the read error that prevents a complete view.
func (t *tracker) publishError() {
	if err := t.firstError(); err != nil {
		s := t.o.Snapshot()
		s.Connected = false
		s.Err = err
		t.o.publishSnapshot(s)
	}
}

// firstError returns the read error with the lowest path, or else the decoding error with the lowest
// path, or nil. The order keeps the result stable between snapshots.
func (t *tracker) firstError() error {
	for _, errs := range []map[string]error{t.unread, t.malformed} {
		if len(errs) > 0 {
			paths := slices.Collect(maps.Keys(errs))
			return errs[slices.Min(paths)]
		}
	}
	return nil
}

// submitUpdate passes a function to the tracker's main goroutine, unless ctx ends first.
func (t *tracker) submitUpdate(ctx context.Context, f func()) {
	select {
	case t.updates <- f:
	case <-ctx.Done():
	}
}

// watchMode says whether a read sets a watch.
type watchMode uint8

const (
	withoutWatch watchMode = iota
	withWatch
)

// watchZnode reads a znode until it is deleted or ctx ends. It reads once at the start, after each
// watch event, and periodically in case an event was lost.
// read reports a deletion with errZnodeDeleted. Any other error appears in the view until a retry
// succeeds.
func (t *tracker) watchZnode(ctx context.Context, path string, read func(mode watchMode) (<-chan zkclient.Event, error)) {
	failed := false
	for ctx.Err() == nil {
		events, err := read(withWatch)
		if errors.Is(err, errZnodeDeleted) {
			return
		}
		if err != nil && ctx.Err() == nil {
			failed = true
			t.submitUpdate(ctx, func() { t.unread[path] = err })
			pause(ctx, retryPause)
			continue
		}
		if failed {
			failed = false
			t.submitUpdate(ctx, func() { delete(t.unread, path) })
		}
		stop := t.awaitEvent(ctx, events, read)
		if stop {
			return
		}
	}
}

// awaitEvent returns false when the watch fires, and true when the znode is deleted or ctx ends.
// Meanwhile it reads the znode periodically, without setting another watch.
func (t *tracker) awaitEvent(ctx context.Context, events <-chan zkclient.Event, read func(watchMode) (<-chan zkclient.Event, error)) bool {
	for {
		select {
		case <-ctx.Done():
			return true
		case <-events:
			return false
		case <-time.After(resyncEvery + rand.N(resyncEvery/2)):
			_, err := read(withoutWatch) // after other errors, the next interval repeats the read
			if errors.Is(err, errZnodeDeleted) {
				return true
			}
		}
	}
}

// runList watches the list of member znodes.
// While the group path is missing, the list is empty.
func (t *tracker) runList() {
	path := t.o.cfg.Path
	t.watchZnode(t.ctx, path, func(mode watchMode) (<-chan zkclient.Event, error) {
		if mode == withWatch {
			return t.readAndWatchList(path)
		}
		names, _, err := t.s.Children(t.ctx, path)
		if err != nil {
			return nil, err
		}
		t.submitUpdate(t.ctx, func() { t.setChildren(names) })
		return nil, nil
	})
}

// readAndWatchList submits the children of the group path to the view, or no children if the path is missing.
// The returned channel signals when the list must be read again.
func (t *tracker) readAndWatchList(path string) (<-chan zkclient.Event, error) {
	names, _, events, err := t.s.ChildrenW(t.ctx, path)
	if err == nil {
		t.submitUpdate(t.ctx, func() { t.setChildren(names) })
		return events, nil
	}
	if !errors.Is(err, zkclient.ErrNoNode) {
		return nil, err
	}

	events, err = t.watchCreation(path)
	if err != nil {
		return closedEvents(), err
	}
	createdMeanwhile := events == nil
	if createdMeanwhile {
		return closedEvents(), nil // makes watchZnode read again at once
	}
	t.submitUpdate(t.ctx, func() { t.setChildren(nil) })
	return events, nil
}

// runCluster watches the cluster znode, which may not exist yet.
func (t *tracker) runCluster() {
	path := t.o.cfg.childPath(clusterName)
	t.watchZnode(t.ctx, path, func(mode watchMode) (<-chan zkclient.Event, error) {
		return t.readCluster(path, mode)
	})
}

// readCluster reads the cluster znode and submits its content, its absence or a decoding error to the view.
// With a watch, the returned channel signals when the znode must be read again.
func (t *tracker) readCluster(path string, mode watchMode) (<-chan zkclient.Event, error) {
	data, stat, events, err := t.readZnode(t.ctx, path, mode)
	if errors.Is(err, zkclient.ErrNoNode) {
		return t.handleMissingCluster(path, mode)
	}
	if err != nil {
		return nil, err
	}
	c, err := DecodeCluster(data)
	if err != nil {
		t.submitUpdate(t.ctx, func() { t.setCluster(nil, stat.Version, fmt.Errorf("read %s: %w", path, err)) })
		return events, nil
	}
	t.submitUpdate(t.ctx, func() { t.setCluster(&c, stat.Version, nil) })
	return events, nil
}

// handleMissingCluster submits the absence of the cluster znode to the view. In mode withWatch, it first sets a
// watch for the creation of the znode, and returns the channel of that watch.
func (t *tracker) handleMissingCluster(path string, mode watchMode) (<-chan zkclient.Event, error) {
	if mode == withoutWatch {
		t.submitUpdate(t.ctx, t.setClusterMissing)
		return nil, nil
	}
	events, err := t.watchCreation(path)
	if err != nil {
		return closedEvents(), err
	}
	createdMeanwhile := events == nil
	if createdMeanwhile {
		return closedEvents(), nil // makes watchZnode read again at once
	}
	t.submitUpdate(t.ctx, t.setClusterMissing)
	return events, nil
}

// runMember watches one member znode until it is deleted.
func (t *tracker) runMember(ctx context.Context, name string, view *memberView) {
	path := t.o.cfg.childPath(name)
	eid, sequence, _ := ParseName(name)
	t.watchZnode(ctx, path, func(mode watchMode) (<-chan zkclient.Event, error) {
		data, stat, events, err := t.readZnode(ctx, path, mode)
		if errors.Is(err, zkclient.ErrNoNode) {
			t.submitUpdate(ctx, func() { t.removeMember(name, view) })
			return nil, errZnodeDeleted
		}
		if err != nil {
			return nil, err
		}
		decoded, err := DecodeMember(data)
		if err != nil {
			t.submitUpdate(ctx, func() { t.setMember(name, view, nil, fmt.Errorf("read %s: %w", path, err)) })
			return events, nil
		}
		m := &Member{
			Eid:      eid,
			Sequence: sequence,
			Data:     decoded,
			Session:  stat.EphemeralOwner,
			Version:  stat.Version,
		}
		t.submitUpdate(ctx, func() { t.setMember(name, view, m, nil) })
		return events, nil
	})
}

// readZnode reads a znode, and sets a watch if requested. Without a watch, the returned channel is nil.
func (t *tracker) readZnode(ctx context.Context, path string, mode watchMode) ([]byte, zkclient.Stat, <-chan zkclient.Event, error) {
	if mode == withWatch {
		return t.s.GetW(ctx, path)
	}
	data, stat, err := t.s.Get(ctx, path)
	return data, stat, nil, err
}

// watchCreation sets a watch for the creation of a missing znode. It returns a nil channel if the znode
// already exists.
func (t *tracker) watchCreation(path string) (events <-chan zkclient.Event, err error) {
	exists, _, events, err := t.s.ExistsW(t.ctx, path)
	if err != nil {
		return nil, err
	}
	if exists {
		return nil, nil
	}
	return events, nil
}

// closedEvents returns a closed channel, which makes watchZnode read the znode again at once.
func closedEvents() <-chan zkclient.Event {
	ch := make(chan zkclient.Event)
	close(ch)
	return ch
}

// setChildren updates the view from a new list of children, and starts a goroutine that watches each
// new member. It runs in the main goroutine.
func (t *tracker) setChildren(names []string) {
	t.membersRead = true
	keep := make(map[string]bool, len(names))
	slices.Sort(names)
	for _, name := range names {
		_, _, isMember := ParseName(name)
		if isMember && len(keep) < membersMax {
			keep[name] = true
		}
	}
	for name, view := range t.members {
		if !keep[name] {
			t.removeMember(name, view)
		}
	}
	for name := range keep {
		if t.members[name] == nil {
			ctx, cancel := context.WithCancel(t.ctx)
			view := &memberView{cancel: cancel}
			t.members[name] = view
			t.wg.Go(func() { t.runMember(ctx, name, view) })
		}
	}
}

// removeMember removes a deleted member from the view, unless a newer znode has reused its name. It
// runs in the main goroutine.
func (t *tracker) removeMember(name string, v *memberView) {
	if t.members[name] != v {
		return
	}
	v.cancel()
	delete(t.members, name)
	delete(t.unread, t.o.cfg.childPath(name))
	delete(t.malformed, t.o.cfg.childPath(name))
}

// setMember stores the result of reading a member znode. It runs in the main goroutine.
// m is nil if malformed is set. A result for a member that was removed meanwhile is ignored.
func (t *tracker) setMember(name string, v *memberView, m *Member, malformed error) {
	if t.members[name] != v {
		return
	}
	incompatible := errors.Is(malformed, ErrVersion)
	if incompatible {
		if !v.incompatible {
			t.o.log.Warn("ignoring a node with an incompatible version", "znode", t.o.cfg.childPath(name), "error", malformed)
		}
		malformed = nil // the view is complete without this member
	}
	v.read = true
	v.member = m
	v.incompatible = incompatible
	t.setDecodeError(t.o.cfg.childPath(name), malformed)
}

// setCluster stores the result of reading the cluster znode. It runs in the main goroutine.
func (t *tracker) setCluster(c *ClusterData, version int32, malformed error) {
	t.clusterRead = true
	t.cluster = c
	t.clusterVersion = version
	t.setDecodeError(t.o.cfg.childPath(clusterName), malformed)
}

// setClusterMissing records that the cluster znode does not exist. It runs in the main goroutine.
func (t *tracker) setClusterMissing() { t.setCluster(nil, noZnodeVersion, nil) }

// setDecodeError records or clears a znode's decoding error. It logs each new error once.
func (t *tracker) setDecodeError(path string, malformed error) {
	if malformed == nil {
		delete(t.malformed, path)
		return
	}
	if old := t.malformed[path]; old == nil || old.Error() != malformed.Error() {
		t.o.log.Warn("cannot decode a znode", "error", malformed)
	}
	t.malformed[path] = malformed
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
