package history

import (
	"context"
	"slices"
	"time"

	"baton/node/adminapi"
)

// Version is the version of the format of a [Record].
const Version = 1

// Retention is the time for which a node keeps its samples and its ended problems.
const Retention = 24 * time.Hour

// UnsavedMax is the longest time between two saves of a record. A crash can cost the record of that time.
const UnsavedMax = time.Minute

// Record is what one node has observed. Its times are on the node's clock. It is the content of the node's history
// file, and the response of GET /v1/history. Records share their lists, so the elements must not be modified.
type Record struct {
	Version   int       `json:"version"`
	Node      string    `json:"node"`
	ClusterID string    `json:"cluster_id"`
	Samples   History   `json:"samples"`
	Episodes  []Episode `json:"episodes"`
	Dropped   int       `json:"dropped,omitempty"` // number of ended episodes that were removed to limit the size
	Jumps     []Jump    `json:"jumps,omitempty"`   // oldest first
}

// Jump is a forward step of a node's clock. The node cannot tell whether the clock was set or its machine was suspended.
type Jump struct {
	To int64 `json:"to_ms"` // Unix time after the step, in milliseconds
	By int64 `json:"by_ms"`
}

// Fetch returns the record of a node. It has no samples until the node has read its file. A node that keeps no
// record causes [adminapi.ErrUnsupported].
func Fetch(ctx context.Context, node *adminapi.Client) (r Record, err error) {
	err = node.History(ctx, &r)
	return r, err
}

// Shifted returns a copy of r for a clock that is ahead by d.
func (r Record) Shifted(d time.Duration) Record {
	return r.shiftedBefore(latestTimeMS, d.Milliseconds())
}

// shiftedBefore returns a copy of r in which ms is added to each time that precedes limit. It omits invalid samples.
func (r Record) shiftedBefore(limit, ms int64) Record {
	shift := func(t int64) int64 {
		if t < limit {
			return t + ms
		}
		return t
	}
	samples := r.Samples
	r.Samples = nil
	for _, s := range samples {
		s.From, s.To = shift(s.From), shift(s.To)
		r.Samples = r.Samples.Append(s)
	}
	r.Jumps = slices.Clone(r.Jumps)
	for i := range r.Jumps {
		r.Jumps[i].To = shift(r.Jumps[i].To)
	}
	r.Episodes = slices.Clone(r.Episodes)
	for i := range r.Episodes {
		e := &r.Episodes[i]
		for _, t := range []*time.Time{&e.Start, &e.Listed, &e.End} {
			if !t.IsZero() && t.UnixMilli() < limit {
				*t = t.Add(time.Duration(ms) * time.Millisecond)
			}
		}
	}
	return r
}

// closed returns a copy of r in which the open episodes have an unknown end at the last sample.
func (r Record) closed() Record {
	r.Episodes = slices.Clone(r.Episodes)
	for i := range r.Episodes {
		if e := &r.Episodes[i]; !e.Ended() {
			e.End = time.UnixMilli(max(r.Samples.End(), e.Listed.UnixMilli()))
			e.EndUnknown = true
		}
	}
	return r
}
