package wal

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"time"

	"baton/store/record"
	"baton/store/record/reuse"
)

// runWriter writes what is queued while the flusher syncs, so that readers can
// ship it at once. What arrives during a write becomes the next group.
func (l *Log) runWriter() {
	var buf []byte
	for l.awaitEarly() {
		runtime.Gosched() // others that are about to append come first
		buf = l.writeQueued(buf)
	}
}

// awaitEarly waits until something is queued while the flusher is at something
// else; false means the end, and what is left is the flusher's.
func (l *Log) awaitEarly() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.mu.closed && l.mu.err == nil {
		if len(l.mu.queue) > 0 && !l.mu.busyWrite && (l.mu.busyFlush || l.mu.resting) {
			return true
		}
		l.work.Wait()
	}
	return false
}

// writeQueued writes all that is queued, if nobody else is at the end of the
// log, and returns buf for the next time.
func (l *Log) writeQueued(buf []byte) []byte {
	l.mu.Lock()
	if len(l.mu.queue) == 0 || l.mu.err != nil || l.mu.busyWrite {
		l.mu.Unlock()
		return buf
	}
	group := l.mu.queue
	l.mu.queue, l.mu.busyWrite = nil, true
	at := l.mu.pos.Written
	l.mu.Unlock()

	buf, err := l.writeGroup(group, at, buf)
	var size int64
	for _, q := range group {
		size += int64(len(q))
		reuse.Put(q)
	}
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
	if cap(buf) > bufferMax {
		return nil // a burst must not hold its memory for ever
	}
	return buf
}

// writeGroup writes a group at position at, with one write for each segment
// that it touches unless its appends are large, and returns buf for the next time.
func (l *Log) writeGroup(group [][]byte, at record.Position, buf []byte) ([]byte, error) {
	for len(group) > 0 {
		s := l.active()
		room := l.cfg.SegmentSize - int64(at-s.base)
		var n int64
		run := group
		if len(run[0]) >= largeWrite && int64(len(run[0])) <= room {
			n, group = int64(len(run[0])), run[1:]
		} else {
			n, group = fitting(group, room, at == s.base)
		}
		if n == 0 {
			if err := l.roll(s, at); err != nil {
				return buf, err
			}
			continue
		}
		off := s.offset(at)
		data, pad := run[0], l.padding(s, off+n)
		if int64(len(data)) < n || pad > 0 {
			buf = append(gather(buf[:0], run, n), make([]byte, pad)...)
			data = buf
		}
		err := l.patiently(func() error {
			_, err := s.file.WriteAt(data[:n+pad], off)
			return err
		})
		if err != nil {
			return buf, fmt.Errorf("write %s at offset %d: %w", s.path, off, err)
		}
		at += record.Position(n)
		l.written(at, n)
	}
	return buf, nil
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

// fitting returns how many bytes from the front of group fit into room, in whole
// batches, and what is left of the group. alone takes the first batch whatever
// its size: it gets a segment of its own.
func fitting(group [][]byte, room int64, alone bool) (int64, [][]byte) {
	var n int64
	for i, q := range group {
		if n+int64(len(q)) <= room {
			n += int64(len(q))
			continue
		}
		fits := 0
		for fits < len(q) {
			size := int(binary.LittleEndian.Uint32(q[fits+8:]))
			if n+int64(fits+size) > room && !(alone && n == 0 && fits == 0) {
				break
			}
			fits += size
		}
		rest := slices.Clone(group[i:])
		if rest[0] = q[fits:]; len(rest[0]) == 0 {
			rest = rest[1:]
		}
		return n + int64(fits), rest
	}
	return n, nil
}

func gather(buf []byte, run [][]byte, n int64) []byte {
	buf = slices.Grow(buf, int(n))
	for _, q := range run {
		if left := n - int64(len(buf)); left < int64(len(q)) {
			return append(buf, q[:left]...)
		}
		buf = append(buf, q...)
	}
	return buf
}

func (l *Log) written(at record.Position, n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.pos.Written = at
	l.writes.Passed(at, time.Now())
	l.mu.metrics.Groups++
	l.mu.metrics.Bytes += uint64(n)
	l.notify()
	// The filler works ahead, so it need not hear of each write.
	if l.mu.space.used += n; l.mu.space.used >= min(fillChunk, l.cfg.SegmentSize)/fillFraction {
		l.mu.space.used = 0
		l.fill.Signal()
	}
}
