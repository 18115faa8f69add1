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

// Progress holds the newest known Flushed of each node id. It is kept outside
// the disks that it describes, as evidence against a rollback.
type Progress map[string]Flushed

// Merge returns the newer entry of p and o for each node. It changes neither.
func (p Progress) Merge(o Progress) Progress {
	merged := Progress{}
	maps.Copy(merged, p)
	for node, f := range o {
		if merged[node].End.Before(f.End) {
			merged[node] = f
		}
	}
	return merged
}

// baseline is the node's seal at the time when its log last changed. Later seals
// cannot explain a missing tail, so evidence that arrives after them still counts.
type baseline struct {
	set    bool
	end    record.LogEnd
	sealed record.Epoch
}

func (b *baseline) update(s Self, sealed record.Epoch) {
	if !b.set || b.end != s.logEnd() {
		*b = baseline{true, s.logEnd(), sealed}
	}
}

// rollbackEvidence returns why the node's data directory must be an older copy
// of itself, or "" if the view has no such evidence. sealed is its durable seal,
// and base the seal of its baseline.
//
// A seal never decreases. A log becomes shorter only after its node has sealed a
// later epoch, by a storage fault, which Self.Loss accounts for, or by a forced
// recovery, which invalidates the evidence of earlier epochs.
func rollbackEvidence(v View, s Self, sealed, base record.Epoch) string {
	if f := v.Progress[s.Node]; f.Incarnation == s.Incarnation && f.End.Epoch >= v.Cluster.Forced.Epoch {
		if base <= f.End.Epoch && s.logEnd().Max(s.Loss.Possible).Before(f.End) {
			return fmt.Sprintf("%s had flushed %v, but its log ends at %v", s.Node, f.End, s.logEnd())
		}
	}
	seen := sealed
	if c := v.Cluster; c.Leader == s.Node && s.isVoter(c) {
		seen = max(seen, c.Epoch)
	}
	for _, m := range v.Members {
		if m.Node == s.Node && m.Incarnation == s.Incarnation {
			seen = max(seen, m.Sealed)
		}
	}
	if seen > sealed {
		return fmt.Sprintf("%s had sealed epoch %d, but its data directory is at epoch %d", s.Node, seen, sealed)
	}
	return ""
}
