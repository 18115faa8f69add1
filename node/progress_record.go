package node

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"baton/node/admin/events"
	"baton/node/sleep"
	"baton/node/znode"
	"baton/repl/election"
	"baton/store"
	"baton/store/vfs"
	"baton/zkclient"
	"baton/zkclient/group"
)

// A node cannot detect by itself that its data directory was rolled back to an older copy. The
// leader therefore records every member's flushed position in ZooKeeper. Each node keeps a local
// copy of this progress record, in case ZooKeeper loses its data.
const (
	progressFileName = "PROGRESS"
	// progressInterval is the minimum time between two writes of the progress record by the leader.
	// The record can therefore lag behind the log by about this long.
	progressInterval = 100 * time.Millisecond
	// progressAckDelay is how long the leader waits after a flush before it writes the progress
	// record. The delay gives followers time to acknowledge the batch.
	progressAckDelay = 10 * time.Millisecond
	// progressCopyInterval is how often a node saves its copy of the progress record.
	progressCopyInterval = 2 * time.Second
)

// progressFile is the local copy of the progress record.
type progressFile struct {
	fs   vfs.FS
	path string
}

// read returns the saved record, or an empty record if the file is missing or corrupt.
func (f progressFile) read() group.ProgressData {
	b, _ := vfs.ReadFile(f.fs, f.path, 1<<20)
	return group.DecodeProgress(b)
}

func (f progressFile) write(d group.ProgressData) error {
	b, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return vfs.WriteFile(f.fs, f.path, b)
}

// progressRecord holds the flushed positions of all members, and synchronizes them with ZooKeeper
// and with the local file.
type progressRecord struct {
	cfg   *Config
	file  progressFile
	store *store.Store
	group *group.Group

	warnings events.RepeatFilter
	saved    election.Progress // content of the local file; only load and save access it

	mu    sync.Mutex
	known election.Progress // never modified in place, because merge replaces the whole map
}

// load merges the local file into the record, unless the file belongs to another cluster.
func (r *progressRecord) load() {
	if d := r.file.read(); d.ClusterID == r.store.Meta().ClusterID {
		r.saved, _ = r.merge(znode.ProgressOf(d))
	}
}

// run saves the record periodically until ctx ends.
func (r *progressRecord) run(ctx context.Context) {
	for sleep.For(ctx, progressCopyInterval) {
		r.save(ctx)
	}
}

// merge adds the given positions to the record. It returns the merged record and reports whether it
// changed.
func (r *progressRecord) merge(p election.Progress) (merged election.Progress, changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged = r.known.Merge(p)
	changed, r.known = !maps.Equal(merged, r.known), merged
	return merged, changed
}

// sync merges the records in ZooKeeper and in memory, updates both, and returns the result. It
// fails only if ZooKeeper cannot be read.
func (r *progressRecord) sync(ctx context.Context) (election.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.SessionTimeout)
	defer cancel()
	for {
		stored, version, err := r.group.ReadProgress(ctx)
		if err != nil && !errors.Is(err, zkclient.ErrAuth) {
			return nil, err
		}
		if err != nil && r.warnings.Allow(err.Error()) {
			r.cfg.Logger.Warn("cannot read the progress record: a rollback of the data directory may go undetected", "error", err)
		}
		id, snap := r.store.Meta().ClusterID, r.group.Snapshot()
		if id == "" {
			return znode.ProgressOf(stored), nil // the data directory may have been rolled back to before the node first joined
		}
		if stored.ClusterID != id {
			stored.Members = nil
		}
		merged, _ := r.merge(znode.ProgressOf(stored))
		foreign := snap.Cluster != nil && snap.Cluster.ClusterID != id
		if err != nil || foreign || !snap.Connected || maps.Equal(merged, znode.ProgressOf(stored)) {
			return merged, nil
		}
		err = r.group.WriteProgress(ctx, znode.ProgressData(id, merged), version)
		if !errors.Is(err, zkclient.ErrVersion) && !errors.Is(err, zkclient.ErrNodeExists) {
			return merged, nil // the next periodic save retries a failed write
		}
	}
}

// save synchronizes the record with ZooKeeper and writes the local file. It ignores errors, because
// the next call retries.
func (r *progressRecord) save(ctx context.Context) {
	if r.group.Snapshot().Connected {
		_, _ = r.sync(ctx)
	}
	if known, _ := r.merge(nil); !maps.Equal(known, r.saved) && r.file.write(znode.ProgressData(r.store.Meta().ClusterID, known)) == nil {
		r.saved = known
	}
}
