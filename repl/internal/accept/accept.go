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
func CheckEpoch(frameEpoch, followed, sealed record.Epoch) (verdict Verdict, newer record.Epoch) {
	switch {
	case sealed > followed:
		return Fenced, sealed
	case frameEpoch > followed:
		return Fenced, frameEpoch
	case frameEpoch < followed:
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
func CheckPosition(at record.Position, truncate bool, log Log) (Verdict, string) {
	inLog := log.Start <= at && at <= log.End
	valid := inLog && (truncate || at == log.End)
	switch {
	case !valid:
		return ProtocolError, fmt.Sprintf("the leader sent the invalid start position %d (truncate: %v) for a log from position %d to %d",
			at, truncate, log.Start, log.End)
	case at < log.Commit && log.Durable:
		return BelowCommit, fmt.Sprintf("truncation of this log from position %d to %d, but it is committed up to position %d",
			log.End, at, log.Commit)
	}
	return OK, ""
}

// CheckSnapshot checks that a snapshot with the given end position may replace the follower's log.
func CheckSnapshot(end record.Position, log Log) (Verdict, string) {
	if end < log.Commit && log.Durable {
		return BelowCommit, fmt.Sprintf(
			"replacement of this log with a snapshot that ends at position %d, but it is committed up to position %d",
			end, log.Commit)
	}
	return OK, ""
}

// Superseded reports whether the follower's log ends before the leader's log starts. The follower
// may then delete its log: a leader discards only committed records, so a quorum without this
// follower has acknowledged them.
func Superseded(leaderStart record.Position, log Log) bool {
	hasRecords := log.End > log.Start
	return hasRecords && log.End < leaderStart
}

// CheckBatch checks that a batch starts at the end of the log. The batch's epoch must lie between
// the log's last epoch and the followed epoch, inclusive.
func CheckBatch(
	batchStart record.Position, batchEpoch record.Epoch, logEnd record.Position, lastEpoch, followed record.Epoch,
) (Verdict, string) {
	switch {
	case batchStart != logEnd:
		return ProtocolError, fmt.Sprintf("received a batch for position %d, but the log ends at position %d", batchStart, logEnd)
	case batchEpoch < lastEpoch || batchEpoch > followed:
		return ProtocolError, fmt.Sprintf("received a batch of epoch %d after a batch of epoch %d while following epoch %d",
			batchEpoch, lastEpoch, followed)
	}
	return OK, ""
}
