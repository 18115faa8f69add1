// Package history holds the samples and the problems of a cluster over time. It uses no clock and does no I/O.
package history

import (
	"slices"
	"time"
)

// History holds what the console has observed since its start, oldest first. Snapshots share the backing
// array, so the samples must not be modified.
//
// A history has at most 1,024 samples. Those of the last 100 s span at most 250 ms each, and older samples
// are merged as needed.
type History []Sample

// Limits of a history.
const (
	QueuesMax     = 20  // queues in a sample
	nodesMax      = 128 // nodes in a sample
	SamplesMax    = 1024
	oldSamplesMax = 256     // samples that remain of the time before recentMS
	recentMS      = 100_000 // time that keeps the resolution sampleMS
	sampleMS      = 250
	latestTimeMS  = 1 << 43 // a time in the year 2248
)

// ClockStepMax is the longest step back of the clock after which a history or a recording waits for the clock to
// catch up. Time synchronization causes steps of a few seconds, for example in WSL.
const ClockStepMax = 15 * time.Second

// Append returns h with a further sample. Like the built-in append, it may write to the spare capacity of h.
//
// Append ignores a sample that is invalid or not newer than the last one. If the sample is older by more than
// [ClockStepMax], the result holds only that sample.
func (h History) Append(s Sample) History {
	validTimes := 0 <= s.From && s.From <= s.To && s.To <= latestTimeMS
	if !validTimes || len(s.Nodes) > nodesMax || len(s.Queues) > QueuesMax {
		return h
	}
	switch {
	case s.From < h.End()-ClockStepMax.Milliseconds():
		return History{s}
	case len(h) > 0 && s.From <= h.End():
		return h
	case len(h) >= SamplesMax:
		h = h.compacted()
	}
	return append(h, s)
}

// End returns the Unix time of the last observation in milliseconds, or 0 if there is none.
func (h History) End() int64 {
	if len(h) == 0 {
		return 0
	}
	return h[len(h)-1].To
}

// After returns the samples that end after a Unix time in milliseconds.
func (h History) After(ms int64) History {
	first := len(h)
	for first > 0 && h[first-1].To > ms {
		first--
	}
	return h[first:]
}

// Covers reports whether the console ran at the given time, and knew the state of at least one node.
func (h History) Covers(at time.Time) bool {
	ms := at.UnixMilli()
	for _, s := range slices.Backward(h) {
		if s.From > ms {
			continue
		}
		later := h.After(s.To)
		inGap := s.To < ms && len(later) > 0 && later[0].AfterGap
		isKnown := func(n NodeSample) bool { return n.Activity != Unobserved && n.Activity != Silent }
		return !inGap && slices.ContainsFunc(s.Nodes, isKnown)
	}
	return false
}

// compacted returns a copy of h that has one sample for each interval. The recent intervals are sampleMS long. The
// older ones are doubled until about oldSamplesMax remain. All intervals start at a multiple of their length.
func (h History) compacted() History {
	recentFrom := h.End() - recentMS
	oldMS := int64(sampleMS)
	for (recentFrom-h[0].From)/oldMS > oldSamplesMax {
		oldMS *= 2
	}
	out := append(make(History, 0, SamplesMax), h[0])
	for _, s := range h[1:] {
		interval := int64(sampleMS)
		if s.From < recentFrom {
			interval = oldMS
		}
		last := &out[len(out)-1]
		if last.From/interval == s.From/interval {
			*last = mergeSamples(*last, s)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// Columns divides the newest part of the history into count intervals of stepMS milliseconds, and returns one
// merged sample for each. Each interval starts at a multiple of stepMS, and the last one includes [History.End].
// An interval between two observations repeats the earlier one. An interval that was not observed has the zero
// Sample.
func (h History) Columns(count int, stepMS int64) []Sample {
	columns := make([]Sample, count)
	first := h.End()/stepMS - int64(count) + 1 // number of the first interval since the Unix epoch
	for i, s := range h {
		last := s.To / stepMS
		if i+1 < len(h) && !h[i+1].AfterGap {
			last = max(last, h[i+1].From/stepMS-1)
		}
		for interval := max(first, s.From/stepMS); interval <= last; interval++ {
			column := &columns[interval-first]
			if column.Observed() {
				*column = mergeSamples(*column, s)
			} else {
				*column = s
			}
		}
	}
	return columns
}
