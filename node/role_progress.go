package node

import (
	"baton/node/sleep"
	"baton/repl/election"
)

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
		evidence, err := n.progress.sync(ctx)
		if err != nil {
			sleep.For(ctx, progressInterval)
		}
		n.mail.post(func(r *role) {
			r.progress = progressCheck{done: err == nil, key: key, evidence: evidence}
			r.showSnapshot()
		})
	})
}

// noteOwnProgress adds a follower's own position to the record, because a leader
// of an earlier version records none.
func (r *role) noteOwnProgress() {
	if r.Self.LinkUp {
		r.n.progress.merge(election.Progress{r.Self.Node: {Incarnation: r.Self.Incarnation, End: r.n.store.Log().FlushedEnd()}})
	}
}
