package index

import (
	"hash/crc32"
	"math"
	"testing"

	"baton/store/record"
)

// Write writes all unwritten changes to the database.
func (ix *Index) Write() error { return ix.writeChanges() }

// IgnoredAcks returns the number of acknowledgements for messages that were not in their queue.
func (ix *Index) IgnoredAcks() uint64 {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.ignored
}

// Written returns the applied position as of the last database write.
func (ix *Index) Written() record.Position { return ix.written }

// LimitHashes gives all deduplication IDs one of n hashes until the test ends. Call it before opening an index.
func LimitHashes(t testing.TB, n uint32) {
	original := hashID
	t.Cleanup(func() { hashID = original })
	hashID = func(id string) uint32 { return math.MaxUint32 - crc32.ChecksumIEEE([]byte(id))%n*(math.MaxUint32/n) }
}
