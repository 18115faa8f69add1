package index

// Write writes all unwritten changes to the database.
func (ix *Index) Write() error { return ix.writeChanges() }

// IgnoredAcks returns the number of acknowledgements for messages that were not in their queue.
func (ix *Index) IgnoredAcks() uint64 {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.ignored
}

// Format returns the format version that the next database write stores.
func (ix *Index) Format() byte { return ix.mu.state.encode()[0] }
