package node

import (
	"baton/node/sleep"
	"baton/repl/election"
)

// progressCheck makes the role loop read the progress record before it acts on a ZooKeeper view
// that may bring evidence of a rollback. That is the case after a new connection, which follows
// every restart or VM restore. It is also the case after a peer joins, because the peer first
// merges its copy.
type progressCheck struct {
	reading  bool
	done     bool
	key      progressKey // identifies the view for which the record was read
	evidence election.Progress
}

type progressKey struct {
	reads  uint64
	exists bool
	newest uint64 // highest member znode sequence seen on this connection
}

// passViewToLoop passes the newest ZooKeeper view to the election loop, once the progress record
// has been read for it. Until then the loop keeps its previous view. If that view is from an
// earlier connection, the loop sees ZooKeeper as disconnected.
func (r *role) passViewToLoop() {
	v, c := ViewOf(r.snap), &r.progress
	key := progressKey{reads: v.Reads, exists: v.Exists}
	if c.key.reads == key.reads {
		key.newest = c.key.newest
	}
	for _, m := range v.Members {
		key.newest = max(key.newest, m.Sequence)
	}
	if v.Progress = c.evidence; !v.Connected || c.done && c.key == key {
		r.SetView(v)
		return
	}
	if v.Reads != r.View.Reads {
		v.Connected = false
		r.SetView(v)
	}
	if c.reading {
		return
	}
	c.reading = true
	n, ctx := r.n, r.ctx
	n.wg.Go(func() {
		evidence, err := n.progress.sync(ctx)
		if err != nil {
			sleep.For(ctx, progressInterval)
		}
		n.mail.post(func(r *role) {
			r.progress = progressCheck{done: err == nil, key: key, evidence: evidence}
			r.passViewToLoop()
		})
	})
}

// noteOwnProgress adds a follower's own position to the progress record, because leaders of earlier
// versions do not record it.
func (r *role) noteOwnProgress() {
	if r.Self.LinkUp {
		r.n.progress.merge(election.Progress{r.Self.Node: {Incarnation: r.Self.Incarnation, End: r.n.store.Log().FlushedEnd()}})
	}
}
