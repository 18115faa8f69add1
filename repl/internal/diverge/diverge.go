// Package diverge finds the position at which a follower's log diverges from the leader's log,
// using only their epoch boundaries.
//
// An epoch has one leader, which appends to its own log, and followers accept only batches that
// continue their logs. Two logs that both contain a batch of epoch e are therefore identical
// through e, up to the end of the shorter one. Their common prefix ends at the lower of the two
// ends of their last common epoch.
//
// A follower that has more of the current epoch than the leader is refused, because no leader can
// have sent that data. If the leader no longer retains the resume position, the follower receives a
// snapshot.
package diverge

import (
	"fmt"

	"baton/store/record"
)

// Log describes the retained range of a log and its epoch boundaries, oldest first. The oldest
// boundaries may be missing, but the list has no gaps.
type Log struct {
	Start      record.Position
	End        record.Position
	Boundaries []record.EpochBoundary
}

type Kind uint8

const (
	Continue Kind = 1 // the follower's log is a prefix of the leader's
	Truncate Kind = 2 // the logs are identical up to Verdict.At
	Snapshot Kind = 3 // the leader no longer retains the records that the follower needs
	Refuse   Kind = 4 // the follower's log is inconsistent with the leader's history
)

// Verdict specifies how replication to a follower starts. Reason is set only for the kinds Snapshot
// and Refuse.
type Verdict struct {
	Kind   Kind
	At     record.Position
	Reason string
}

// Decide compares the leader's and the follower's log at the start of a session. The leader's log
// must already contain the epoch-start record of the given epoch.
func Decide(leader, follower Log, epoch record.Epoch) Verdict {
	if reason := validateFollower(follower, epoch); reason != "" {
		return Verdict{Kind: Refuse, Reason: reason}
	}
	at, commonEpoch, conflict := commonPrefix(leader, follower)
	if conflict != "" {
		return Verdict{Kind: Refuse, Reason: conflict}
	}

	allEpochsKnown := hasAllBoundaries(leader) && hasAllBoundaries(follower)
	hasCommonEpoch := commonEpoch != 0
	followerIsEmpty := follower.End == 0
	switch {
	case !hasCommonEpoch && !followerIsEmpty && !allEpochsKnown:
		return Verdict{Kind: Snapshot, Reason: "the retained logs have no epoch in common, so a snapshot is needed"}
	case commonEpoch == epoch && follower.End > at:
		reason := fmt.Sprintf("the follower has epoch %d up to position %d, but the leader of that epoch wrote only up to position %d",
			epoch, follower.End, at)
		return Verdict{Kind: Refuse, Reason: reason}
	case at < leader.Start:
		reason := fmt.Sprintf("the follower needs log position %d, but the leader's log starts at %d, so a snapshot is needed",
			at, leader.Start)
		return Verdict{Kind: Snapshot, At: at, Reason: reason}
	case at < follower.Start:
		reason := fmt.Sprintf("the logs diverge at position %d, before the start of the follower's log (%d), so a snapshot is needed",
			at, follower.Start)
		return Verdict{Kind: Snapshot, At: at, Reason: reason}
	case at == follower.End:
		return Verdict{Kind: Continue, At: at}
	}
	return Verdict{Kind: Truncate, At: at}
}

// commonPrefix returns the end of the logs' common prefix and their last common epoch, or 0 if
// there is none. If the logs have incompatible histories, it returns the reason.
func commonPrefix(leader, follower Log) (at record.Position, last record.Epoch, conflict string) {
	i := len(leader.Boundaries) - 1
	j := len(follower.Boundaries) - 1
	for i >= 0 && j >= 0 {
		onLeader := leader.Boundaries[i]
		onFollower := follower.Boundaries[j]
		switch {
		case onLeader.Epoch > onFollower.Epoch:
			i--
		case onLeader.Epoch < onFollower.Epoch:
			j--
		default:
			retainedByBoth := max(leader.Start, follower.Start)
			startIsRetained := onLeader.Start > retainedByBoth || onFollower.Start > retainedByBoth
			if startIsRetained && onLeader.Start != onFollower.Start {
				return 0, 0, fmt.Sprintf("epoch %d begins at position %d on the leader but at position %d on the follower, so "+
					"the logs have different histories", onLeader.Epoch, onLeader.Start, onFollower.Start)
			}
			return min(epochEnd(leader, i), epochEnd(follower, j)), onLeader.Epoch, ""
		}
	}
	return 0, 0, ""
}

// hasAllBoundaries reports whether the epoch of every retained byte is known.
func hasAllBoundaries(l Log) bool {
	if l.End == l.Start {
		return true
	}
	return len(l.Boundaries) > 0 && l.Boundaries[0].Start <= l.Start
}

// epochEnd returns the end position of the epoch at boundary i.
func epochEnd(l Log, i int) record.Position {
	if i+1 < len(l.Boundaries) {
		return l.Boundaries[i+1].Start
	}
	return l.End
}

// validateFollower returns why the follower's description of its log is invalid, or "" if it is
// valid.
func validateFollower(f Log, epoch record.Epoch) string {
	if f.Start > f.End {
		return fmt.Sprintf("the follower's log begins at %d, past its end at %d", f.Start, f.End)
	}
	if len(f.Boundaries) == 0 && f.End != f.Start {
		return fmt.Sprintf("the follower's log ends at position %d but contains no epoch", f.End)
	}
	var prev record.EpochBoundary
	for i, b := range f.Boundaries {
		epochIncreases := b.Epoch > prev.Epoch
		startIncreases := i == 0 || b.Start > prev.Start
		if !epochIncreases || !startIncreases || b.Start >= f.End {
			return fmt.Sprintf("epoch %d at position %d is out of order in the follower's log", b.Epoch, b.Start)
		}
		prev = b
	}
	if prev.Epoch > epoch {
		return fmt.Sprintf("the follower's log has epoch %d, which is newer than the leader's epoch %d", prev.Epoch, epoch)
	}
	return ""
}
