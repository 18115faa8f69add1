package wal

import (
	"fmt"
	"runtime"
	"time"

	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal/internal/logstate"
)

// runFlusher implements group commit. It writes all queued batches and syncs them in the same
// goroutine. Batches that arrive during a sync are written by runWriter and included in the next
// sync.
func (l *Log) runFlusher() {
	for l.awaitWork() {
		// Yield before the sync blocks this OS thread, so that replication can send a small write
		// first. Then write any batches that were appended meanwhile.
		size := l.writeQueued()
		wroteSmallGroup := 0 < size && size < largeWrite
		if wroteSmallGroup {
			runtime.Gosched()
			l.writeQueued()
		}
		s, from, to := l.beginFlush()
		if s == nil { // no sync is needed or allowed
			continue
		}
		began := time.Now()
		err := l.syncSegment(s, from)
		if err == nil {
			err = l.mark.advance(l.endAt(to)) // update the mark file before acknowledging the flush
		}
		l.endFlush(to, time.Since(began), err)
		if interval := time.Duration(l.flushInterval.Load()); interval > 0 {
			l.waitFlushInterval(interval)
		}
	}
}

// awaitWork blocks until there is data to write or sync. It returns false when the flusher should
// exit.
func (l *Log) awaitWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.mu.err == nil && !l.flusherMayRun() {
		l.flusherWake.Wait()
	}
	return l.mu.err == nil && l.flushDue()
}

// flusherMayRun reports whether the flusher can start to write or sync, or can exit because the log
// is closed. The caller holds l.mu.
func (l *Log) flusherMayRun() bool {
	s := l.mu.state
	if s.FlusherBusy() || s.Writing() || s.Exclusive() {
		return false
	}
	return l.flushDue() || s.Closed()
}

// flushDue reports whether there are batches to write or sync. The caller holds l.mu.
func (l *Log) flushDue() bool { return l.writeDue() || l.mu.pos.Flush != l.mu.pos.Written }

// SetFlushInterval replaces Config.FlushInterval. A change ends the current wait for the previous interval.
// It does not wait for I/O.
func (l *Log) SetFlushInterval(d time.Duration) {
	if l.flushInterval.Swap(int64(d)) == int64(d) {
		return
	}
	select {
	case l.intervalChanged <- struct{}{}:
	default:
	}
}

// waitFlushInterval sleeps for the interval, or until the interval changes or the log is closed.
func (l *Log) waitFlushInterval(interval time.Duration) {
	l.lockAndTransition(logstate.BeginPause)
	pause := time.NewTimer(interval)
	select {
	case <-pause.C:
	case <-l.intervalChanged:
	case <-l.closing:
	}
	pause.Stop()
	l.lockAndTransition(logstate.EndPause)
}

func (l *Log) lockAndTransition(e logstate.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transition(e)
}

// beginFlush enters the syncing state, and returns the segment and range to sync. The caller must then
// call endFlush. The segment is nil, and the state is unchanged, if no sync is needed or allowed.
func (l *Log) beginFlush() (s *segment, from, to record.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	allSynced := l.mu.pos.Written == l.mu.pos.Flush
	if l.mu.err != nil || l.mu.state.Exclusive() || allSynced {
		return nil, 0, 0
	}
	l.transition(logstate.BeginSync)
	active := l.mu.segments[len(l.mu.segments)-1]
	return active, l.mu.pos.Flush, l.mu.pos.Written
}

// syncSegment syncs a segment and occasionally updates its flush mark. The mark is in a separate
// page, so updating it makes a small sync about 25% slower.
func (l *Log) syncSegment(s *segment, flushed record.Position) error {
	flushedBytes := int64(flushed - s.base)
	markInterval := l.cfg.SegmentSize / markFraction
	if flushedBytes >= s.marked+markInterval {
		switch err := s.writeMark(flushMark{Position: flushed}); {
		case err == nil:
			s.marked = flushedBytes
		case !vfs.IsFull(err): // on a full disk, the older mark stays valid until a later sync updates it
			return err
		}
	}
	if err := s.file.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", s.path, err)
	}
	return nil
}

// endFlush leaves the syncing state. It advances the flush position, or stops the log if the sync has
// failed.
func (l *Log) endFlush(to record.Position, took time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.fail(err)
	} else {
		l.mu.metrics.recordFlush(took)
		const smoothing = 8 // the latest sync has a weight of 1/8 in the moving average
		synced := int64(to - l.mu.pos.Flush)
		l.mu.bytesPerSync += (synced - l.mu.bytesPerSync) / smoothing
		l.advanceFlush(to)
	}
	l.transition(logstate.EndSync)
}

// advanceFlush advances the flush position and notifies waiters. The caller holds l.mu.
func (l *Log) advanceFlush(to record.Position) {
	if l.mu.pos.Flush < to {
		l.mu.pos.Flush = to
		l.flushes.Advance(to, time.Now()) // record the time before notifying waiters
		l.completeWaiters(notTruncated)
		l.notifySubscribers()
	}
}
