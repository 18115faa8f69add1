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
	view := znode.ViewOf(r.snap)
	check := &r.progress
	key := nextProgressKey(check.key, view)
	view.Progress = check.evidence

	recordIsCurrent := check.done && check.key == key
	if !view.Connected || recordIsCurrent {
		r.SetView(view)
		return
	}
	reconnected := view.Reads != r.View.Reads
	if reconnected {
		view.Connected = false
		r.SetView(view)
	}

	if !check.reading {
		r.startProgressRead(key)
	}
}

// nextProgressKey returns the key for a view. On the same ZooKeeper connection, the newest sequence
// number never decreases, so a member that leaves does not change the key.
func nextProgressKey(previous progressKey, view election.View) progressKey {
	key := progressKey{reads: view.Reads, exists: view.Exists}
	sameConnection := previous.reads == key.reads
	if sameConnection {
		key.newest = previous.newest
	}
	for _, m := range view.Members {
		key.newest = max(key.newest, m.Sequence)
	}
	return key
}

// startProgressRead reads the progress record in the background. The role loop then stores the result
// under key and calls passViewToLoop, which retries a failed read.
func (r *role) startProgressRead(key progressKey) {
	r.progress.reading = true
	n, ctx := r.n, r.ctx
	n.wg.Go(func() {
		evidence, err := n.progress.Sync(ctx)
		if err != nil {
			sleep.For(ctx, progressInterval) // delays the retry
		}
		n.mail.post(func(r *role) {
			r.progress = progressCheck{done: err == nil, key: key, evidence: evidence}
			r.passViewToLoop()
		})
	})
}
