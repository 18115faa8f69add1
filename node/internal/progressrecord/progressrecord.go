// Package progressrecord holds the flushed log positions of all members.
//
// A node cannot detect by itself that its data directory was rolled back to an older copy. The
// leader therefore records every member's flushed position in ZooKeeper. Each node keeps a local
// copy of this progress record, in case ZooKeeper loses its data.
//
// Merge and Sync are safe for concurrent use. Run and Save must not run at the same time. Record.mu
// is never held during I/O.
package progressrecord

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"baton/node/admin/events"
	"baton/node/pkg/sleep"
	"baton/node/znode"
	"baton/repl/election"
	"baton/store/vfs"
	"baton/zkclient"
	"baton/zkclient/group"
)

const (
	fileName = "PROGRESS"
	// saveInterval is how often a node saves its copy of the progress record.
	saveInterval = 2 * time.Second
)

// File is the local copy of the progress record.
type File struct {
	FS  vfs.FS
	Dir string // data directory
}

// Read returns the saved record, or an empty record if the file is missing or corrupt.
func (f File) Read() group.ProgressData {
	const maxFileBytes = 1 << 20
	b, _ := vfs.ReadFile(f.FS, filepath.Join(f.Dir, fileName), maxFileBytes)
	return group.DecodeProgress(b)
}

func (f File) write(d group.ProgressData) error {
	b, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return vfs.WriteFile(f.FS, filepath.Join(f.Dir, fileName), b)
}

// Config configures a [Record].
type Config struct {
	File      File
	Group     Group
	Timeout   time.Duration // time limit of one synchronization
	ClusterID func() string // returns the ID of this node's cluster, or "" before it has joined one
	Logger    *slog.Logger
}

// Group is the part of [group.Group] that a [Record] uses.
type Group interface {
	Snapshot() group.Snapshot
	ReadProgress(ctx context.Context) (p group.ProgressData, version group.ZnodeVersion, err error)
	WriteProgress(ctx context.Context, p group.ProgressData, version group.ZnodeVersion) error
}

// Record holds the flushed positions of all members, and synchronizes them with ZooKeeper and with
// the local file.
type Record struct {
	cfg Config

	warnings events.RepeatFilter
	saved    election.Progress // content of the local file; only Load and Save access it

	mu    sync.Mutex
	known election.Progress // never modified in place, because Merge replaces the whole map
}

// Load returns a Record with the content of the local file, unless that belongs to another cluster.
func Load(cfg Config) *Record {
	r := &Record{cfg: cfg}
	stored := r.cfg.File.Read()
	if stored.ClusterID == r.cfg.ClusterID() {
		r.saved, _ = r.Merge(znode.ProgressOf(stored))
	}
	return r
}

// Run saves the record periodically until ctx ends.
func (r *Record) Run(ctx context.Context) {
	for sleep.UntilTick(ctx, saveInterval) {
		r.Save(ctx)
	}
}

// Merge adds the given positions to the record. It returns the merged record and reports whether it
// changed.
func (r *Record) Merge(p election.Progress) (merged election.Progress, changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged = r.known.Merge(p)
	changed = !maps.Equal(merged, r.known)
	r.known = merged
	return merged, changed
}

// Sync merges the records in ZooKeeper and in memory, updates both, and returns the result. It
// fails only if ZooKeeper cannot be read. If ZooKeeper denies access, Sync logs a warning instead, and
// does not write to ZooKeeper.
func (r *Record) Sync(ctx context.Context) (election.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	for {
		stored, version, err := r.cfg.Group.ReadProgress(ctx)
		denied := errors.Is(err, zkclient.ErrAuth)
		if err != nil && !denied {
			return nil, err
		}
		if denied && r.warnings.Allow(err.Error()) {
			r.cfg.Logger.Warn("cannot read the progress record: a rollback of the data directory may go undetected", "error", err)
		}

		id := r.cfg.ClusterID()
		snap := r.cfg.Group.Snapshot()
		joinedCluster := id != ""
		if !joinedCluster {
			return znode.ProgressOf(stored), nil // the data directory may have been rolled back to before the node first joined
		}
		if stored.ClusterID != id {
			stored.Members = nil
		}
		merged, _ := r.Merge(znode.ProgressOf(stored))

		// Write the result back if it has changed. After a conflict, start again.
		otherCluster := snap.Cluster != nil && snap.Cluster.ClusterID != id
		writable := !denied && !otherCluster && snap.Connected
		if !writable || maps.Equal(merged, znode.ProgressOf(stored)) {
			return merged, nil
		}
		err = r.cfg.Group.WriteProgress(ctx, znode.ProgressData(id, merged), version)
		conflict := errors.Is(err, zkclient.ErrVersion) || errors.Is(err, zkclient.ErrNodeExists)
		if !conflict {
			return merged, nil // the next periodic save retries a failed write
		}
	}
}

// Save synchronizes the record with ZooKeeper and writes the local file. It ignores errors, because
// the next call retries.
func (r *Record) Save(ctx context.Context) {
	if r.cfg.Group.Snapshot().Connected {
		_, _ = r.Sync(ctx)
	}
	r.mu.Lock()
	known := r.known
	r.mu.Unlock()
	if maps.Equal(known, r.saved) {
		return
	}
	data := znode.ProgressData(r.cfg.ClusterID(), known)
	if err := r.cfg.File.write(data); err != nil {
		return
	}
	r.saved = known
}
