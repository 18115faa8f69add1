package history

import (
	"cmp"
	"slices"
	"time"
)

// Span is a time between two Unix times in milliseconds. It includes From, but not To.
type Span struct{ From, To int64 }

// Past is the time before a console's start, as the nodes have recorded it. It is immutable, and its times are on the
// console's clock. Recordings store it as JSON.
type Past struct {
	Samples  History
	Answered []string // the nodes that have answered, sorted
	Recorded []string // those of them that have a record of this time
	Gaps     []Gap    // oldest first

	episodes []recordedEpisode
	dropped  int
}

// Gap is a time for which the problems are unknown, because the record of the leader is missing.
type Gap struct {
	Span
	Leader string `json:",omitempty"` // empty if no node has a record of that time
}

const (
	gapsMax = 100
	// minGap is the length below which a gap is not listed. The nodes notice an election at different times.
	minGap = 15 * time.Second
)

// recordedEpisode is an episode with the node that has recorded it.
type recordedEpisode struct {
	Episode
	node string
}

// witness is a node with its sample of one time.
type witness struct {
	node string
	*Sample
}

// Merge returns the past before a time, from the records of one cluster's nodes. All times must be on one clock. The
// outages are the times without service; a single record cannot show them, because its node may have been isolated.
//
// Each time is described by the leader of the newest epoch, or else by one of its followers. The other records add
// only the lanes of their own nodes, so a sample has at most one serving leader.
func Merge(records []Record, outages []Span, until time.Time) *Past {
	records = slices.SortedFunc(slices.Values(records), func(a, b Record) int { return cmp.Compare(a.Node, b.Node) })
	m := merger{outages: outages, superseded: map[string][]Span{}}
	removeJumps(records)
	for i := range records {
		records[i] = records[i].closed()
		m.past.Answered = append(m.past.Answered, records[i].Node)
		if samples := records[i].Samples; len(samples) > 0 && samples[0].From < until.UnixMilli() {
			m.past.Recorded = append(m.past.Recorded, records[i].Node)
		}
		m.past.dropped += records[i].Dropped
	}
	whole := Span{until.Add(-Retention).UnixMilli(), until.UnixMilli()}
	bounds := boundsOf(records, whole)
	for i := 1; i < len(bounds); i++ {
		m.add(Span{bounds[i-1], bounds[i]}, witnessesAt(records, bounds[i-1]))
	}
	m.flush()

	isShort := func(g Gap) bool { return g.To-g.From < minGap.Milliseconds() }
	gaps := slices.DeleteFunc(m.past.Gaps, isShort)
	m.past.Gaps = gaps[max(0, len(gaps)-gapsMax):]
	for _, r := range records {
		m.addEpisodes(r, whole)
	}
	return new(m.past)
}

// removeJumps closes each jump in the records if another node saw its node work at the end of that jump. The machine
// was then not suspended, so the earlier times are from a clock that has since been set. The newest jump comes
// first, because the times after it are correct in all records.
func removeJumps(records []Record) {
	lastJump := func(r *Record) Jump { return r.Jumps[len(r.Jumps)-1] }
	for range jumpsMax * len(records) {
		var r *Record
		for i := range records {
			if len(records[i].Jumps) > 0 && (r == nil || lastJump(&records[i]).To > lastJump(r).To) {
				r = &records[i]
			}
		}
		if r == nil {
			return
		}
		jump := lastJump(r)
		r.Jumps = r.Jumps[:len(r.Jumps)-1]
		sawItWork := func(w witness) bool {
			activity := w.Node(r.Node).Activity
			return w.node != r.Node && activity != Unobserved && activity < Silent
		}
		if slices.ContainsFunc(witnessesAt(records, jump.To-SampleInterval.Milliseconds()), sawItWork) {
			*r = r.shiftedBefore(jump.To-jump.By/2, jump.By)
		}
	}
}

// validUntil returns the time at which sample i stops describing the cluster. That is the start of the next sample,
// or the time at which a further one was due.
func (h History) validUntil(i int) int64 {
	if i+1 == len(h) {
		return h[i].To + 2*SampleInterval.Milliseconds()
	}
	if h[i+1].AfterGap {
		return min(h[i+1].From, h[i].To+SampleInterval.Milliseconds())
	}
	return h[i+1].From
}

// boundsOf returns the sorted times within a span at which the sample of any node changes, and the end of the span.
func boundsOf(records []Record, whole Span) []int64 {
	bounds := []int64{whole.To}
	for _, r := range records {
		for i, s := range r.Samples {
			for _, t := range []int64{s.From, r.Samples.validUntil(i)} {
				bounds = append(bounds, min(max(t, whole.From), whole.To))
			}
		}
	}
	slices.Sort(bounds)
	return slices.Compact(bounds)
}

// witnessesAt returns the nodes that have a sample of a time.
func witnessesAt(records []Record, ms int64) (list []witness) {
	for _, r := range records {
		i, found := slices.BinarySearchFunc(r.Samples, ms, func(s Sample, ms int64) int { return cmp.Compare(s.From, ms) })
		if !found {
			i--
		}
		if i >= 0 && ms < r.Samples.validUntil(i) {
			list = append(list, witness{r.Node, &r.Samples[i]})
		}
	}
	return list
}

// merger builds a Past from consecutive spans.
type merger struct {
	past    Past
	outages []Span
	epoch   uint64 // newest epoch that has had a leader so far
	// superseded holds the times at which each node led an outdated epoch.
	superseded map[string][]Span

	pending Sample  // newest sample, which the next span may extend
	source  *Sample // the node's sample on which pending is based; nil after a time without a record
}

// rank orders the witnesses of one time. Only those above 0 know the cluster.
func (m *merger) rank(w witness) int {
	switch {
	case w.Winner == "" || w.Epoch < m.epoch:
		return 0
	case w.Winner == w.node:
		return 3
	case w.SendsMS > 0:
		return 2
	}
	return 1
}

// add appends a span in which each witness has one sample.
func (m *merger) add(span Span, witnesses []witness) {
	if len(witnesses) == 0 {
		m.flush()
		m.addGap(span, "")
		return
	}
	for _, w := range witnesses {
		if w.Winner != "" {
			m.epoch = max(m.epoch, w.Epoch)
		}
	}
	best := slices.MaxFunc(witnesses, func(a, b witness) int { return cmp.Compare(m.rank(a), m.rank(b)) })
	s := Sample{Epoch: m.epoch, ZooKeeper: best.ZooKeeper}
	if m.rank(best) > 0 {
		s = *best.Sample
		s.Nodes = slices.Clone(s.Nodes)
	}
	s.From, s.To = span.From, span.To-1
	s.AfterGap = m.source == nil
	s.Outage = slices.ContainsFunc(m.outages, func(o Span) bool { return o.From < span.To && span.From < o.To })
	for _, w := range witnesses {
		s.ZooKeeper = min(s.ZooKeeper, w.ZooKeeper) // one session shows that ZooKeeper was up
		own := w.Node(w.node)
		if w.Winner == w.node && w.node != s.Winner {
			own.Activity = max(own.Activity, Replaced)
			m.superseded[w.node] = append(m.superseded[w.node], span)
		}
		s.fillLane(own)
	}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Activity == Serving && n.ID != s.Winner {
			n.Activity = Replaced
		}
	}
	if s.Winner != "" && s.Winner != best.node {
		m.addGap(span, s.Winner)
	}

	if m.source == best.Sample && m.pending.Winner == s.Winner {
		s.Sends, s.SendsMS = 0, 0 // pending has them
		m.pending = mergeSamples(m.pending, s)
		return
	}
	if m.source != nil { // end with the last observation, so that the state does not reach into a later column
		m.pending.To = max(m.pending.From, min(m.pending.To, m.source.To))
	}
	m.flush()
	m.pending = s
	m.source = best.Sample
}

// fillLane adds a node's own view of itself, unless s already shows what the node did.
func (s *Sample) fillLane(own NodeSample) {
	i := slices.IndexFunc(s.Nodes, func(n NodeSample) bool { return n.ID == own.ID })
	switch {
	case own.Activity == Unobserved:
	case i < 0:
		s.Nodes = append(s.Nodes, own)
	case s.Nodes[i].Activity >= Silent && own.Activity != Following: // a follower notices a broken link later than its leader
		own.Behind = s.Nodes[i].Behind
		s.Nodes[i] = own
	}
}

// flush appends the pending sample.
func (m *merger) flush() {
	if m.source != nil {
		m.past.Samples = m.past.Samples.Append(m.pending)
	}
	m.source = nil
}

// addGap appends a gap, or extends the previous one.
func (m *merger) addGap(span Span, leader string) {
	if n := len(m.past.Gaps); n > 0 && m.past.Gaps[n-1].To == span.From && m.past.Gaps[n-1].Leader == leader {
		m.past.Gaps[n-1].To = span.To
		return
	}
	m.past.Gaps = append(m.past.Gaps, Gap{span, leader})
}

// addEpisodes adds the episodes of a record that overlap a span. It omits what a stale leader has reported about others.
func (m *merger) addEpisodes(r Record, whole Span) {
	for _, e := range r.Episodes {
		listed := e.Listed.UnixMilli()
		stale := m.superseded[r.Node]
		i := slices.IndexFunc(stale, func(s Span) bool { return listed < s.To && s.From < e.End.UnixMilli() })
		if i >= 0 && e.Label != r.Node {
			if stale[i].From <= listed {
				continue
			}
			e.End = time.UnixMilli(stale[i].From)
			e.EndUnknown = true
			e.LastCause = ""
		}
		if e.Start.UnixMilli() < whole.To && e.End.UnixMilli() >= whole.From {
			m.past.episodes = append(m.past.episodes, recordedEpisode{e, r.Node})
		}
	}
}

// WithPast returns a log that also has the episodes of p. It joins the episodes that different nodes, processes and
// the console have seen of one problem. The outages must be sorted. The result is only for display; l remains the
// log to extend.
func (l *ProblemLog) WithPast(p *Past, outages []Span) *ProblemLog {
	all := slices.Clone(p.episodes)
	for _, e := range l.Episodes {
		all = append(all, recordedEpisode{Episode: e})
	}
	slices.SortStableFunc(all, func(a, b recordedEpisode) int { return a.Listed.Compare(b.Listed) })

	log := &ProblemLog{Since: l.Since, Dropped: l.Dropped + p.dropped}
	var observers []string // last observer of each episode in log; empty for the console
	type subject struct{ kind, label string }
	newest := map[subject]int{}
	for _, e := range all {
		key := subject{string(e.Kind), e.Label}
		i, exists := newest[key]
		if exists && log.Episodes[i].includes(&e.Episode, observers[i] == e.node, outages) {
			log.Episodes[i].absorb(&e.Episode)
			observers[i] = e.node
			continue
		}
		newest[key] = len(log.Episodes)
		log.Episodes = append(log.Episodes, e.Episode)
		observers = append(observers, e.node)
	}
	log.dropOldest(episodesMax)
	return log
}

// includes reports whether an episode that was listed later is the same occurrence of a problem as e.
func (e *Episode) includes(later *Episode, sameObserver bool, outages []Span) bool {
	listedTogether := !e.Ended() || later.Listed.Before(e.End)
	if listedTogether {
		return !sameObserver // one observer can list several problems with one kind and label
	}
	return e.continuedBy(later.Start, outages, UnsavedMax)
}

// absorb extends e by an episode that was listed later.
func (e *Episode) absorb(later *Episode) {
	if later.Start.Before(e.Start) {
		e.Start = later.Start
		e.StartUnknown = later.StartUnknown
	}
	e.escalate(later)
	if e.Ended() && (!later.Ended() || later.End.After(e.End)) {
		e.End = later.End
		e.EndUnknown = later.EndUnknown
		e.LastCause = cmp.Or(later.LastCause, later.Cause)
	}
	if !e.Ended() || e.LastCause == e.Cause {
		e.LastCause = ""
	}
}
