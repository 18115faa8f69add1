package storage

import (
	"sync"

	"baton/node/broker/internal/queue"
	"baton/store/record"
)

const (
	// headerCacheBytes is the size of the header cache. It holds about 18,000 messages with four short headers.
	headerCacheBytes = 8 << 20
	// cachedHeadersMax is the size in bytes of the largest entry.
	cachedHeadersMax = headerCacheBytes / 64
	// cacheEntryBytes is an upper bound for the memory of an entry, without its strings and headers.
	cacheEntryBytes = 224
)

// A headerCache holds recently examined messages without their bodies, so that the selectors of several consumers
// need one read of the log. Selectors do not read bodies, so large messages fit as well as small ones.
//
// The key is a log position. A committed record never changes, so no entry becomes invalid. Consumers examine
// messages in the same order, so the oldest entry is evicted first. The cache is safe for concurrent use.
type headerCache struct {
	mu       sync.Mutex
	messages map[record.Position]*record.Message
	order    []record.Position // oldest first
	bytes    int
}

// get returns the read-only message at a log position without its body, or nil.
func (c *headerCache) get(at record.Position) *record.Message {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.messages[at]
}

// add stores a message that was read from the log, unless its headers are very large.
func (c *headerCache) add(at record.Position, m record.Message) {
	m.Body = nil // only the body refers to the read buffer
	size := cachedSize(&m)
	if size > cachedHeadersMax {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.messages[at] != nil {
		return
	}
	for c.bytes+size > headerCacheBytes {
		oldest := c.order[0]
		c.order = c.order[1:]
		c.bytes -= cachedSize(c.messages[oldest])
		delete(c.messages, oldest)
	}
	if c.messages == nil {
		c.messages = map[record.Position]*record.Message{}
	}
	c.messages[at] = &m
	c.order = append(c.order, at)
	c.bytes += size
}

// cachedSize returns the memory of a cache entry in bytes.
func cachedSize(m *record.Message) int {
	size := cacheEntryBytes + len(m.ID) + len(m.DedupID)
	for _, h := range m.Headers {
		size += queue.HeaderOverhead + len(h.Name) + len(h.Value)
	}
	return size
}
