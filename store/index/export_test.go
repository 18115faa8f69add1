package index

// Write writes all unwritten changes to the database.
func (ix *Index) Write() error { return ix.writeChanges() }
