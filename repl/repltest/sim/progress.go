package sim

import (
	"maps"
	"time"

	"baton/repl/election"
	"baton/store/record"
)

// progressCopyInterval is the period at which a node refreshes its copy of the
// progress record. The leader writes the record with every heartbeat.
const progressCopyInterval = 2 * time.Second

// progressRecord holds the flushed positions that reveal a disk rollback. It is stored in ZooKeeper
// and on each disk. Its map is immutable.
type progressRecord struct {
	cluster string
	members election.Progress
}

// forCluster returns the flushed positions, or nil if they were recorded for a different cluster.
func (r progressRecord) forCluster(cluster string) election.Progress {
	if r.cluster != cluster {
		return nil
	}
	return r.members
}

// syncProgress merges the flushed positions in ZooKeeper and in the process, and updates both. The
// callback receives false if ZooKeeper could not be read.
func (p *process) syncProgress(done func(ok bool)) {
	c := p.zk
	z := p.node.sim.zk
	p.after(c.delay(), func() {
		connected := c.up && c.isReachable() && c.generation == z.generation
		if !connected {
			done(false)
			return
		}
		clusterID := p.node.disk.cluster
		p.progress = p.progress.Merge(z.tree.progress.forCluster(clusterID))
		hasJoined := clusterID != ""
		otherCluster := c.view.Exists && c.view.Cluster.ID != clusterID
		if hasJoined && !otherCluster {
			z.tree.progress = progressRecord{cluster: clusterID, members: p.progress} // no client watches this znode
		}
		done(true)
	})
}

// copyProgress periodically copies the flushed positions from ZooKeeper to the disk.
func (p *process) copyProgress() {
	if !p.node.sim.swarm.progress {
		return
	}
	p.after(progressCopyInterval, func() {
		p.syncProgress(func(bool) { p.node.disk.progress = progressRecord{cluster: p.node.disk.cluster, members: p.progress} })
		p.copyProgress()
	})
}

// recordProgress stores the flushed positions of the leader and its followers in ZooKeeper.
func (l *leadership) recordProgress() {
	p := l.proc
	d := l.proc.node.disk
	if !p.node.sim.swarm.progress {
		return
	}
	boundaries := d.divergeLog().Boundaries
	seen := election.Progress{p.node.id: {Incarnation: d.incarnation, End: record.FlushedEnd(d.flushEnd(), boundaries)}}
	for id, follower := range l.peers {
		end := record.FlushedEnd(follower.Prog.Flushed(), boundaries)
		seen[id] = election.Flushed{Incarnation: follower.Incarnation, End: end}
	}
	merged := p.progress.Merge(seen)
	if !maps.Equal(merged, p.progress) {
		p.progress = merged
		p.syncProgress(func(bool) {})
	}
}

// progressCheck tracks the read of the progress record that must precede any election step after a
// ZooKeeper reconnect or a new cluster znode.
type progressCheck struct {
	reading  bool
	done     bool
	reads    uint64
	exists   bool
	evidence election.Progress
}

// checkedView returns the newest view of ZooKeeper. The view is marked as disconnected until the
// progress record has been read on its connection. It starts that read if necessary.
func (r *role) checkedView() election.View {
	v := r.snapshot
	check := &r.progress
	v.Progress = check.evidence
	if !r.proc.node.sim.swarm.progress || !v.Connected {
		return v
	}
	upToDate := check.done && check.reads == v.Reads && check.exists == v.Exists
	if upToDate {
		return v
	}

	v.Connected = false
	if !check.reading {
		r.readProgress(v)
	}
	return v
}

// readProgress reads the progress record for the given view, and then passes a new view to the loop.
func (r *role) readProgress(v election.View) {
	r.progress.reading = true
	r.proc.syncProgress(func(ok bool) {
		next := progressCheck{done: ok, reads: v.Reads, exists: v.Exists, evidence: r.proc.progress}
		if r.proc.node.sim.cfg.Bug == BugRollbackIgnored {
			next.evidence = nil
		}
		pause := heartbeat // delays the retry of a failed read
		if ok {
			pause = 0
		}
		r.proc.after(pause, func() {
			r.post(func(r *role) {
				r.progress = next
				r.SetView(r.checkedView())
			})
		})
	})
}
