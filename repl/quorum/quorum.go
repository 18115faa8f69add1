// Package quorum implements the commit rule. It computes the commit position from the log positions
// of the leader and its voters. All functions are pure.
package quorum

import (
	"slices"

	"baton/store/record"
)

// Self holds the leader's own log positions.
type Self struct {
	Written record.Position // end of the data written to the operating system
	Flush   record.Position // end of the data on stable storage
}

// Ack holds the positions that one voting follower has acknowledged in the current epoch.
type Ack struct {
	Node     string
	Received record.Position // end of the data written to the operating system
	Flushed  record.Position // end of the data on stable storage
}

// Size returns the quorum size, including the leader. replicas is the configured cluster size, not
// the number of connected nodes.
func Size(replicas int) int { return replicas/2 + 1 }

// Commit returns the new commit position. It never decreases and never advances beyond
// self.Written.
//
// epochStart is the end of the leader's epoch-start record. The commit position does not move until
// it can reach epochStart. As in Raft, records of earlier epochs are thus committed only together
// with a record of the current epoch.
func Commit(p Policy, replicas int, self Self, acks []Ack, epochStart, current record.Position) record.Position {
	if !p.Valid() {
		return current
	}

	commit := self.Written
	if p&LocalDisk != 0 {
		commit = min(commit, self.Flush)
	}
	var buf [8]record.Position // avoids an allocation
	if p&RemoteMem != 0 {
		received := appendReceived(buf[:0], acks)
		commit = min(commit, nthHighest(p.Followers(replicas), received, self.Written))
	}
	if p&RemoteDisk != 0 {
		flushed := appendFlushed(buf[:0], acks)
		commit = min(commit, nthHighest(p.Followers(replicas), flushed, self.Written))
	}
	if p&QuorumMem != 0 {
		received := append(buf[:0], self.Written)
		received = appendReceived(received, acks)
		commit = min(commit, nthHighest(Size(replicas), received, self.Written))
	}
	if p&QuorumDisk != 0 {
		flushed := append(buf[:0], self.Flush)
		flushed = appendFlushed(flushed, acks)
		commit = min(commit, nthHighest(Size(replicas), flushed, self.Written))
	}

	if commit < epochStart {
		return current
	}
	return max(current, commit)
}

// nthHighest returns the highest position that at least n replicas have reached, or 0 if there are
// fewer than n positions. If n is 0, it returns limit. It sorts the slice in place.
func nthHighest(n int, positions []record.Position, limit record.Position) record.Position {
	if n == 0 {
		return limit
	}
	if len(positions) < n {
		return 0
	}
	slices.Sort(positions)
	return positions[len(positions)-n]
}

func appendReceived(to []record.Position, acks []Ack) []record.Position {
	for _, a := range acks {
		to = append(to, a.Received)
	}
	return to
}

func appendFlushed(to []record.Position, acks []Ack) []record.Position {
	for _, a := range acks {
		to = append(to, a.Flushed)
	}
	return to
}
