// Package history holds the samples and the problems of a cluster over time. A node builds its [Record]
// with a [Recorder]. A console takes its own samples, and gets the time before its start from [Merge].
//
// The package uses no clock, goroutine or file.
package history

import (
	"slices"
	"time"
)

// History holds what a console or a node has observed, oldest first. Snapshots share the backing
// array, so the samples must not be modified.
//
// A history has at most 1,024 samples. Those of the last 100 s span at most 250 ms each, and those of the last
// hour at most 16 s. Older samples are merged as needed.
type History []Sample

// Limits of a history.
const (
	QueuesMax      = 20  // queues in a sample
	nodesMax       = 128 // nodes in a sample
	SamplesMax     = 1024
	tierSamplesMax = 256     // samples that remain of the last hour, and of the time before it
	bordersMax     = 64      // gaps and changes of the leader across which samples are not merged
	recentMS       = 100_000 // time that keeps the resolution sampleMS
	sampleMS       = 250
	latestTimeMS   = 1 << 43 // a time in the year 2248
)

// ClockStepMax is the longest step back of the clock after which a history or a recording waits for the clock to
// catch up. Time synchronization causes steps of a few seconds, for example in WSL.
const ClockStepMax = 15 * time.Second

// Append returns h with a further sample. Like the built-in append, it may write to the spare capacity of h.
//
// Append ignores a sample that is invalid or not newer than the last one. If the sample is older by more than
// [ClockStepMax], it replaces the samples that lie in its future.
func (h History) Append(s Sample) History {
	validTimes := 0 <= s.From && s.From <= s.To && s.To <= latestTimeMS
	if !validTimes || len(s.Nodes) > nodesMax || len(s.Queues) > QueuesMax {
		return h
	}
	switch {
	case s.From < h.End()-ClockStepMax.Milliseconds():
		earlier := h[:len(h)-len(h.After(s.From-1))]
		s.AfterGap = s.AfterGap || len(earlier) > 0
		return append(slices.Clip(earlier), s)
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

// compacted returns a copy of h that has one sample for each interval. The recent intervals are sampleMS long. Those
// of the last hour and the older ones are each doubled until about tierSamplesMax remain. All intervals start at a
// multiple of their length. The newest gaps and changes of the leader also end an interval.
func (h History) compacted() History {
	recentFrom := h.End() - recentMS
	hourFrom := max(h[0].From, h.End()-time.Hour.Milliseconds())
	hourMS := intervalFor(recentFrom - hourFrom)
	oldMS := max(hourMS, intervalFor(hourFrom-h[0].From))
	isBorder := func(i int) bool { return h[i].AfterGap || h[i].Epoch != h[i-1].Epoch || h[i].Winner != h[i-1].Winner }
	bordersFrom := len(h) - 1 // the borders after this index remain
	for borders := 0; bordersFrom > 0 && borders < bordersMax; bordersFrom-- {
		if isBorder(bordersFrom) {
			borders++
		}
	}

	out := append(make(History, 0, SamplesMax), h[0])
	for i := 1; i < len(h); i++ {
		s := h[i]
		interval := int64(sampleMS)
		switch {
		case s.From < hourFrom:
			interval = oldMS
		case s.From < recentFrom:
			interval = hourMS
		}
		last := &out[len(out)-1]
		if last.From/interval == s.From/interval && (i <= bordersFrom || !isBorder(i)) {
			*last = mergeSamples(*last, s)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// intervalFor returns the interval that divides a time into at most tierSamplesMax parts. Both are in milliseconds.
func intervalFor(ms int64) int64 {
	interval := int64(sampleMS)
	for ms/interval > tierSamplesMax {
		interval *= 2
	}
	return interval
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
