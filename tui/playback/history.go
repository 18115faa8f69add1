package playback

import (
	"slices"
	"time"

	"baton/node/admin/failover"
	"baton/tui/data"
)

// Limits of the snapshot history. At four snapshots per second, it covers two minutes. It covers less
// if the snapshots hold many queues or do not share their event arrays.
const (
	maxSnapshots = 480
	minSnapshots = 20                     // this many snapshots are kept even if they exceed maxRows
	maxRows      = 100_000                // queue and event rows in all snapshots together
	minInterval  = 100 * time.Millisecond // closer snapshots are merged unless they add events
	maxPinned    = 200                    // snapshots kept for replaying the last failover
)

// entry is a snapshot in the history.
type entry struct {
	*data.Snapshot
	rows int // queue and event rows that are not shared with the previous entry
}

// history holds the recent snapshots of a live cluster.
type history struct {
	recent []entry // recent snapshots, oldest first
	rows   int     // sum of the rows of recent
	pinned []entry // snapshots of the last failover that were evicted from recent
}

// addSnapshot appends s and evicts the oldest entries beyond the limits. It ignores snapshots from a
// recording.
func (h *history) addSnapshot(s *data.Snapshot) {
	if s.Playback != nil {
		return
	}
	e := entry{s, len(s.Queues) + 1 + len(s.Events)}
	if n := len(h.recent); n > 0 {
		last := h.recent[n-1]
		if sharesEvents(last.Snapshot, s) {
			e.rows -= len(s.Events)
		}
		if s.At.Sub(last.At) < minInterval && s.EventsTotal == last.EventsTotal {
			h.rows -= last.rows
			e.rows = max(e.rows, last.rows)
			h.recent = h.recent[:n-1]
		}
	}
	h.recent = append(h.recent, e)
	h.rows += e.rows
	evicted := 0
	for n := len(h.recent); n-evicted > maxSnapshots || h.rows > maxRows && n-evicted > minSnapshots; evicted++ {
		h.rows -= h.recent[evicted].rows
	}
	if r := lastFinishedFailover(s); r != nil {
		h.pinFailover(r, h.recent[:evicted])
	}
	clear(h.recent[:evicted])
	h.recent = h.recent[evicted:]
}

// pinFailover keeps the evicted entries that a replay of r needs, and drops those of older failovers.
func (h *history) pinFailover(r *failover.Run, evicted []entry) {
	if len(h.pinned) > 0 && !inReplayWindow(r, h.pinned[0].At) {
		h.pinned = nil
	}
	for _, e := range evicted {
		if inReplayWindow(r, e.At) && len(h.pinned) < maxPinned {
			h.pinned = append(h.pinned, e)
		}
	}
}

// indexOf returns the position of s in recent. It returns the newest position if s is nil, and the
// oldest if s was evicted.
func (h *history) indexOf(s *data.Snapshot) int {
	if s == nil {
		return len(h.recent) - 1
	}
	return max(0, slices.IndexFunc(h.recent, func(e entry) bool { return e.Snapshot == s }))
}

// sharesEvents reports whether snapshot a and the newer snapshot b store their events in one array.
func sharesEvents(a, b *data.Snapshot) bool {
	last := len(a.Events) - 1
	same := len(b.Events) - 1 - int(b.EventsTotal-a.EventsTotal)
	return b.EventsTotal >= a.EventsTotal && last >= 0 && same >= 0 && same < len(b.Events) && &a.Events[last] == &b.Events[same]
}
