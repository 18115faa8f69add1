package group

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"baton/zkclient"
)

// Group observes a group and maintains this process's member znode in it.
type Group struct {
	*Observer

	wake chan struct{} // wakes the goroutine that maintains the member znode; capacity 1

	writeTime atomic.Int64 // see WriteTime

	appliedACL zkclient.ACL // result of the last complete RestrictACLs call

	// want holds the desired state of the member znode and whether the znode exists.
	want struct {
		sync.Mutex
		joined  bool
		data    []byte // latest published data, encoded
		member  MemberData
		present bool          // the member znode exists or may exist
		changed chan struct{} // closed and replaced when present changes
	}
}

// New starts observing a group. The process becomes a member when it calls [Group.Join]. New panics
// if cfg is invalid. The caller must close the group before it closes the client.
func New(cfg Config) *Group {
	g := &Group{wake: make(chan struct{}, 1)}
	g.want.changed = make(chan struct{})
	g.Observer = newObserver(cfg, g.wakeKeeper)
	g.wg.Go(g.runObserve)
	g.wg.Go(g.runKeeper)
	return g
}

// Join makes this process a member with the given data. It returns immediately, and the member
// appears in a later snapshot. Further calls act like Publish.
func (g *Group) Join(data MemberData) {
	g.setDesired(data, true)
}

// Publish replaces this member's data. It returns immediately. The group retries until ZooKeeper
// has the latest data, and may skip intermediate values. Before Join, Publish only stores the data.
func (g *Group) Publish(data MemberData) {
	g.setDesired(data, false)
}

// WriteTime returns how long ZooKeeper took for the latest successful update of this member's znode, or 0.
func (g *Group) WriteTime() time.Duration { return time.Duration(g.writeTime.Load()) }

// setDesired stores the data for the member znode and wakes the keeper. If join is false, the process
// stays in or out of the group as before.
func (g *Group) setDesired(data MemberData, join bool) {
	data.ID = cmp.Or(data.ID, g.cfg.GroupID)
	encoded, err := json.Marshal(data)
	if err != nil { // unreachable: MemberData holds only strings, numbers and a map of strings
		panic(fmt.Sprintf("group: encode member %+v: %v", data, err))
	}
	g.want.Lock()
	g.want.data = encoded
	g.want.member = data
	g.want.joined = g.want.joined || join
	g.want.Unlock()
	g.wakeKeeper()
}

// Leave deletes this process's member znode and waits for the deletion. If ctx ends first, the
// znode is deleted later, at the latest when its session ends. The process may join again.
func (g *Group) Leave(ctx context.Context) error {
	g.want.Lock()
	g.want.joined = false
	g.want.Unlock()
	g.wakeKeeper()
	for {
		g.want.Lock()
		present := g.want.present
		changed := g.want.changed
		g.want.Unlock()
		if !present {
			return nil
		}
		select {
		case <-changed:
		case <-g.ctx.Done():
			return fmt.Errorf("leave group %s: %w", g.cfg.Path, ErrClosed)
		case <-ctx.Done():
			return fmt.Errorf("leave group %s: the member znode has not been removed yet: %w", g.cfg.Path, context.Cause(ctx))
		}
	}
}

func (g *Group) wakeKeeper() { wake(g.wake) }

// setPresent records whether the member znode may exist, and wakes Leave.
func (g *Group) setPresent(present bool) {
	g.want.Lock()
	defer g.want.Unlock()
	if g.want.present != present {
		g.want.present = present
		close(g.want.changed)
		g.want.changed = make(chan struct{})
	}
}

// beginCreate records that the member znode may exist from now on. It returns false if the process
// has left the group.
func (g *Group) beginCreate() bool {
	g.want.Lock()
	defer g.want.Unlock()
	if !g.want.joined {
		return false
	}
	g.want.present = true
	return true
}

func (g *Group) desiredState() (data []byte, member MemberData, joined bool) {
	g.want.Lock()
	defer g.want.Unlock()
	return g.want.data, g.want.member, g.want.joined
}

// Errors returned by this package. Errors from zkclient are passed through unchanged.
var (
	// ErrMalformed means that a znode holds invalid data.
	ErrMalformed = errors.New("malformed znode data")
	// ErrVersion means that a znode has a format version that this version cannot read.
	ErrVersion = errors.New("another version of Baton wrote the znode")
	// ErrClosed means that the group was closed.
	ErrClosed = errors.New("the ZooKeeper group is closed")

	// errZnodeDeleted stops the watch loop of a deleted znode.
	errZnodeDeleted = errors.New("the znode was deleted")
)
