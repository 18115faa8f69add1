package playback

import (
	"slices"
	"time"

	"baton/node/adminapi/failover"
	"baton/tui/data"
	"baton/tui/recording"
)

// Limits of the snapshot history. The history normally covers two minutes. It is shorter if the
// snapshots contain many queues or events.
const (
	maxSnapshots = 480
	minSnapshots = 20                     // minimum number of snapshots to keep, regardless of maxRows
	maxRows      = 100_000                // maximum total number of queue and event rows
	minInterval  = 100 * time.Millisecond // minimum time between snapshots that have no new events
	maxPinned    = 200                    // snapshots kept for replaying the last failover
)

// entry is a snapshot in the history.
type entry struct {
	*data.Snapshot
	rows int // number of queue and event rows not shared with the previous entry
}

// history holds the recent snapshots of a live cluster.
type history struct {
	recent []entry // recent snapshots, oldest first
	rows   int     // total row count of the recent entries
	pinned []entry // evicted snapshots that are kept for replaying the last failover
}

// addSnapshot appends a live snapshot and evicts the oldest entries if a limit is exceeded.
// It ignores the frames of a recording. A snapshot without new events replaces the last entry if it follows
// within minInterval.
func (h *history) addSnapshot(s *data.Snapshot) {
	if s.Playback != nil {
		return
	}
	// The size of an entry is measured in rows: one per queue, one for the snapshot, and one per unshared event.
	e := entry{Snapshot: s, rows: len(s.Queues) + 1 + len(s.Events)}
	if n := len(h.recent); n > 0 {
		last := h.recent[n-1]
		if sharesEvents(last.Snapshot, s) {
			e.rows -= len(s.Events)
		}
		replacesLast := s.At.Sub(last.At) < minInterval && s.EventsTotal == last.EventsTotal
		if replacesLast {
			h.rows -= last.rows
			e.rows = max(e.rows, last.rows) // last.rows may include the events that s shares with it
			h.recent = h.recent[:n-1]
		}
	}
	h.recent = append(h.recent, e)
	h.rows += e.rows

	h.evictOldest(s)
}

// evictOldest removes entries until the history is within its limits. It first offers them to pinFailover, so
// that the last finished failover of the newest snapshot can still be replayed.
func (h *history) evictOldest(newest *data.Snapshot) {
	evicted := 0
	for exceedsLimits(len(h.recent)-evicted, h.rows) {
		h.rows -= h.recent[evicted].rows
		evicted++
	}
	if r := lastFinishedFailover(newest); r != nil {
		h.pinFailover(r, h.recent[:evicted])
	}
	clear(h.recent[:evicted])
	h.recent = h.recent[evicted:]
}

// exceedsLimits reports whether a history of the given size must evict a snapshot.
func exceedsLimits(snapshots, rows int) bool {
	if snapshots > maxSnapshots {
		return true
	}
	return rows > maxRows && snapshots > minSnapshots
}

// pinFailover retains the evicted snapshots of the given failover and drops those of older ones.
func (h *history) pinFailover(r *failover.Run, evicted []entry) {
	if len(h.pinned) > 0 && !recording.InReplayWindow(r, h.pinned[0].At) {
		h.pinned = nil
	}
	for _, e := range evicted {
		if recording.InReplayWindow(r, e.At) && len(h.pinned) < maxPinned {
			h.pinned = append(h.pinned, e)
		}
	}
}

// indexOf returns the index of a snapshot in the history. It returns the newest index for nil, and
// the oldest index for an evicted snapshot.
func (h *history) indexOf(s *data.Snapshot) int {
	if s == nil {
		return len(h.recent) - 1
	}
	return max(0, slices.IndexFunc(h.recent, func(e entry) bool { return e.Snapshot == s }))
}

// sharesEvents reports whether the events of two consecutive snapshots share a backing array.
func sharesEvents(older, newer *data.Snapshot) bool {
	if len(older.Events) == 0 || newer.EventsTotal < older.EventsTotal {
		return false
	}
	added := int(newer.EventsTotal - older.EventsTotal)
	i := len(newer.Events) - 1 - added // the index in newer of the last event of older
	if i < 0 || i >= len(newer.Events) {
		return false
	}
	return &older.Events[len(older.Events)-1] == &newer.Events[i]
}
