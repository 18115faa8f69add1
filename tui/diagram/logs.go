package diagram

import (
	"math"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/tui/data"
)

// nodeLog is what the console knows about the log of one node. Positions are byte offsets.
type nodeLog struct {
	known   bool
	end     uint64
	flushed uint64 // the records before this position are on disk
	epochs  []adminapi.EpochStart
	// cutFrom and cutTo are the positions of a divergent tail that the node has just truncated. They
	// are equal if there is none.
	cutFrom, cutTo uint64
}

// justTruncated reports whether the node has just truncated a divergent tail.
func (l nodeLog) justTruncated() bool { return l.cutTo > l.cutFrom }

// logs describes the logs of all nodes at one time.
type logs struct {
	nodes  []nodeLog // in the order of Snapshot.Nodes
	commit uint64    // highest position that any node knows to be committed
	// epochs lists the epochs of the log that has the newest epoch. A record of an older epoch in
	// the same place is divergent.
	epochs []adminapi.EpochStart
	// oldest is the lowest position that the cells must show, such as the start of a catch-up.
	oldest uint64
	span   uint64 // see Snapshot.LogSpan
}

// epochAt returns the epoch of the record at a position, or 0 if it is unknown. The last epoch has no end.
func epochAt(epochs []adminapi.EpochStart, position uint64) uint64 {
	for _, e := range slices.Backward(epochs) {
		if e.Start <= position {
			return e.Epoch
		}
	}
	return 0
}

func lastEpoch(epochs []adminapi.EpochStart) uint64 { return epochAt(epochs, math.MaxUint64) }

// logsOf combines the statuses of a snapshot, which were polled at different times.
func logsOf(s *data.Snapshot) logs {
	all := logs{span: s.LogSpan, commit: commitPosition(s)}
	for i := range s.Nodes {
		l := logOf(s, &s.Nodes[i])
		all.nodes = append(all.nodes, l)
		if lastEpoch(l.epochs) > lastEpoch(all.epochs) {
			all.epochs = l.epochs
		}
	}

	// A former leader wrote every record of its epoch, even if its last status reports fewer.
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Status.Role == adminapi.RoleLeader && n.ID != s.Leader {
			all.nodes[i].end = max(all.nodes[i].end, all.endOfEpoch(n.Status.Epoch))
		}
	}

	all.oldest = oldestPosition(s, all)
	return all
}

// commitPosition returns the highest commit position that a node reports. It prefers the position of a
// responding leader, which comes from the same response as the followers' positions.
func commitPosition(s *data.Snapshot) uint64 {
	if l := s.LeaderNode(); l != nil && l.Fresh == data.Fresh && l.State != data.StatePromoting {
		return l.Status.Positions.Commit
	}
	var commit uint64
	for i := range s.Nodes {
		commit = max(commit, s.Nodes[i].Status.Positions.Commit)
	}
	return commit
}

// oldestPosition returns the lowest position that the cells must show: the commit position, the end of
// a log, the start of a truncated tail, or the start of a catch-up.
func oldestPosition(s *data.Snapshot, all logs) uint64 {
	oldest := all.commit
	for i, l := range all.nodes {
		if l.known {
			oldest = min(oldest, l.end)
		}
		if l.justTruncated() {
			oldest = min(oldest, l.cutFrom)
		}
		if f := s.Nodes[i].Follower; f != nil && f.CatchUp != nil {
			oldest = min(oldest, f.CatchUp.From)
		}
	}
	return oldest
}

// logOf returns the log of a node from the most recent source: the leader's record of a connected
// follower, the node's vote in a running election, or the node's own status. Until the node is in sync,
// the result also includes a tail that it has recently truncated.
func logOf(s *data.Snapshot, n *data.Node) nodeLog {
	reported := n.Status.Positions
	logOpened := reported.Append > 0 || n.Status.Role != adminapi.RoleStarting
	l := nodeLog{
		known:   !n.SeenAt.IsZero() && logOpened,
		end:     reported.Append,
		flushed: reported.Flush,
		epochs:  n.Status.Epochs,
	}
	switch {
	case n.Follower != nil && n.Follower.Connected && n.Follower.State != adminapi.StateProbing:
		l.known = true
		l.end = n.Follower.Received
		l.flushed = n.Follower.Flushed
		l.epochs = s.LeaderNode().Status.Epochs
	case isVoting(s, n):
		l.known = true
		l.end = uint64(n.Member.Position)
		l.flushed = l.end // a node flushes its log before it votes
	}
	truncation := newestEvent(s, cutDuration, func(e *adminapi.Event) bool {
		return e.Kind == adminapi.KindTruncated && e.Node == n.ID
	})
	if truncation != nil && n.State != data.StateInSync {
		l.cutFrom, l.cutTo = data.EventRange(truncation)
	}
	return l
}

// isVoting reports whether a node has published the end of its log for the running election.
func isVoting(s *data.Snapshot, n *data.Node) bool {
	m := n.Member
	if m == nil || s.Leader != "" {
		return false
	}
	sealedNewEpoch := m.Sealed == s.Tree.Epoch && m.Sealed > n.Status.Epoch
	publishedPosition := m.Position >= 0
	return sealedNewEpoch && publishedPosition
}

// cutDuration is how long a log shows the tail that its node has truncated, unless the node is
// in sync earlier.
const cutDuration = 3 * time.Second

// endOfEpoch returns the highest position that any log has reached in an epoch.
func (all *logs) endOfEpoch(epoch uint64) (end uint64) {
	for _, l := range all.nodes {
		for i, e := range l.epochs {
			if e.Epoch != epoch {
				continue
			}
			ownEnd := l.end
			if i+1 < len(l.epochs) {
				ownEnd = min(ownEnd, l.epochs[i+1].Start)
			}
			end = max(end, ownEnd)
		}
	}
	return end
}

// allEpochs returns the epochs that occur in any log, in ascending order.
func (all *logs) allEpochs() []uint64 {
	var epochs []uint64
	for _, l := range all.nodes {
		for _, e := range l.epochs {
			epochs = append(epochs, e.Epoch)
		}
	}
	slices.Sort(epochs)
	return slices.Compact(epochs)
}

// cellKind classifies the records in one cell of a log.
type cellKind uint8

const (
	cellEmpty     cellKind = iota // no node has committed records here, and this node has none
	cellMissing                   // the node lacks committed records
	cellInMemory                  // the node has records that it has not flushed yet
	cellOnDisk                    // the node has flushed the records
	cellDivergent                 // the node has records that a newer epoch has replaced
	cellKinds
)

// cellAt returns the kind and the epoch of the records of node i between two positions. The epoch is 0
// if the node has no valid records there.
func (all *logs) cellAt(i int, from, to uint64) (cellKind, uint64) {
	l := &all.nodes[i]
	epoch := epochAt(l.epochs, from)
	switch {
	case l.cutFrom <= from && from < l.cutTo:
		return cellDivergent, 0
	case from >= l.end && from < all.commit:
		return cellMissing, 0
	case from >= l.end:
		return cellEmpty, 0
	case epoch != 0 && epoch < epochAt(all.epochs, from): // a newer epoch has records at this position
		return cellDivergent, 0
	case l.flushed < min(to, l.end):
		return cellInMemory, epoch
	}
	return cellOnDisk, epoch
}

// diverges reports whether the log of node i ends with records that a newer epoch has replaced.
func (all *logs) diverges(i int) bool { return all.divergence(i) < all.nodes[i].end }

// divergence returns the position at which the divergent tail of node i starts, or the end of its log.
func (all *logs) divergence(i int) uint64 {
	l := &all.nodes[i]
	lastByte := max(1, l.end) - 1
	tailEpoch := epochAt(l.epochs, lastByte)
	if tailEpoch == 0 { // unknown
		return l.end
	}
	// The node's records diverge if they extend past the start of a newer epoch.
	for _, e := range all.epochs {
		if e.Epoch > tailEpoch {
			return min(e.Start, l.end)
		}
	}
	return l.end
}

// newestEvent returns the newest matching event that is at most maxAge old, or nil.
func newestEvent(s *data.Snapshot, maxAge time.Duration, match func(*adminapi.Event) bool) *adminapi.Event {
	for i := len(s.Events) - 1; i >= 0; i-- {
		e := &s.Events[i]
		if s.At.Sub(e.At) > maxAge {
			break // the events are in time order
		}
		if match(e) {
			return e
		}
	}
	return nil
}
