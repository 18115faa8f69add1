package wal

import (
	"sort"

	"baton/store/record"
	"baton/store/record/reuse"
)

// Bytes of memory, of the cache.
const (
	cacheMax     = 24 << 20
	cacheApplied = 512 << 10 // of what is applied: for a follower that the quorum did not wait for
)

// cache is the newest writes, in the memory that they were written from: followers and
// index get them without a read of the file.
type cache struct {
	writes []write // ascending, without a gap
	memory int     // of all of them

	applied, appliedMemory int // how many of them are, from the front, and their part of memory
}

// write is whole batches of one segment.
type write struct {
	at record.Position
	*reuse.Shared
}

func (w write) end() record.Position { return w.at + record.Position(len(w.Bytes)) }

// add takes the memory of the next write.
func (c *cache) add(at record.Position, b []byte) {
	c.writes = append(c.writes, write{at, reuse.Share(b)})
	for c.memory += cap(b); c.memory > cacheMax; {
		c.dropOldest()
	}
}

func (c *cache) dropOldest() {
	w := c.writes[0]
	c.memory -= cap(w.Bytes)
	if c.applied > 0 {
		c.applied--
		c.appliedMemory -= cap(w.Bytes)
	}
	c.writes[0], c.writes = write{}, c.writes[1:]
	w.Release()
}

// Applied tells the log that its owner has read all below a position, so that most of
// it need not stay in memory.
func (l *Log) Applied(to record.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.mu.cache
	for ; c.applied < len(c.writes) && c.writes[c.applied].end() <= to; c.applied++ {
		c.appliedMemory += cap(c.writes[c.applied].Bytes)
	}
	for c.appliedMemory > cacheApplied {
		c.dropOldest()
	}
}

// readCached is ReadInto if the cache has a batch that begins at from, else nil.
func (l *Log) readCached(buf *reuse.Buffer, from record.Position, limit int) []byte {
	buf.Reset()
	skip, has := l.holdCached(buf, from, limit)
	if !has {
		return nil
	}
	b := buf.Joined(skip)
	if h, err := record.ParseHeader(b); err != nil || h.Position != from {
		return nil // the file says what is there
	}
	return b[:fitting(b, int64(limit), true)]
}

// holdCached makes buf hold the write that has a position, skip bytes from its start, and
// the small ones of the same segment behind it, as far as they fit into limit.
func (l *Log) holdCached(buf *reuse.Buffer, from record.Position, limit int) (skip int, has bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	writes := l.mu.cache.writes
	writes = writes[sort.Search(len(writes), func(i int) bool { return writes[i].end() > from }):]
	if len(writes) == 0 || from < max(writes[0].at, l.mu.pos.Start) {
		return 0, false
	}
	buf.Hold(writes[0].Shared)
	if writes[0].end()-from < largeWrite {
		end := l.segmentEnd(segmentOf(l.mu.segments, from))
		for _, w := range writes[1:] {
			if w.end() > end || int(w.end()-from) > limit || len(w.Bytes) >= largeWrite {
				break
			}
			buf.Hold(w.Shared)
		}
	}
	return int(from - writes[0].at), true
}
