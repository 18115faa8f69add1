package diagram

import (
	"slices"
	"time"

	"baton/node/admin/adminapi"
	"baton/tui/data"
)

// nodeLog is what the console knows about the log of one node. Positions are byte offsets.
type nodeLog struct {
	known  bool
	inSync bool // the records that the node lacks are on their way
	end    uint64
	epochs []adminapi.EpochStart
	// cutFrom and cutTo are the positions of a divergent tail that the node has just truncated. They
	// are equal if there is none.
	cutFrom, cutTo uint64
}

// logs describes the logs of all nodes at one time.
type logs struct {
	nodes  []nodeLog // in the order of Snapshot.Nodes
	commit uint64    // highest position that any node knows to be committed
	// epochs lists the epochs of the log that has the newest epoch. A record of an older epoch in
	// the same place is divergent.
	epochs []adminapi.EpochStart
	// oldest is the lowest position that the bars must show, such as the start of a catch-up.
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

func lastEpoch(epochs []adminapi.EpochStart) uint64 { return epochAt(epochs, 1<<64-1) }

// logsOf combines the statuses of a snapshot, which were polled at different times.
func logsOf(s *data.Snapshot) logs {
	all := logs{span: s.LogSpan}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		l := logOf(s, n)
		all.nodes = append(all.nodes, l)
		all.commit = max(all.commit, n.Status.Positions.Commit)
		if lastEpoch(l.epochs) > lastEpoch(all.epochs) {
			all.epochs = l.epochs
		}
	}
	if l := s.LeaderNode(); l != nil && l.Fresh == data.Fresh && l.State != data.StatePromoting {
		all.commit = l.Status.Positions.Commit // from the same response as the followers' positions
	}
	all.oldest = all.commit
	for i := range s.Nodes {
		n, l := &s.Nodes[i], &all.nodes[i]
		if n.Status.Role == adminapi.RoleLeader && n.ID != s.Leader {
			l.end = max(l.end, all.endOfEpoch(n.Status.Epoch)) // the node wrote every record of its epoch
		}
		if l.known {
			all.oldest = min(all.oldest, l.end)
		}
		if l.cutTo > l.cutFrom {
			all.oldest = min(all.oldest, l.cutFrom)
		}
		if f := n.Follower; f != nil && f.CatchUp != nil {
			all.oldest = min(all.oldest, f.CatchUp.From)
		}
	}
	return all
}

// logOf returns the log of a node from the most recent source: the leader's record of a connected
// follower, the node's vote in a running election, or the node's own status.
func logOf(s *data.Snapshot, n *data.Node) nodeLog {
	l := nodeLog{inSync: n.State == data.StateInSync && s.Leader != "", end: n.Status.Positions.Append, epochs: n.Status.Epochs}
	l.known = !n.SeenAt.IsZero() && (l.end > 0 || n.Status.Role != adminapi.RoleStarting)
	if f, m := n.Follower, n.Member; f != nil && f.Connected && f.State != adminapi.StateProbing {
		l.known, l.end, l.epochs = true, f.Received, s.LeaderNode().Status.Epochs
	} else if m != nil && s.Leader == "" && m.Sealed == s.Tree.Epoch && m.Sealed > n.Status.Epoch && m.Position >= 0 {
		l.known, l.end = true, uint64(m.Position)
	}
	if e := newestEvent(s, cutDuration, func(e *adminapi.Event) bool { return e.Kind == adminapi.KindTruncated && e.Node == n.ID }); e != nil && n.State != data.StateInSync {
		l.cutFrom, l.cutTo = data.EventRange(e)
	}
	return l
}

// cutDuration is how long a bar shows the tail that its node has truncated, unless the node is
// in sync earlier.
const cutDuration = 3 * time.Second

// endOfEpoch returns the highest position that any log has reached in an epoch.
func (all *logs) endOfEpoch(epoch uint64) (end uint64) {
	for _, l := range all.nodes {
		for i, e := range l.epochs {
			switch {
			case e.Epoch != epoch:
			case i+1 < len(l.epochs):
				end = max(end, min(l.end, l.epochs[i+1].Start))
			default:
				end = max(end, l.end)
			}
		}
	}
	return end
}

// cellKind classifies the records in one cell of a log bar.
type cellKind uint8

const (
	cellEmpty       cellKind = iota // no node has committed records here, and this node has none
	cellAbsent                      // the node lacks committed records
	cellInTransit                   // the node is in sync, and has not received the newest committed records yet
	cellCommitted                   // the node has committed records
	cellUncommitted                 // the node has records beyond the commit position
	cellDivergent                   // the node has records that a newer epoch has replaced
)

// cellAt returns the kind and the epoch of the record at a position in the log of node i.
func (all *logs) cellAt(i int, position uint64) (cellKind, uint64) {
	l := &all.nodes[i]
	epoch := epochAt(l.epochs, position)
	switch {
	case l.cutFrom <= position && position < l.cutTo:
		return cellDivergent, 0
	case position >= l.end && position < all.commit && l.inSync:
		return cellInTransit, 0
	case position >= l.end && position < all.commit:
		return cellAbsent, 0
	case position >= l.end:
		return cellEmpty, 0
	case epoch != 0 && epoch < epochAt(all.epochs, position):
		return cellDivergent, 0
	case position >= all.commit:
		return cellUncommitted, epoch
	}
	return cellCommitted, epoch
}

// hasCommitted reports whether node i stores every committed record.
func (all *logs) hasCommitted(i int) bool {
	l := &all.nodes[i]
	return l.known && l.end >= all.commit && !all.diverges(i)
}

// diverges reports whether the log of node i ends with records that a newer epoch has replaced.
func (all *logs) diverges(i int) bool { return all.divergence(i) < all.nodes[i].end }

// divergence returns the position at which the divergent tail of node i starts, or the end of its log.
func (all *logs) divergence(i int) uint64 {
	l := &all.nodes[i]
	own := epochAt(l.epochs, max(1, l.end)-1)
	for _, e := range all.epochs {
		if own != 0 && e.Epoch > own {
			return min(e.Start, l.end)
		}
	}
	return l.end
}

// newestEvent returns the newest matching event that is at most maxAge old, or nil.
func newestEvent(s *data.Snapshot, maxAge time.Duration, match func(*adminapi.Event) bool) *adminapi.Event {
	for i := len(s.Events) - 1; i >= 0 && s.At.Sub(s.Events[i].At) <= maxAge; i-- {
		if match(&s.Events[i]) {
			return &s.Events[i]
		}
	}
	return nil
}
