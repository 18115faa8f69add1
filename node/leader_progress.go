package node

import (
	"time"

	"baton/node/sleep"
	"baton/repl/election"
	"baton/store/record"
)

// runProgress records the flushed positions of all members while this node leads.
func (l *leadership) runProgress() {
	n := l.n
	defer func() { n.progress.merge(l.flushedEnds()) }()
	flushed, cancel := n.store.Log().Subscribe(record.FlushChanged)
	defer cancel()
	tick := time.NewTicker(5 * progressInterval) // also save periodically, because a follower may catch up while the log is idle
	defer tick.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-tick.C:
		case <-flushed:
			sleep.For(l.ctx, progressAckDelay)
		}
		if _, changed := n.progress.merge(l.flushedEnds()); changed && n.group.Snapshot().Connected {
			_, _ = n.progress.sync(l.ctx) // the next periodic save retries a failed write
			sleep.For(l.ctx, progressInterval-progressAckDelay)
		}
	}
}

// flushedEnds returns the flushed log end of the leader and of each known follower.
func (l *leadership) flushedEnds() election.Progress {
	log, followers := l.n.store.Log(), l.leader.Status().Followers
	p := election.Progress{l.n.cfg.ID: {Incarnation: l.n.store.Meta().Incarnation, End: log.FlushedEnd()}}
	boundaries := log.EpochBoundaries()
	for _, f := range followers {
		p[f.Node] = election.Flushed{Incarnation: f.Incarnation, End: record.FlushedEnd(f.Flushed, boundaries)}
	}
	return p
}
