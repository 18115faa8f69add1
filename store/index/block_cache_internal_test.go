package index

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// One batch can edit a block in each of 100,000 queues, and the cache cannot evict those blocks.
func TestCacheVisitsEditedBlocksInLinearTime(t *testing.T) {
	const blocks = 50_000
	c, visited := newBlockCache(), 0
	for i := range uint64(blocks) {
		size := len(c.young) + len(c.old)
		c.put(&block{blockID: blockID{queue: i}, edited: true})
		if c.entered == 0 {
			visited += size
		}
	}
	require.Less(t, visited, 8*blocks)
}
