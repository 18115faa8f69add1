package index

import (
	"errors"
	"sync"

	"github.com/syndtr/goleveldb/leveldb"
)

const (
	// readCacheBytes is the capacity of a readCache. It suffices for two to three million messages with deadlines.
	readCacheBytes = 32 << 20
	// cachedBlockBytes estimates the memory of a cached block beyond its encoding.
	cachedBlockBytes = 80
)

// A readCache holds the stored blocks that lookups have read since the last database write. Deadlines in random order
// visit each block of a queue up to blockSize times. The blocks stay encoded, which takes a quarter of the memory.
//
// An unwritten block takes precedence over the cache, and each database write replaces the cache. A reader must
// therefore take the cache under the same hold of Index.mu in which it looks for an unwritten block. The cache is safe
// for concurrent use.
type readCache struct {
	mu     sync.Mutex
	blocks map[blockID][]byte // valid and read-only
	bytes  int
}

// get returns the stored slot of a message, which is empty if the message does not exist.
func (c *readCache) get(db *leveldb.DB, m messageID) (slot, error) {
	c.mu.Lock()
	value, found := c.blocks[m.blockID()]
	c.mu.Unlock()
	if found {
		return decodeSlot(value, m.offset()), nil
	}
	value, slots, err := readBlock(db, m.blockID())
	if err != nil || value == nil {
		return slot{}, err
	}
	c.put(m.blockID(), value)
	return slots.get(m.offset()), nil
}

// put adds a block. It evicts arbitrary blocks if the cache is full.
func (c *readCache) put(id blockID, value []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.blocks == nil {
		c.blocks = map[blockID][]byte{}
	}
	c.removeLocked(id)
	c.bytes += cachedBlockBytes + cap(value)
	for c.bytes > readCacheBytes {
		for other := range c.blocks {
			c.removeLocked(other)
			break
		}
	}
	c.blocks[id] = value
}

// removeLocked removes a block and returns it, or nil. The caller holds c.mu.
func (c *readCache) removeLocked(id blockID) []byte {
	value, found := c.blocks[id]
	if found {
		delete(c.blocks, id)
		c.bytes -= cachedBlockBytes + cap(value)
	}
	return value
}

// take returns a stored block for Apply, which has its own cache, and removes it. A missing block is returned empty.
func (c *readCache) take(db *leveldb.DB, id blockID) (slots slotSet, err error) {
	c.mu.Lock()
	value := c.removeLocked(id)
	c.mu.Unlock()
	if value == nil {
		_, slots, err = readBlock(db, id)
	} else {
		err = slots.decode(value)
	}
	return slots, err
}

// readBlock reads a block from the database, and decodes it. The value of a missing block is nil.
func readBlock(db *leveldb.DB, id blockID) (value []byte, slots slotSet, err error) {
	value, err = db.Get(blockKey(id), nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return nil, slotSet{}, nil
	}
	if err == nil {
		err = slots.decode(value)
	}
	return value, slots, classifyError(err)
}
