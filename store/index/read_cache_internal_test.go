package index

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/vfs/vfstest"
)

func TestReadCacheIsBounded(t *testing.T) {
	var c readCache
	value := make([]byte, 1<<20)
	for number := range uint64(100) {
		id := blockID{queue: 1, number: number}
		c.put(id, value)
		c.put(id, value)
		require.Contains(t, c.blocks, id)
		require.Equal(t, len(c.blocks)*(cachedBlockBytes+len(value)), c.bytes)
	}
	require.Len(t, c.blocks, readCacheBytes/(cachedBlockBytes+len(value)))
}

func TestReadCacheReturnsEachSlot(t *testing.T) {
	ix, err := Open(vfstest.NewMem(), "/index")
	require.NoError(t, err)
	defer ix.Close()
	var slots slotSet
	for i := range blockSize {
		p := slot{at: record.Position(i * i), stored: int64(i % 7), size: uint32(1 + i%5)}
		if i%2 == 0 {
			p.deadline, p.redeliveries, p.bodyDistance = int64(i), 2, 3
		}
		if i%3 != 1 {
			slots.set(i, p)
		}
	}
	id := blockID{queue: 1}
	require.NoError(t, ix.mu.db.Put(blockKey(id), slots.appendTo(nil), nil))

	var c readCache
	for i := range blockSize {
		found, err := c.get(ix.mu.db, messageID{id.queue, record.Sequence(i)})
		require.NoError(t, err)
		require.Equal(t, slots.get(i), found)
		require.NoError(t, ix.mu.db.Delete(blockKey(id), nil), "later lookups use the cache")
	}
	taken, err := c.take(ix.mu.db, id)
	require.NoError(t, err)
	require.Equal(t, slots, taken)
	require.Zero(t, c.bytes)
}
