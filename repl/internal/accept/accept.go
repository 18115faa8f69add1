// Package accept validates a leader's frames on the follower, by epoch, log position and commit
// position. All functions are pure.
package accept

import (
	"fmt"

	"baton/store/record"
)

// Verdict is the result of validating a frame from the leader.
type Verdict uint8

const (
	OK            Verdict = iota // the frame is valid
	Fenced                       // a higher epoch has ended the followed epoch
	StaleEpoch                   // the sender's epoch is below the followed epoch
	ProtocolError                // the frame is invalid, and the follower must reconnect
	BelowCommit                  // the frame would remove committed records
)

// CheckEpoch validates a frame's epoch against the followed epoch and the highest sealed epoch.
// With the verdict Fenced, it also returns the newer epoch.
func CheckEpoch(said, followed, sealed record.Epoch) (v Verdict, by record.Epoch) {
	switch {
	case sealed > followed:
		return Fenced, sealed
	case said > followed:
		return Fenced, said
	case said < followed:
		return StaleEpoch, 0
	}
	return OK, 0
}

// Log describes the follower's log.
type Log struct {
	Start   record.Position
	End     record.Position
	Commit  record.Position // known commit position; at most End
	Durable bool            // the sync mode makes commits survive failover and power loss
}

// CheckPosition validates the position from which the leader wants to replicate. If the verdict is
// OK and the position is below the log's end, the caller must truncate the log there. The string
// explains any other verdict.
func CheckPosition(at record.Position, truncate bool, l Log) (Verdict, string) {
	inLog := l.Start <= at && at <= l.End
	valid := inLog && (truncate || at == l.End)
	switch {
	case !valid:
		return ProtocolError, fmt.Sprintf("the leader sent the invalid start position %d (truncate: %v) for a log from position %d to %d",
			at, truncate, l.Start, l.End)
	case at < l.Commit && l.Durable:
		return BelowCommit, fmt.Sprintf("truncation of this log from position %d to %d, but it is committed up to position %d",
			l.End, at, l.Commit)
	}
	return OK, ""
}

// CheckSnapshot checks that a snapshot with the given end position may replace the follower's log.
func CheckSnapshot(end record.Position, l Log) (Verdict, string) {
	if end < l.Commit && l.Durable {
		return BelowCommit, fmt.Sprintf(
			"replacement of this log with a snapshot that ends at position %d, but it is committed up to position %d",
			end, l.Commit)
	}
	return OK, ""
}

// Superseded reports whether the follower's log ends before the leader's log starts. The follower
// may then delete its log: a leader discards only committed records, so a quorum without this
// follower has acknowledged them.
func Superseded(start record.Position, l Log) bool { return l.End > l.Start && l.End < start }

// CheckBatch checks that a batch starts at the end of the log. The batch's epoch must lie between
// the log's last epoch and the followed epoch, inclusive.
func CheckBatch(at record.Position, epoch record.Epoch, end record.Position, last, followed record.Epoch) (Verdict, string) {
	switch {
	case at != end:
		return ProtocolError, fmt.Sprintf("received a batch for position %d, but the log ends at position %d", at, end)
	case epoch < last || epoch > followed:
		return ProtocolError, fmt.Sprintf("received a batch of epoch %d after a batch of epoch %d while following epoch %d",
			epoch, last, followed)
	}
	return OK, ""
}
