package adminapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/pkg/textfmt"
)

// ForcedRecovery is the record of a past forced recovery. If the node that performed the recovery has left no
// record, only Epoch, End and Lost are set.
type ForcedRecovery struct {
	Epoch  uint64    `json:"epoch"`            // first epoch after the recovery
	At     time.Time `json:"at,omitzero"`      // on the clock of the node that performed the recovery
	Source string    `json:"source,omitempty"` // ID of the node from whose log the cluster continued
	End    LogEnd    `json:"end"`              // end of that log
	Lost   []string  `json:"lost,omitempty"`   // sorted IDs of the removed nodes
	Loss   LossKind  `json:"loss,omitempty"`
	// LossSince is the time of the last committed record in the source's log. No message that was confirmed
	// earlier is lost. It is zero if the log does not show that time.
	LossSince time.Time `json:"loss_since,omitzero"`
}

// MergeRecoveries returns the union of two lists, oldest first. It modifies neither. Of two records of one recovery, it
// keeps the one that has a time.
func MergeRecoveries(a, b []ForcedRecovery) []ForcedRecovery {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(x, y ForcedRecovery) int { return cmp.Or(cmp.Compare(x.Epoch, y.Epoch), y.At.Compare(x.At)) })
	return slices.CompactFunc(all, func(x, y ForcedRecovery) bool { return x.Epoch == y.Epoch })
}

// LossKind says whether a forced recovery discards records.
type LossKind string

// Values of ForcedRecovery.Loss.
const (
	LossNone     LossKind = "none"     // the source was the current leader
	LossPossible LossKind = "possible" // no newer record is known, but an unavailable disk can have some
	LossKnown    LossKind = "known"    // another log had newer records
)

// Discards reports whether the recovery discards records of a log that has the given end, in an earlier epoch than r.Epoch.
// The log of a leader grows beyond r.End, and has the records of its followers.
func (r ForcedRecovery) Discards(end LogEnd) bool { return r.Loss != LossNone && r.End.before(end) }

// LossSpan returns the time in which lost messages were confirmed, in the format of [FormatSpan]. The span ends with
// the recovery, although removed nodes can confirm further messages. It returns "" if the start is unknown.
func (r ForcedRecovery) LossSpan() string { return FormatSpan(r.LossSince, r.At) }

// String names the recovery and states what it may have lost, as a phrase.
func (r ForcedRecovery) String() string {
	text := "forced recovery"
	if r.Source != "" {
		text += " from the log of " + r.Source
	}
	if len(r.Lost) > 0 {
		text += ", without " + strings.Join(r.Lost, ", ")
	}
	risk := "the newest confirmed messages may be lost"
	if span := r.LossSpan(); span != "" {
		risk = "messages confirmed " + span + " may be lost"
	}
	if len(r.Lost) > 0 {
		risk += ", as are any that the removed nodes confirmed later"
	}
	switch r.Loss {
	case LossNone:
		return text + ": no confirmed message was lost"
	case LossPossible:
		return text + ": no loss was known then, but " + risk
	case LossKnown:
		return text + ": it discarded newer records, so " + risk
	}
	return text + ": " + risk
}

// FormatSpan formats a span of time, as in "between 2026-05-14 12:41:07 and 12:45:00 UTC (3m53s)". It widens the span
// to whole seconds. It returns "" if from is zero or after to.
func FormatSpan(from, to time.Time) string {
	if from.IsZero() || from.After(to) {
		return ""
	}
	from = from.UTC().Truncate(time.Second)
	to = to.UTC().Truncate(time.Second).Add(time.Second)
	layout := time.DateTime
	if from.Format(time.DateOnly) == to.Format(time.DateOnly) {
		layout = time.TimeOnly
	}
	return fmt.Sprintf("between %s and %s UTC (%s)", from.Format(time.DateTime), to.Format(layout), textfmt.CoarseDuration(to.Sub(from)))
}

// DiscardedRecords describes the records of a quarantined log that a forced recovery has discarded.
type DiscardedRecords struct {
	// Messages counts the stored messages, once for each queue. It includes those that consumers have acknowledged.
	Messages uint64 `json:"messages"`
	// AtLeast is true if the log has deleted some of the records. Compaction may have kept their messages.
	AtLeast bool `json:"at_least,omitempty"`
	// First and Last are the times at which the first and the last of the messages were stored.
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`
}

// SecondCluster describes nodes that serve clients although a forced recovery has removed them.
type SecondCluster struct {
	Since time.Time `json:"since"` // when the reporting node first saw them serve, on its clock
	Nodes []Peer    `json:"nodes"` // sorted by ID
	// Leader is the ID of their leader. It is empty if only followers respond.
	Leader string `json:"leader,omitempty"`
}
