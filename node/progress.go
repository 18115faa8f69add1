package node

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"baton/repl/election"
	"baton/store/record"
	"baton/store/vfs"
	"baton/zkclient"
	"baton/zkclient/group"
)

// A data directory cannot tell that it is an older copy of itself. The evidence
// is kept elsewhere: the leader records every member's flushed position in
// ZooKeeper, and each node keeps a copy of that record in case ZooKeeper is wiped.
const (
	progressFile = "PROGRESS"
	// progressInterval is the least time between two writes of the leader. If the
	// leader fails, the progress of about this much time goes unrecorded.
	progressInterval = 100 * time.Millisecond
	// progressAckDelay is the part of that interval that follows a flush. It lets
	// the followers acknowledge the first write after an idle period.
	progressAckDelay = 10 * time.Millisecond
	// progressCopyInterval is the period at which a node refreshes its copy.
	progressCopyInterval = 2 * time.Second
)

// progressRecord is this node's copy of the record.
type progressRecord struct {
	saved election.Progress // in the file; owned by the caller of copyProgress

	mu    sync.Mutex
	known election.Progress // replaced, never changed
}

// merge adds p to the record and returns the result.
func (r *progressRecord) merge(p election.Progress) (merged election.Progress, changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged = r.known.Merge(p)
	changed, r.known = !maps.Equal(merged, r.known), merged
	return merged, changed
}

// readProgress reads the local copy. A missing or corrupt copy holds no evidence.
func (n *Node) readProgress() group.ProgressData {
	b, _ := vfs.ReadFile(n.disk, filepath.Join(n.cfg.DataDir, progressFile), 1<<20)
	return group.DecodeProgress(b)
}

// hasPeers reports whether the node is, or recently was, one of several members.
// After a membership change, --replicas no longer tells.
func (n *Node) hasPeers() bool { return n.cfg.Replicas > 1 || len(n.readProgress().Members) > 1 }

func (n *Node) loadProgress() {
	if d := n.readProgress(); d.ClusterID == n.store.Meta().ClusterID {
		n.progress.saved, _ = n.progress.merge(ProgressOf(d))
	}
}

func (n *Node) saveProgress(p election.Progress) error {
	d := progressData(n.store.Meta().ClusterID, p)
	b, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return vfs.WriteFile(n.disk, filepath.Join(n.cfg.DataDir, progressFile), b)
}

// syncProgress merges the record in ZooKeeper with the local copy, in both
// directions, and returns the result. It fails only if the record cannot be read.
func (n *Node) syncProgress(ctx context.Context) (election.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.SessionTimeout)
	defer cancel()
	for {
		stored, version, err := n.group.ReadProgress(ctx)
		if err != nil && !errors.Is(err, zkclient.ErrAuth) {
			return nil, err
		}
		if err != nil && n.refusals.news(err.Error(), time.Now()) {
			n.cfg.Logger.Warn("cannot read the progress record: a rollback of the data directory may go undetected", "err", err)
		}
		id, snap := n.store.Meta().ClusterID, n.group.Snapshot()
		if id == "" {
			return ProgressOf(stored), nil // the directory may be a copy from before the node first joined
		}
		if stored.ClusterID != id {
			stored.Members = nil
		}
		merged, _ := n.progress.merge(ProgressOf(stored))
		foreign := snap.Cluster != nil && snap.Cluster.ClusterID != id
		if err != nil || foreign || !snap.Connected || maps.Equal(merged, ProgressOf(stored)) {
			return merged, nil
		}
		err = n.group.WriteProgress(ctx, progressData(id, merged), version)
		if !errors.Is(err, zkclient.ErrVersion) && !errors.Is(err, zkclient.ErrNodeExists) {
			return merged, nil // runProgressCopy repeats a write that failed
		}
	}
}

// runProgressCopy keeps the local copy and the record in ZooKeeper in step.
func (n *Node) runProgressCopy(ctx context.Context) {
	for rest(ctx, progressCopyInterval) {
		n.copyProgress(ctx)
		n.mail.post((*role).noteOwnProgress)
	}
}

// noteOwnProgress adds a follower's own position to the record, because a leader
// of an earlier version records none.
func (r *role) noteOwnProgress() {
	if r.Self.LinkUp {
		r.n.progress.merge(election.Progress{r.Self.Node: {Incarnation: r.Self.Incarnation, End: r.n.store.Log().FlushedEnd()}})
	}
}

// copyProgress synchronizes the record and saves the local copy. A failure only
// leaves an older record in place, and the next call repeats the attempt.
func (n *Node) copyProgress(ctx context.Context) {
	if n.group.Snapshot().Connected {
		_, _ = n.syncProgress(ctx)
	}
	if known, _ := n.progress.merge(nil); !maps.Equal(known, n.progress.saved) && n.saveProgress(known) == nil {
		n.progress.saved = known
	}
}

// runProgress records the flushed positions of all members while this node leads.
func (l *leadership) runProgress() {
	n := l.n
	defer func() { n.progress.merge(l.progress()) }()
	flushed, cancel := n.store.Log().Subscribe(record.MovesOfFlush)
	defer cancel()
	tick := time.NewTicker(5 * progressInterval) // a follower may catch up while the log is idle
	defer tick.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-tick.C:
		case <-flushed:
			rest(l.ctx, progressAckDelay)
		}
		if _, changed := n.progress.merge(l.progress()); changed && n.group.Snapshot().Connected {
			_, _ = n.syncProgress(l.ctx) // runProgressCopy repeats a write that failed
			rest(l.ctx, progressInterval-progressAckDelay)
		}
	}
}

// progress returns the flushed ends that the leader knows.
func (l *leadership) progress() election.Progress {
	log, followers := l.n.store.Log(), l.leader.Status().Followers
	p := election.Progress{l.n.cfg.ID: {Incarnation: l.n.store.Meta().Incarnation, End: log.FlushedEnd()}}
	boundaries := log.EpochBoundaries()
	for _, f := range followers {
		p[f.Node] = election.Flushed{Incarnation: f.Incarnation, End: record.FlushedEnd(f.Flushed, boundaries)}
	}
	return p
}

// progressCheck makes the role loop read the record before it acts on a snapshot
// that may come with new evidence. A restart and a restored VM snapshot both begin
// with a new connection, and a peer merges its copy before it joins.
type progressCheck struct {
	reading  bool
	done     bool
	key      progressKey // of the snapshot for which the record was read
	evidence election.Progress
}

type progressKey struct {
	reads  uint64
	exists bool
	newest uint64 // highest sequence of a member node so far on this connection
}

// showSnapshot passes the newest snapshot to the loop once the record has been read
// for it. Until then the loop keeps its previous view, or waits if that view is of
// an earlier connection.
func (r *role) showSnapshot() {
	v, c := ViewOf(r.snap), &r.progress
	key := progressKey{reads: v.Reads, exists: v.Exists}
	if c.key.reads == key.reads {
		key.newest = c.key.newest
	}
	for _, m := range v.Members {
		key.newest = max(key.newest, m.Sequence)
	}
	if v.Progress = c.evidence; !v.Connected || c.done && c.key == key {
		r.See(v)
		return
	}
	if v.Reads != r.View.Reads {
		v.Connected = false
		r.See(v)
	}
	if c.reading {
		return
	}
	c.reading = true
	n, ctx := r.n, r.ctx
	n.wg.Go(func() {
		evidence, err := n.syncProgress(ctx)
		if err != nil {
			rest(ctx, progressInterval)
		}
		n.mail.post(func(r *role) {
			r.progress = progressCheck{done: err == nil, key: key, evidence: evidence}
			r.showSnapshot()
		})
	})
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
