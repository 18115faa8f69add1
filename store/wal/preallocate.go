package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"baton/store/vfs"
)

// allocJob describes n bytes to preallocate at offset off, in segment s or in a new spare file.
type fillJob struct {
	s      *segment
	f      vfs.File // open file of segment s
	off, n int64
	create string // path of the spare file to create, or ""
}

// runPreallocator allocates disk space ahead of the append position, and creates spare segments
// when needed. It is the only goroutine of the log that allocates space.
func (l *Log) runFiller() {
	pause := fullPauseMin
	for {
		job, ok := l.nextFill(headerBlock + min(fillChunk, l.cfg.SegmentSize))
		if !ok {
			return
		}
		err := l.doFill(&job)
		if vfs.IsFull(err) {
			l.endFill(job, nil)
			l.holdFill(pause)
			pause = min(2*pause, fullPauseMax)
			continue
		}
		pause = fullPauseMin
		l.endFill(job, err)
	}
}

// waitForAllocJob blocks until more space must be preallocated. It returns false when the log is
// closed or has failed.
func (l *Log) nextFill(chunk int64) (fillJob, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		if l.mu.closed || l.mu.err != nil {
			return fillJob{}, false
		}
		if !l.mu.space.blocked && !l.mu.space.held {
			if job, ok := l.findFill(chunk); ok {
				l.mu.space.filling, l.mu.space.busy = job.s, true
				return job, true
			}
		}
		l.fill.Wait()
	}
}

// findAllocJob chooses the next range to preallocate. Space that blocked appends need comes first.
// The caller holds l.mu.
func (l *Log) findFill(chunk int64) (fillJob, bool) {
	sp := &l.mu.space
	for i, need := range sp.needs {
		if s := l.prepared(i); s == nil || s.filled < need {
			return l.fillOf(i, chunk, max(need, headerBlock+l.cfg.SegmentSize))
		}
	}
	from := sp.tail
	if from.before(sp.demand) {
		from = sp.demand
	}
	last := len(sp.spares)
	whole := headerBlock + l.cfg.SegmentSize
	left, _ := l.left(from)
	room := l.prepared(last).filled < whole
	switch {
	case left >= l.reserve+l.ahead():
		if left > l.reserve {
			l.setFull(false)
		}
		l.mu.space.demand, l.mu.space.needs = layout{}, nil
		return fillJob{}, false
	case room:
		return l.fillOf(last, chunk, whole)
	}
	return l.fillOf(last+1, chunk, whole)
}

// allocAhead returns the number of bytes to preallocate in addition to the reserve. It grows with
// the amount written, so that an idle log stays small.
func (l *Log) ahead() int64 {
	return min(max(fillChunk, 2*int64(l.mu.metrics.Bytes)), aheadMax, l.cfg.SegmentSize/2)
}

func (l *Log) fillOf(i int, chunk, to int64) (fillJob, bool) {
	if i > len(l.mu.space.spares) {
		return fillJob{create: l.nameSpare(), n: chunk}, true
	}
	if i == 0 && l.mu.exclusive {
		return fillJob{}, false // endExclusive wakes the preallocator
	}
	s := l.prepared(i)
	return fillJob{s: s, f: s.file.File, off: s.filled, n: min(chunk, to-s.filled)}, true
}

// runAllocJob preallocates the job's range. It sets job.s and job.n to the file and size actually
// allocated, even after an error.
func (l *Log) doFill(job *fillJob) error {
	if job.s == nil {
		f, err := l.cfg.FS.Create(job.create)
		if err != nil {
			job.n = 0
			return fmt.Errorf("create spare segment: %w", err)
		}
		job.s, job.f = &segment{path: job.create, file: &handle{File: f, path: job.create}}, f
	}
	n, err := vfs.Allocate(job.f, job.off, job.n)
	job.n = n
	if job.create != "" && n < headerBlock {
		err = errors.Join(err, l.discardSpare(job.s))
		job.s = nil
	}
	if err != nil {
		return fmt.Errorf("allocate space: %w", err)
	}
	return nil
}

func (l *Log) endFill(job fillJob, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.space.filling, l.mu.space.busy = nil, false
	if job.s != nil {
		job.s.filled = job.off + job.n
		if job.create != "" {
			l.mu.space.spares = append(l.mu.space.spares, job.s)
		}
	}
	if err != nil {
		l.fail(err)
	}
	l.room.Broadcast()
	l.idle.Broadcast()
}

// backOffAllocation marks the disk as full and schedules the next allocation attempt.
func (l *Log) holdFill(pause time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.space.blocked = true
	l.setFull(true)
	l.mu.space.demand, l.mu.space.needs = layout{}, nil
	time.AfterFunc(pause, l.retryFill)
}

// retryAllocation ends the preallocator's backoff.
func (l *Log) retryFill() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.space.blocked = false
	l.fill.Signal()
}

// discardSpare closes and removes a spare segment file.
func (l *Log) discardSpare(s *segment) error {
	err := l.cfg.FS.Remove(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil // the log directory was renamed
	}
	return errors.Join(s.file.File.Close(), err)
}
