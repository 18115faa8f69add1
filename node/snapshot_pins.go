package node

import (
	"fmt"
	"sync"
	"time"

	"baton/store/record"
	"baton/store/snapshot"
)

// snapshotGrace is how long a snapshot that is not being sent any more still
// holds the log: a follower that was cut off, or restarted, or has installed it
// and comes for the rest, goes on where it was.
const snapshotGrace = 2 * time.Minute

// heldSnapshots are those that hold the log of this node for others.
type heldSnapshots struct {
	n  *Node
	mu sync.Mutex
	of map[*snapshot.Snapshot]*time.Timer // what ends the grace of each, nil while it is being sent
}

func (h *heldSnapshots) begin(s *snapshot.Snapshot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.of == nil {
		h.of = map[*snapshot.Snapshot]*time.Timer{}
	}
	h.of[s] = nil
}

// end begins the grace of a snapshot. One of them is enough: each holds all of
// the log from its start on.
func (h *heldSnapshots) end(s *snapshot.Snapshot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.release(false)
	h.of[s] = time.AfterFunc(snapshotGrace, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if _, held := h.of[s]; held {
			delete(h.of, s)
			s.Release()
		}
	})
}

// drop ends a snapshot that nobody comes back for.
func (h *heldSnapshots) drop(s *snapshot.Snapshot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.of, s)
	s.Release()
}

// release lets go of those in their grace, or of all, and returns how many. It is
// called with the lock.
func (h *heldSnapshots) release(all bool) (n int) {
	for s, grace := range h.of {
		if grace != nil {
			grace.Stop()
			delete(h.of, s) // one that is being sent comes to end
		}
		if grace != nil || all {
			s.Release()
			n++
		}
	}
	return n
}

// close ends what is in its grace.
func (h *heldSnapshots) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.release(false)
}

// bound gives up what is held once it keeps too much log that no queue needs:
// a follower that takes its snapshot slower than the log grows would fill the
// disk. What was being sent ends with an error, and the follower asks again.
func (h *heldSnapshots) bound(free record.Position) {
	n := h.n
	start := n.store.Log().Positions().Start
	if free < start || int64(free-start) <= 2*(n.cfg.RetainBytes+n.cfg.SegmentSize) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if held := h.release(true); held > 0 {
		n.cfg.Logger.Warn(fmt.Sprintf("gave up %d snapshots that kept %d bytes of log which no queue needs: give --retain-bytes more, or the follower a faster link",
			held, free-start))
	}
}
