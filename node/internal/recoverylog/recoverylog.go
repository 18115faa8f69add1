// Package recoverylog keeps the history of a cluster's forced recoveries, and the last admin addresses of its members
// and of the nodes that those recoveries have removed. Elections do not depend on it.
//
// The history is in a znode of its own, because a node drops the keys that it does not know when it rewrites the
// cluster znode. Each member merges that znode with its local file, so the history survives the loss of either.
// A node that is not a member only copies the znode, because its own history can be that of a second cluster.
//
// If the cluster znode shows a removal that has no record, each member derives one. That record has no times.
//
// All methods are safe for concurrent use. Only [Open] and [Log.Run] do I/O, and they hold no lock meanwhile.
package recoverylog

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/node/znode"
	"baton/store/vfs"
	"baton/zkclient"
	"baton/zkclient/group"
)

const (
	fileName     = "RECOVERIES"
	fileBytesMax = 1 << 20
	// syncInterval is the time between two reads of the znode, and between two attempts to save.
	syncInterval = 5 * time.Second
)

// Config configures a [Log]. All fields are required.
type Config struct {
	Node      string
	FS        vfs.FS
	Dir       string // data directory
	Group     Group
	Timeout   time.Duration // time limit of one synchronization
	ClusterID func() string // returns the ID of this node's cluster, or "" before it has joined one
	Logger    *slog.Logger
}

// Group is the part of [group.Group] that a [Log] uses.
type Group interface {
	Snapshot() group.Snapshot
	ReadRecoveries(ctx context.Context) (data []byte, version group.ZnodeVersion, err error)
	WriteRecoveries(ctx context.Context, data []byte, version group.ZnodeVersion) error
}

// Log holds the history, and synchronizes it with ZooKeeper and the local file.
type Log struct {
	cfg               Config
	warnings          events.RepeatFilter
	unsynced, unsaved chan struct{} // capacity 1
	saved             localCopy     // content of the file; only Open and save access it

	mu    sync.Mutex
	state localCopy // its slices are never modified in place
}

// Open returns a Log with the content of the local file, unless that is unreadable or belongs to another cluster.
func Open(cfg Config) *Log {
	l := &Log{cfg: cfg, unsynced: make(chan struct{}, 1), unsaved: make(chan struct{}, 1)}
	data, err := vfs.ReadFile(cfg.FS, l.path(), fileBytesMax)
	if err == nil {
		l.saved, err = decode(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Logger.Warn("cannot read the history of forced recoveries; using the copy in ZooKeeper", "file", l.path(), "error", err)
	}
	if l.saved.ClusterID == cfg.ClusterID() {
		l.state = l.saved
	}
	return l
}

func (l *Log) path() string { return filepath.Join(l.cfg.Dir, fileName) }

func (l *Log) current() localCopy {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// update changes the state. If the state differs afterwards, it requests a save and a synchronization.
func (l *Log) update(change func(*localCopy)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.state
	change(&l.state)
	if !reflect.DeepEqual(old, l.state) {
		sleep.Wake(l.unsaved)
		sleep.Wake(l.unsynced)
	}
}

// Recoveries returns the last 16 forced recoveries, oldest first. The caller must not modify the result.
func (l *Log) Recoveries() []adminapi.ForcedRecovery { return l.current().Recoveries }

// RecoveryAfter returns the first known forced recovery after an epoch. It also considers the one in the cluster znode.
func (l *Log) RecoveryAfter(epoch uint64) (r adminapi.ForcedRecovery, found bool) {
	known := l.current().history
	c := l.cfg.Group.Snapshot().Cluster
	if c != nil && c.ClusterID == l.cfg.ClusterID() {
		known = known.merge(history{Recoveries: []adminapi.ForcedRecovery{deriveRecovery(c.Forced)}})
	}
	i := slices.IndexFunc(known.Recoveries, func(r adminapi.ForcedRecovery) bool { return r.Epoch > epoch })
	if i < 0 {
		return r, false
	}
	return known.Recoveries[i], true
}

func deriveRecovery(f group.Forced) adminapi.ForcedRecovery {
	return adminapi.ForcedRecovery{Epoch: f.Epoch, End: adminapi.LogEnd(f.End), Lost: f.Lost}
}

// Add records a recovery that this node has started. peers can add to the known addresses of the removed nodes.
func (l *Log) Add(r adminapi.ForcedRecovery, peers []adminapi.Peer) {
	l.update(func(c *localCopy) { c.history = c.merge(historyOf(r, slices.Concat(c.Peers, peers), time.Now())) })
}

// RemovedNodes returns the addresses of the removed nodes, except those that have been silent for [SilenceLimit].
func (l *Log) RemovedNodes() (list []adminapi.Peer) {
	for _, n := range l.current().Removed {
		if time.Now().Before(n.Until) {
			list = append(list, n.Peer)
		}
	}
	return list
}

// MarkResponding restarts the [SilenceLimit] of an element of [Log.RemovedNodes], at most once an hour.
func (l *Log) MarkResponding(p adminapi.Peer) {
	renewed := removedNode{Peer: p, Until: checkedUntil(time.Now())}
	isDue := func(n removedNode) bool { return n.Peer == p && renewed.Until.Sub(n.Until) >= time.Hour }
	l.update(func(c *localCopy) {
		if slices.ContainsFunc(c.Removed, isDue) {
			c.history = c.merge(history{Removed: []removedNode{renewed}})
		}
	})
}

// Observe records the addresses and the forced recovery in a snapshot. It returns the last addresses of the members
// without a ZooKeeper session, which can still be running.
func (l *Log) Observe(snap group.Snapshot) (absent []adminapi.Peer) {
	cluster := snap.Cluster
	id := l.cfg.ClusterID()
	if cluster == nil || (id != "" && id != cluster.ClusterID) {
		return nil
	}
	present := znode.PeersOf(snap, l.cfg.Node)
	isMember := cluster.HasMember(l.cfg.Node)
	l.update(func(c *localCopy) {
		c.ClusterID = id
		isRecorded := slices.ContainsFunc(c.Recoveries, func(r adminapi.ForcedRecovery) bool { return r.Epoch >= cluster.Forced.Epoch })
		if len(cluster.Forced.Lost) > 0 && isMember && !isRecorded {
			c.history = c.merge(historyOf(deriveRecovery(cluster.Forced), c.Peers, time.Now()))
		}
		for _, peer := range c.Peers {
			isPresent := slices.ContainsFunc(present, func(p adminapi.Peer) bool { return p.Node == peer.Node })
			if cluster.HasMember(peer.Node) && !isPresent {
				absent = append(absent, peer)
			}
		}
		c.Peers = slices.Concat(present, absent)
	})
	return absent
}

// Run keeps the znode and the file up to date until ctx ends. It saves the last change before it returns.
// It only logs errors.
func (l *Log) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { l.repeat(ctx, l.unsynced, "ZooKeeper", func() error { return l.sync(ctx) }) })
	l.repeat(ctx, l.unsaved, l.path(), l.save)
	loops.Wait()
	_ = l.save() // the next process restores the history from ZooKeeper
}

// repeat calls store after each signal on wake, and periodically, until ctx ends.
func (l *Log) repeat(ctx context.Context, wake <-chan struct{}, location string, store func() error) {
	ticker := time.NewTicker(syncInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-ticker.C:
		}
		err := store()
		isExpected := err == nil || ctx.Err() != nil || errors.Is(err, zkclient.ErrDisconnected)
		if !isExpected && l.warnings.Allow(location) {
			l.cfg.Logger.Warn("cannot store the member addresses and forced recoveries; retrying", "location", location, "error", err)
		}
	}
}

// save writes the file if the state has changed, and the node has joined a cluster.
func (l *Log) save() error {
	state := l.current()
	if state.ClusterID == "" || reflect.DeepEqual(state, l.saved) {
		return nil
	}
	data, err := encode(state)
	if err != nil {
		return err
	}
	if err := vfs.WriteFile(l.cfg.FS, l.path(), data); err != nil {
		return err
	}
	l.saved = state
	return nil
}

// sync merges the histories in ZooKeeper and in memory, and updates both.
func (l *Log) sync(ctx context.Context) error {
	snap := l.cfg.Group.Snapshot()
	l.Observe(snap)
	if !snap.Connected || snap.Cluster == nil || snap.Cluster.ClusterID != l.cfg.ClusterID() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()
	for {
		data, version, err := l.cfg.Group.ReadRecoveries(ctx)
		if err != nil {
			return err
		}
		stored, _ := decode(data) // a malformed history is replaced
		if stored.ClusterID != snap.Cluster.ClusterID {
			stored = localCopy{}
		}
		isMember := snap.Cluster.HasMember(l.cfg.Node)
		l.update(func(c *localCopy) {
			if !isMember {
				c.history = history{ClusterID: c.ClusterID}
			}
			c.history = c.merge(stored.history)
		})

		merged := l.current().history
		if !isMember || len(merged.Recoveries) == 0 {
			return nil
		}
		next, err := encode(merged)
		if err != nil || bytes.Equal(next, data) {
			return err
		}
		err = l.cfg.Group.WriteRecoveries(ctx, next, version)
		conflict := errors.Is(err, zkclient.ErrVersion) || errors.Is(err, zkclient.ErrNodeExists)
		if !conflict {
			return err
		}
	}
}
