package node

import (
	"baton/node/pkg/sleep"
	"baton/node/znode"
	"baton/repl/election"
)

// progressCheck makes the role loop reread the progress record, to detect a rolled-back data
// directory. The record is reread after each new ZooKeeper connection, because a restart or a VM
// restore causes one. It is also reread after a peer joins, because the peer may have added its own
// copy.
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

// passViewToLoop passes the newest ZooKeeper view to the election loop, after the progress record
// has been read. Until then, the loop keeps its previous view. A view from an earlier connection is
// marked as disconnected.
func (r *role) passViewToLoop() {
	v := znode.ViewOf(r.snap)
	c := &r.progress
	key := progressKey{reads: v.Reads, exists: v.Exists}
	if c.key.reads == key.reads {
		key.newest = c.key.newest
	}
	for _, m := range v.Members {
		key.newest = max(key.newest, m.Sequence)
	}
	v.Progress = c.evidence

	recordIsCurrent := c.done && c.key == key
	if !v.Connected || recordIsCurrent {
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
		evidence, err := n.progress.Sync(ctx)
		if err != nil {
			sleep.For(ctx, progressInterval)
		}
		n.mail.post(func(r *role) {
			r.progress = progressCheck{done: err == nil, key: key, evidence: evidence}
			r.passViewToLoop()
		})
	})
}
