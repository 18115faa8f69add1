package record

import (
	"fmt"
	"math"
	"slices"
)

// LogEnd identifies the end of a log: the epoch of its last batch and the
// position after that batch. The zero value is the end of an empty log.
type LogEnd struct {
	Epoch    Epoch    `json:"epoch"`
	Position Position `json:"position"`
}

// Placeholders for an epoch or position that cannot be read. They exceed all real values.
const (
	UnknownEpoch    Epoch    = math.MaxInt64
	UnknownPosition Position = math.MaxInt64
)

// Before reports whether e is older than o. As in an election, it compares epochs first and
// positions second. A log contains all committed batches of every older log.
func (e LogEnd) Before(o LogEnd) bool {
	if e.Epoch != o.Epoch {
		return e.Epoch < o.Epoch
	}
	return e.Position < o.Position
}

// Max returns the newer of e and o.
func (e LogEnd) Max(o LogEnd) LogEnd {
	if e.Before(o) {
		return o
	}
	return e
}

func (e LogEnd) String() string {
	if e.Epoch == UnknownEpoch {
		return "an unknown position"
	}
	if e.Position == UnknownPosition {
		return fmt.Sprintf("an unknown position in epoch %d", e.Epoch)
	}
	return fmt.Sprintf("position %d in epoch %d", e.Position, e.Epoch)
}

// Loss holds a lower and an upper bound for the end of a log before a storage fault. The zero value
// means that nothing was lost. The upper bound is never below the lower bound.
type Loss struct {
	// Known is a lower bound: the log was flushed or committed up to here.
	Known LogEnd `json:"known"`
	// Possible is an upper bound: the node acknowledged nothing beyond it. Data between the two
	// bounds may have been only a torn write.
	Possible LogEnd `json:"possible"`
}

// Merge returns the bounds that cover both losses.
func (l Loss) Merge(o Loss) Loss {
	return Loss{Known: l.Known.Max(o.Known), Possible: l.Possible.Max(o.Possible)}
}

// Add returns the bounds that cover l and a new loss of a node whose highest sealed epoch is sealed.
// The bounds of the new loss may have the epoch [UnknownEpoch].
func (l Loss) Add(loss Loss, sealed Epoch) Loss {
	// The node acknowledged nothing after the sealed epoch. That epoch therefore replaces an unknown
	// epoch in the lower bound, and limits the epoch of the upper bound.
	if loss.Known.Epoch == UnknownEpoch {
		loss.Known.Epoch = sealed
	}
	loss.Possible.Epoch = min(loss.Possible.Epoch, sealed)

	// The upper bound must not be below the lower bound.
	loss.Possible = loss.Possible.Max(loss.Known)
	return l.Merge(loss)
}

// FlushedEnd returns the end of the part of the log that is on stable storage.
// boundaries are the log's epoch boundaries in ascending order.
func FlushedEnd(flush Position, boundaries []EpochBoundary) LogEnd {
	for _, b := range slices.Backward(boundaries) {
		if b.Start < flush {
			return LogEnd{Epoch: b.Epoch, Position: flush}
		}
	}
	return LogEnd{Position: flush}
}
