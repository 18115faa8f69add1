package wal

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"time"

	"baton/store/record"
	"baton/store/record/reuse"
)

// runWriter writes what is queued while the flusher syncs, so that readers can
// ship it at once. What arrives during a write becomes the next group.
func (l *Log) runWriter() {
	for l.awaitEarly() {
		runtime.Gosched() // others that are about to append come first
		l.writeQueued()
	}
}

// awaitEarly waits until something is queued while the flusher is at something
// else; false means the end, and what is left is the flusher's.
func (l *Log) awaitEarly() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.mu.closed && l.mu.err == nil {
		if l.mu.due && !l.mu.busyWrite && (l.mu.busyFlush || l.mu.resting) {
			return true
		}
		l.work.Wait()
	}
	return false
}

// writeQueued writes all that is queued, if nobody else is at the end of the log,
// and says how many bytes that were.
func (l *Log) writeQueued() int64 {
	l.mu.Lock()
	if !l.mu.due || l.mu.err != nil || l.mu.busyWrite {
		l.mu.Unlock()
		return 0
	}
	group, size := l.mu.queue, l.mu.queueBytes
	l.mu.queue, l.mu.due, l.mu.busyWrite = nil, false, true
	at := l.mu.pos.Written
	l.mu.Unlock()

	err := l.writeGroup(group, at)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.queueBytes -= size
	l.mu.busyWrite = false
	if err != nil {
		l.fail(err)
	}
	l.room.Broadcast()
	l.idle.Broadcast()
	l.flush.Signal()
	return size
}

// writeGroup writes a group at position at, with one write for each segment
// that it touches unless its appends are large. It takes their memory.
func (l *Log) writeGroup(group [][]byte, at record.Position) error {
	for len(group) > 0 {
		s := l.active()
		n := nextWrite(group, l.cfg.SegmentSize-int64(at-s.base), at == s.base)
		if n == 0 {
			if err := l.roll(s, at); err != nil {
				return err
			}
			continue
		}
		var b []byte
		b, group = gather(group, n)
		data, off := b, s.offset(at)
		if pad := int(l.padding(s, off+int64(n))); pad > 0 {
			data = append(append(reuse.Get(n+pad), b...), make([]byte, pad)...)
			defer reuse.Put(data)
		}
		err := l.patiently(func() error {
			_, err := s.file.WriteAt(data, off)
			return err
		})
		if err != nil {
			return fmt.Errorf("write %s at offset %d: %w", s.path, off, err)
		}
		at += record.Position(n)
		l.written(b)
	}
	return nil
}

// padding is how many zeros go along with a write that ends at an offset. The first
// sync of a block has to tell the file system that it is in use, which makes a small
// sync twice as slow. So while syncs are small, one of them does that for many. For
// large ones it is not worth writing everything twice.
func (l *Log) padding(s *segment, end int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if end <= s.padded || l.mu.perSync >= smallSync {
		return 0
	}
	s.padded = max(end, min(end-end%padBytes+padBytes, s.filled))
	return s.padded - end
}

func (l *Log) active() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.segments[len(l.mu.segments)-1]
}

// nextWrite returns how many bytes from the front of group are written together, of those
// that fit as for fitting: one large append, or all small ones up to the next.
func nextWrite(group [][]byte, room int64, alone bool) (n int) {
	for _, q := range group {
		if n > 0 && len(q) >= largeWrite {
			break
		}
		fits := fitting(q, room-int64(n), alone && n == 0)
		if n += fits; fits < len(q) || fits >= largeWrite {
			break
		}
	}
	return n
}

// fitting returns how many bytes from the front of b fit into room, in whole batches.
// alone takes the first batch whatever its size.
func fitting(b []byte, room int64, alone bool) (n int) {
	if int64(len(b)) <= room {
		return len(b)
	}
	for n < len(b) {
		size := int(binary.LittleEndian.Uint32(b[n+8:]))
		if int64(n+size) > room && !(alone && n == 0) {
			break
		}
		n += size
	}
	return n
}

// gather takes the first n bytes out of group, in memory that is theirs alone.
func gather(group [][]byte, n int) (b []byte, rest [][]byte) {
	if len(group[0]) == n {
		return group[0], group[1:]
	}
	for b = reuse.Get(n); len(b) < n; group = group[1:] {
		q := group[0]
		if left := n - len(b); left < len(q) {
			group[0] = q[left:]
			return append(b, q[:left]...), group
		}
		b = append(b, q...)
		reuse.Put(q)
	}
	return b, group
}

// written moves the written position over b, whose memory it takes.
func (l *Log) written(b []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := int64(len(b))
	l.mu.cache.add(l.mu.pos.Written, b)
	l.mu.pos.Written += record.Position(n)
	l.writes.Passed(l.mu.pos.Written, time.Now())
	l.mu.metrics.Groups++
	l.mu.metrics.Bytes += uint64(n)
	l.notify()
	// The filler works ahead, so it need not hear of each write.
	if l.mu.space.used += n; l.mu.space.used >= min(fillChunk, l.cfg.SegmentSize)/fillFraction {
		l.mu.space.used = 0
		l.fill.Signal()
	}
}
