package data

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/pkg/escape"
	"baton/node/pkg/sleep"
	"baton/tui/component"
)

// runHistory fetches the record of the node once, as soon as the node has a status. That status gives the offset of
// the node's clock. It repeats a failed request until ctx is done.
func (p *poller) runHistory(ctx context.Context) {
	s := p.source
	retry := s.cfg.Refresh
	for pause := publishGap; sleep.For(ctx, pause); {
		s.mu.Lock()
		node, clusterID := p.id, p.status.ClusterID
		responds := !p.seenAt.IsZero() && p.err == ""
		s.mu.Unlock()
		if !responds {
			pause = s.cfg.Refresh
			continue
		}
		callCtx, cancel := context.WithTimeout(ctx, ListTimeout)
		record, err := history.Fetch(callCtx, &p.client)
		cancel()
		switch {
		case errors.Is(err, adminapi.ErrUnsupported) || err == nil && record.Version != history.Version:
			s.addRecord(history.Record{Node: node, ClusterID: clusterID})
			return
		case err == nil && len(record.Samples) > 0:
			s.addRecord(record)
			return
		}
		retry = min(2*retry, ListTimeout)
		pause = retry
	}
}

// addRecord converts a record to the names and the clock of the console, and stores it instead of the node's previous one.
func (s *Source) addRecord(r history.Record) {
	for _, sample := range r.Samples {
		for i := range sample.Queues {
			sample.Queues[i].Name = escape.Name(sample.Queues[i].Name)
		}
	}
	r = Sanitized(r)
	r = r.Shifted(-s.outages.ClockOffset(r.Node))
	s.mu.Lock()
	others := slices.DeleteFunc(slices.Clone(s.mu.records), func(other *history.Record) bool { return other.Node == r.Node })
	if len(others) < pollersMax { // further nodes have joined since the console's start
		s.mu.records = append(others, &r)
	}
	s.mu.Unlock()
	sleep.Wake(s.wake)
}

func (s *Source) records() []*history.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.records
}

// pastBuilder builds [Snapshot.Past] and the joined problem log for consecutive snapshots. It repeats that work only
// after a change of the inputs.
type pastBuilder struct {
	records []*history.Record
	outages []history.Span
	own     *history.ProblemLog

	past   *history.Past
	joined *history.ProblemLog
}

// addTo sets the past and the problem log of s, given the console's own log and the records of the nodes.
func (b *pastBuilder) addTo(s *Snapshot, own *history.ProblemLog, records []*history.Record, clusterID string) {
	s.ProblemLog = own
	isForeign := func(r *history.Record) bool { return r.ClusterID != "" && r.ClusterID != clusterID }
	records = slices.DeleteFunc(slices.Clone(records), isForeign)
	if len(records) == 0 {
		return
	}
	var outages []history.Span
	for _, o := range s.outageSpans() {
		if o.From < own.Since.UnixMilli() {
			outages = append(outages, history.Span{From: o.From, To: min(o.To, own.Since.UnixMilli())})
		}
	}
	isSimilar := func(a, b history.Span) bool { // each heartbeat moves an ongoing outage a little
		return max(a.From-b.From, b.From-a.From, a.To-b.To, b.To-a.To) < history.SampleInterval.Milliseconds()
	}
	if !slices.Equal(records, b.records) || !slices.EqualFunc(outages, b.outages, isSimilar) {
		var values []history.Record
		for _, r := range records {
			values = append(values, *r)
		}
		*b = pastBuilder{records: records, outages: outages, past: history.Merge(values, outages, own.Since)}
	}
	if own != b.own {
		b.own = own
		b.joined = own.WithPast(b.past, s.outageSpans())
	}
	s.Past = b.past
	s.ProblemLog = b.joined
}

// outageSpans returns the times of s.Outages.
func (s *Snapshot) outageSpans() (spans []history.Span) {
	for _, o := range s.Outages {
		spans = append(spans, history.Span{From: o.Start.UnixMilli(), To: o.Start.Add(o.Elapsed(s.At)).UnixMilli()})
	}
	return spans
}

// HasPast reports whether the nodes have supplied samples of the time before the console's start.
func (s *Snapshot) HasPast() bool { return s.Past != nil && len(s.Past.Samples) > 0 }

// PastStart returns the time of the first sample of the past, which must exist.
func (s *Snapshot) PastStart() time.Time {
	return time.UnixMilli(s.Past.Samples[0].From).In(s.At.Location())
}

// WholeHistory returns the samples of the past, followed by the console's own. The result must not be extended.
func (s *Snapshot) WholeHistory() history.History {
	if !s.HasPast() || len(s.History) == 0 {
		return s.History
	}
	past := s.Past.Samples
	overlap := past.After(s.History[0].From - 1) // empty unless the console's clock was set back
	return slices.Concat(past[:len(past)-len(overlap)], s.History)
}

// EndedBeforeConsole reports whether only the nodes have observed an ended episode. The console cannot rewind to it.
func (s *Snapshot) EndedBeforeConsole(e *history.Episode) bool {
	const fetchTime = 2 * time.Second // an episode that is open in a record ends with the request for that record
	return s.Past != nil && e.Listed.Before(s.ProblemLog.Since) && e.End.Before(s.ProblemLog.Since.Add(fetchTime))
}

// NodesWithoutRecord returns the IDs of the nodes that have contributed nothing to the past, which must exist.
func (s *Snapshot) NodesWithoutRecord() (ids []string) {
	for i := range s.Nodes {
		if id := s.Nodes[i].ID; !slices.Contains(s.Past.Recorded, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// DescribeGap returns a sentence that says whose record of a gap in s.Past is missing.
func (s *Snapshot) DescribeGap(gap history.Gap) string {
	format := func(ms int64) string { return component.FormatTime(s.At, time.UnixMilli(ms)) }
	period := " from " + format(gap.From) + " to " + format(gap.To) + ": "
	switch {
	case gap.Leader == "":
		return "No record" + period + "the nodes that have answered did not run, or saved none."
	case slices.Contains(s.Past.Answered, gap.Leader):
		return "No record of problems" + period + gap.Leader + " led, and saved none."
	}
	return "No record of problems" + period + gap.Leader + " led, and has not answered."
}

// DescribeLongestGap describes the longest time for which the record of a leader is missing. It returns "" if there is none.
func (s *Snapshot) DescribeLongestGap() string {
	if s.Past == nil {
		return ""
	}
	gaps := slices.DeleteFunc(slices.Clone(s.Past.Gaps), func(g history.Gap) bool { return g.Leader == "" })
	if len(gaps) == 0 {
		return ""
	}
	return s.DescribeGap(slices.MaxFunc(gaps, func(a, b history.Gap) int { return cmp.Compare(a.To-a.From, b.To-b.From) }))
}
