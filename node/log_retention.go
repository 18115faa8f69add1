package node

import (
	"context"
	"math"
	"time"

	"baton/node/internal/snapshots"
	"baton/node/sleep"
	"baton/store"
	"baton/store/record"
)

const (
	// followerSpareSegments is the number of obsolete segments that a follower retains. If it
	// becomes leader, slightly lagging members can then catch up without a snapshot.
	followerSpareSegments = 2
	// trimStep is the approximate maximum number of bytes deleted at a time. Deletion is slow, and
	// it blocks snapshots and shutdown.
	trimStep = 256 << 20
	// trimReportInterval is the minimum time between two log lines about deleted segments.
	trimReportInterval = 5 * time.Second
	// trimTimeout is the time limit for one deletion of segments.
	trimTimeout = 10 * time.Second
)

// trimmer enforces retention: it deletes the log segments that no queue and no follower needs. It
// runs independently on each node.
type trimmer struct {
	cfg       *Config
	store     *store.Store
	snapshots *snapshots.Service
	// minFollowerPosition returns the lowest position that a follower still needs, and reports whether
	// this node is the leader.
	minFollowerPosition func() (need record.Position, leading bool)

	wake    chan struct{} // capacity 1; starts the next round of retention early
	pending trimReport    // only the run goroutine accesses this field
}

// run trims the log every Config.RetentionInterval until ctx ends.
func (t *trimmer) run(ctx context.Context) {
	tick := time.NewTicker(t.cfg.RetentionInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-t.wake:
		}
		did, err := t.trim(ctx)
		if ctx.Err() != nil {
			return
		}
		t.reportTrim(did, err)
	}
}

func (t *trimmer) trim(ctx context.Context) (store.TrimResult, error) {
	free, err := t.store.TrimLimit()
	if err != nil {
		return store.TrimResult{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, trimTimeout)
	defer cancel()
	// A finished transfer pins the log for its follower. The pin is obsolete once every follower has
	// flushed the log that could be deleted. A follower that still installs a snapshot is at 0.
	if need, leading := t.minFollowerPosition(); !leading || need > 0 && need >= free {
		t.snapshots.ReleaseFinished()
	}
	t.cancelSlowSnapshots(free)
	to := t.retainFrom(free)
	for limit := t.store.Log().Positions().Start + trimStep; limit < to; limit += trimStep {
		did, err := t.store.Trim(ctx, limit)
		if err != nil {
			return did, err
		}
		if did.Segments > 0 {
			t.requestTrim()
			return did, nil
		}
	}
	return t.store.Trim(ctx, to)
}

// retainFrom returns the lowest log position to retain. The argument is the lowest position that a
// queue needs. A leader retains up to Config.RetainBytes more for lagging members. A member that
// lags further needs a snapshot.
func (t *trimmer) retainFrom(free record.Position) record.Position {
	need, leading := t.minFollowerPosition()
	if !leading {
		return subtractClamped(free, followerSpareSegments*t.cfg.SegmentSize)
	}
	return max(min(need, free), subtractClamped(free, t.cfg.RetainBytes))
}

func subtractClamped(p record.Position, bytes int64) record.Position {
	return p - min(p, record.Position(bytes))
}

// requestTrim starts the next round of retention early.
func (t *trimmer) requestTrim() { sleep.Wake(t.wake) }

// trimReport sums the deleted segments for the next log line. It also holds the last error, to avoid
// logging it twice.
type trimReport struct {
	from, to record.Position
	segments int
	at       time.Time
	err      string
}

func (t *trimmer) reportTrim(did store.TrimResult, err error) {
	r := &t.pending
	if err != nil && err.Error() != r.err {
		t.cfg.Logger.Warn("log retention failed; retrying", "error", err)
	}
	r.err = ""
	if err != nil {
		r.err = err.Error()
	}
	if did.To > did.From {
		if r.segments == 0 {
			r.from = did.From
		}
		r.to, r.segments = did.To, r.segments+did.Segments
	}
	if r.segments == 0 || time.Since(r.at) < trimReportInterval {
		return
	}
	t.cfg.Logger.Info("log segments deleted", "segments", r.segments, "bytes", r.to-r.from, "from", r.from, "to", r.to)
	r.segments, r.at = 0, time.Now()
}

// cancelSlowSnapshots limits the obsolete log that snapshots keep on disk. Otherwise a slow transfer
// could fill the leader's disk. A transfer that stays ahead of the consumers is not canceled.
func (t *trimmer) cancelSlowSnapshots(free record.Position) {
	start, limit := t.store.Log().Positions().Start, subtractClamped(free, 2*(t.cfg.RetainBytes+t.cfg.SegmentSize))
	if start >= limit {
		return
	}
	if released := t.snapshots.UnpinBefore(limit); released > 0 {
		t.cfg.Logger.Warn("slow snapshot transfers canceled to free disk space; increase --retain-bytes or the follower's bandwidth",
			"snapshots", released, "bytes", free-start)
	}
}

// minFollowerPosition returns the lowest flushed position of all followers, and reports whether
// this node is the leader.
func (n *Node) minFollowerPosition() (need record.Position, leading bool) {
	l, _ := n.state.currentLeadership()
	if l == nil {
		return 0, false
	}
	followers := l.leader.Status().Followers
	if len(followers)+1 < n.clusterSize() {
		return 0, true // a member that has never connected needs the whole log
	}
	need = math.MaxUint64
	for _, f := range followers {
		need = min(need, f.Flushed)
	}
	return need, true
}
