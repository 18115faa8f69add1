package wal

import (
	"fmt"
	"runtime"
	"time"

	"baton/store/record"
)

// runFlusher makes groups durable: it takes all that is queued, writes it and
// syncs it, with no other goroutine in between. What arrives while it syncs is
// runWriter's, and part of the next sync.
func (l *Log) runFlusher() {
	for l.awaitWork() {
		// A sync takes its processor along for a while. Those who ship a small
		// write go first; what was appended meanwhile is taken along.
		if size := l.writeQueued(); 0 < size && size < largeWrite {
			runtime.Gosched()
			l.writeQueued()
		}
		s, from, to := l.beginFlush()
		if s == nil {
			continue
		}
		began := time.Now()
		err := l.sync(s, from)
		if err == nil {
			err = l.mark.advance(l.endAt(to)) // before the flush is acknowledged
		}
		l.endFlush(to, time.Since(began), err)
		if l.cfg.FlushInterval > 0 {
			l.rest()
		}
	}
}

// awaitWork waits until there is something to write or to sync; false means the
// end.
func (l *Log) awaitWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		nothing := l.mu.pos.Written == l.mu.pos.Flush && !l.mu.due
		switch {
		case l.mu.err != nil, nothing && l.mu.closed && !l.mu.busyWrite:
			l.wakeAll()
			return false
		case nothing, l.mu.exclusive, l.mu.busyWrite:
			l.flush.Wait()
		default:
			return true
		}
	}
}

// rest is the pause of FlushInterval.
func (l *Log) rest() {
	l.setResting(true)
	pause := time.NewTimer(l.cfg.FlushInterval)
	select {
	case <-pause.C:
	case <-l.closing:
	}
	pause.Stop()
	l.setResting(false)
}

func (l *Log) setResting(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.resting = on
	if on && l.mu.due {
		l.work.Signal()
	}
}

// beginFlush returns what is to be synced, nil if there is nothing.
func (l *Log) beginFlush() (s *segment, from, to record.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.err != nil || l.mu.exclusive || l.mu.pos.Written == l.mu.pos.Flush {
		return nil, 0, 0
	}
	l.mu.busyFlush = true
	if l.mu.due {
		l.work.Signal()
	}
	return l.mu.segments[len(l.mu.segments)-1], l.mu.pos.Flush, l.mu.pos.Written
}

// sync makes all of the segment durable, and with it, now and then, the mark
// of what was already durable before: the mark is in a page of its own, which
// makes a small sync a quarter slower.
func (l *Log) sync(s *segment, flushed record.Position) error {
	if int64(flushed-s.base) >= s.marked+l.cfg.SegmentSize/markFraction {
		if err := s.writeMark(mark{Position: flushed}); err != nil {
			return err
		}
		s.marked = int64(flushed - s.base)
	}
	if err := s.file.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", s.path, err)
	}
	return nil
}

func (l *Log) endFlush(to record.Position, took time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.busyFlush = false
	l.idle.Broadcast()
	if err != nil {
		l.fail(err)
		return
	}
	l.mu.metrics.flushed(took)
	l.mu.perSync += (int64(to-l.mu.pos.Flush) - l.mu.perSync) / 8
	l.advanceFlush(to)
}

// advanceFlush moves the flush position. l.mu is held.
func (l *Log) advanceFlush(to record.Position) {
	if l.mu.pos.Flush < to {
		l.mu.pos.Flush = to
		l.flushes.Passed(to, time.Now()) // before anybody hears of it
		l.answerWaiters(nothingCut)
		l.notify()
	}
}
