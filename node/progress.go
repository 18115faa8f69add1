package node

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"baton/node/sleep"
	"baton/repl/election"
	"baton/store"
	"baton/store/vfs"
	"baton/zkclient"
	"baton/zkclient/group"
)

// A data directory cannot tell that it is an older copy of itself. The evidence
// is kept elsewhere: the leader records every member's flushed position in
// ZooKeeper, and each node keeps a copy of that record in case ZooKeeper is wiped.
const (
	progressFileName = "PROGRESS"
	// progressInterval is the least time between two writes of the leader. If the
	// leader fails, the progress of about this much time goes unrecorded.
	progressInterval = 100 * time.Millisecond
	// progressAckDelay is the part of that interval that follows a flush. It lets
	// the followers acknowledge the first write after an idle period.
	progressAckDelay = 10 * time.Millisecond
	// progressCopyInterval is the period at which a node refreshes its copy.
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

	warnings repeatFilter
	saved    election.Progress // content of the file; owned by the caller of save

	mu    sync.Mutex
	known election.Progress // immutable; merge replaces the map
}

// load merges the local file into the record, unless the file belongs to another cluster.
func (r *progressRecord) load() {
	if d := r.file.read(); d.ClusterID == r.store.Meta().ClusterID {
		r.saved, _ = r.merge(ProgressOf(d))
	}
}

// run saves the record periodically until ctx ends, and calls afterSave each time.
func (r *progressRecord) run(ctx context.Context, afterSave func()) {
	for sleep.For(ctx, progressCopyInterval) {
		r.save(ctx)
		afterSave()
	}
}

// merge adds p to the record and returns the result.
func (r *progressRecord) merge(p election.Progress) (merged election.Progress, changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged = r.known.Merge(p)
	changed, r.known = !maps.Equal(merged, r.known), merged
	return merged, changed
}

// syncProgress merges the record in ZooKeeper with the local copy, in both
// directions, and returns the result. It fails only if the record cannot be read.
func (r *progressRecord) sync(ctx context.Context) (election.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.SessionTimeout)
	defer cancel()
	for {
		stored, version, err := r.group.ReadProgress(ctx)
		if err != nil && !errors.Is(err, zkclient.ErrAuth) {
			return nil, err
		}
		if err != nil && r.warnings.allow(err.Error()) {
			r.cfg.Logger.Warn("cannot read the progress record: a rollback of the data directory may go undetected", "err", err)
		}
		id, snap := r.store.Meta().ClusterID, r.group.Snapshot()
		if id == "" {
			return ProgressOf(stored), nil // the directory may be a copy from before the node first joined
		}
		if stored.ClusterID != id {
			stored.Members = nil
		}
		merged, _ := r.merge(ProgressOf(stored))
		foreign := snap.Cluster != nil && snap.Cluster.ClusterID != id
		if err != nil || foreign || !snap.Connected || maps.Equal(merged, ProgressOf(stored)) {
			return merged, nil
		}
		err = r.group.WriteProgress(ctx, progressData(id, merged), version)
		if !errors.Is(err, zkclient.ErrVersion) && !errors.Is(err, zkclient.ErrNodeExists) {
			return merged, nil // runProgressCopy repeats a write that failed
		}
	}
}

// copyProgress synchronizes the record and saves the local copy. A failure only
// leaves an older record in place, and the next call repeats the attempt.
func (r *progressRecord) save(ctx context.Context) {
	if r.group.Snapshot().Connected {
		_, _ = r.sync(ctx)
	}
	if known, _ := r.merge(nil); !maps.Equal(known, r.saved) && r.file.write(progressData(r.store.Meta().ClusterID, known)) == nil {
		r.saved = known
	}
}

// ProgressOf converts the record in ZooKeeper to the election's type.
func ProgressOf(d group.ProgressData) election.Progress {
	p := election.Progress{}
	for node, f := range d.Members {
		p[node] = election.Flushed{Incarnation: f.Incarnation, End: logEndOf(f.End)}
	}
	return p
}

func progressData(clusterID string, p election.Progress) group.ProgressData {
	d := group.ProgressData{ClusterID: clusterID, Members: map[string]group.Flushed{}}
	for node, f := range p {
		d.Members[node] = group.Flushed{Incarnation: f.Incarnation, End: logEndData(f.End)}
	}
	d.Checksum = d.Sum()
	return d
}
