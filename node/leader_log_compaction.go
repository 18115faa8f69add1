package node

import (
	"time"

	"baton/node/sleep"
	"baton/store"
	"baton/store/record"
)

const (
	// moveRate is the maximum compaction rate, in bytes per second. Only one batch is in flight, so
	// that producers keep priority.
	moveRate = 16 << 20
	// A segment or a log is sparse if less than 1/sparseRatio of its bytes belong to live messages.
	sparseRatio = 4
)

// runCompaction compacts the log while this node leads. It copies the live messages of the oldest
// segment to the end of the log, so that every node can delete that segment.
func (l *leadership) runCompaction() {
	l.runPeriodically("log compaction", l.compactLog)
}

// compactLog compacts the oldest segment repeatedly, until compaction is no longer worthwhile.
func (l *leadership) compactLog() error {
	for l.ctx.Err() == nil {
		if err := l.awaitApplied(); err != nil {
			return err
		}
		seg, worth, err := l.segmentToCompact()
		if err != nil || !worth {
			return err
		}
		moved, err := l.compactSegment(seg)
		if err != nil || moved == 0 { // the messages were acknowledged in the meantime
			return err
		}
		if err := l.awaitApplied(); err != nil {
			return err
		}
		l.n.trimmer.requestTrim()
		l.n.cfg.Logger.Debug("oldest segment compacted", "position", seg.From, "bytes", moved)
	}
	return nil
}

// awaitApplied waits until all currently committed records are in the index. Afterwards, a read of
// the index sees every confirmed message.
func (l *leadership) awaitApplied() error {
	at := l.leader.Commit()
	l.n.applier.Commit(at)
	return l.n.applier.Wait(l.ctx, at)
}

// segmentToCompact returns the oldest segment and reports whether to compact it. The log must be
// longer than Config.CompactBytes, and either the segment or the whole log must be sparse. Checking
// the whole log prevents one full segment of an idle queue from retaining all later segments.
// Compaction therefore rewrites at most a third of the bytes that it frees.
func (l *leadership) segmentToCompact() (store.Segment, bool, error) {
	n := l.n
	seg, ok, err := n.store.OldestLiveSegment()
	if err != nil || !ok {
		return seg, false, err
	}
	span := uint64(n.store.Log().Positions().Append - seg.From)
	if span <= uint64(n.cfg.CompactBytes) {
		return seg, false, nil
	}
	ix := n.store.Index()
	if span > uint64(n.cfg.CompactBytes)+sparseRatio*ix.TotalLiveBytes() {
		return seg, true, nil
	}
	return seg, ix.LiveBytes(seg.From, seg.To) < uint64(seg.To-seg.From)/sparseRatio, nil
}

// compactSegment copies the live messages of a segment to the end of the log. It returns the number
// of bytes proposed.
func (l *leadership) compactSegment(seg store.Segment) (moved int, err error) {
	err = l.n.store.BuildMoves(seg, func(b *record.Batch) error {
		moved += b.Len()
		return l.proposeMoves(b)
	})
	return moved, err
}

// proposeMoves commits a batch of move records, and then sleeps to enforce moveRate. Repeating a
// move is safe, because the second move finds no message at the old position.
func (l *leadership) proposeMoves(b *record.Batch) error {
	size := b.Len()
	if err := l.proposeAndWait(b); err != nil {
		return err
	}
	if !sleep.For(l.ctx, time.Duration(size)*time.Second/moveRate) {
		return l.ctx.Err()
	}
	return nil
}
