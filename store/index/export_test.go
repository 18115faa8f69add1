package index

// Write writes all unwritten changes to the database.
func (ix *Index) Write() error { return ix.writeChanges() }

// IgnoredAcks returns the number of acknowledgements for messages that were not in their queue.
func (ix *Index) IgnoredAcks() uint64 {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.ignored
}
