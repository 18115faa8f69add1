package adminapi

import "time"

// LogEnd is the epoch of a log's last batch and the position after that batch.
// A field that cannot be determined is math.MaxInt64.
type LogEnd struct {
	Epoch    uint64 `json:"epoch"`
	Position uint64 `json:"position"`
}

// before reports whether e has an earlier epoch than other, or an earlier position in the same epoch.
func (e LogEnd) before(other LogEnd) bool {
	return e.Epoch < other.Epoch || (e.Epoch == other.Epoch && e.Position < other.Position)
}

// Storage describes the logs in a node's data directory.
type Storage struct {
	// End is the end of the current log.
	End LogEnd `json:"end"`
	// LostEnd is the furthest position that the log may have reached before a storage fault, or before its
	// deletion for a snapshot. It is zero if neither has happened, or if a leader has repaired the log.
	LostEnd LogEnd `json:"lost_end,omitzero"`
	// Corruption describes the corruption found in the current log, if any.
	Corruption string `json:"corruption,omitempty"`
	// IndexCorruption describes the corruption found in the index, until the node has rebuilt the
	// index. A leader serves no clients during that time.
	IndexCorruption string `json:"index_corruption,omitempty"`
	// Logs are the quarantined logs, and the current log if it is corrupt.
	Logs []LogCopy `json:"logs,omitempty"`
	// Surveyed is true once the node has finished inspecting the entries of Logs.
	Surveyed bool `json:"surveyed"`
}

// LogCopy is a quarantined or corrupt log.
type LogCopy struct {
	// Name is the log's subdirectory in the data directory: "log" or "damaged-N".
	Name string `json:"name"`
	// IntactUpTo is the end of the intact prefix, zero if no prefix is usable.
	IntactUpTo LogEnd `json:"intact_up_to"`
	// LastKnownEnd is the last known end of the log, including its corrupt part.
	LastKnownEnd LogEnd `json:"last_known_end"`
	// CommitTime is the time of the last batch in the intact prefix that is known to be committed, or zero.
	CommitTime time.Time `json:"commit_time,omitzero"`
	// Discarded is nil unless the intact prefix has records that a forced recovery has discarded.
	Discarded *DiscardedRecords `json:"discarded,omitempty"`
	// Error is the I/O error that stopped the reading, if any.
	Error string `json:"error,omitempty"`
}
