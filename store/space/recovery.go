package space

// MaxSnapshot returns the size in bytes of the largest snapshot that the disk can receive after the deletion of its log,
// and reports whether that size is known.
func (s State) MaxSnapshot() (bytes int64, known bool) {
	emptyLog := min(s.Segment, s.Headroom()/2) // allowance for preallocated space
	return s.Capacity() - emptyLog, s != State{}
}

// RecoverySize returns the size in bytes to which a leader must shrink its log for a full follower with the given
// capacity. It reports whether compaction can reach that size while it keeps the deduplication IDs.
func (s State) RecoverySize(capacity int64) (bytes int64, reachable bool) {
	follower := State{Segment: s.Segment, Free: capacity, Messages: s.Messages}
	bytes = capacity - follower.Headroom()
	return bytes, s != State{} && s.compactedSize()+s.Segment <= bytes
}
