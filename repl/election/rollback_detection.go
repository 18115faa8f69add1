package election

import (
	"fmt"
	"maps"

	"baton/store/record"
)

// Flushed is a log end that a disk has reported as durable.
type Flushed struct {
	Incarnation string
	End         record.LogEnd
}

// Progress holds the newest known flushed position of each node, by node ID. It is stored
// outside the disks that it describes, so that it can reveal a disk rollback.
type Progress map[string]Flushed

// Merge returns a map with the newer entry for each node. It does not modify its inputs.
func (p Progress) Merge(other Progress) Progress {
	merged := Progress{}
	maps.Copy(merged, p)
	for node, flushed := range other {
		if merged[node].End.Before(flushed.End) {
			merged[node] = flushed
		}
	}
	return merged
}

// baseline records which epoch was sealed when the log last changed. Rollback detection uses this
// epoch, because a later seal cannot explain a shorter log.
type baseline struct {
	set    bool
	end    record.LogEnd
	sealed record.Epoch
}

// update records the log end and the sealed epoch on the first call, and whenever the log end has
// changed.
func (b *baseline) update(s Self, sealed record.Epoch) {
	if !b.set || b.end != s.logEnd() {
		*b = baseline{set: true, end: s.logEnd(), sealed: sealed}
	}
}

// rollbackEvidence describes the evidence that the node's data directory was replaced by an older
// copy, or returns "". sealed is the node's highest sealed epoch, and baselineEpoch is the epoch that
// was sealed when the log last changed.
//
// The sealed epoch never decreases. A log may shrink only after a later seal, a storage fault
// recorded in Self.Loss, or a forced recovery. A forced recovery invalidates the evidence of
// earlier epochs.
func rollbackEvidence(v View, s Self, sealed, baselineEpoch record.Epoch) string {
	c := v.Cluster
	flushed := v.Progress[s.Node]
	applies := flushed.Incarnation == s.Incarnation && flushed.End.Epoch >= c.Forced.Epoch
	mayHaveShrunk := baselineEpoch > flushed.End.Epoch
	formerEnd := s.logEnd().Max(s.Loss.Possible)
	if applies && !mayHaveShrunk && formerEnd.Before(flushed.End) {
		return fmt.Sprintf("%s had flushed its log up to %v, but the log now ends at %v", s.Node, flushed.End, s.logEnd())
	}

	// Find the highest epoch that this disk has sealed according to ZooKeeper. A leader has sealed its epoch.
	knownSealed := sealed
	if c.Leader == s.Node && s.isVoter(c) {
		knownSealed = max(knownSealed, c.Epoch)
	}
	for _, m := range v.Members {
		if s.owns(m) {
			knownSealed = max(knownSealed, m.Sealed)
		}
	}
	if knownSealed > sealed {
		return fmt.Sprintf("%s had sealed epoch %d, but its data directory is at epoch %d", s.Node, knownSealed, sealed)
	}
	return ""
}
