package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/node/health"
	"baton/node/pkg/textfmt"
)

// Episode is one occurrence of a problem. Its times are on the observer's clock.
//
// Recordings and records store the field names as JSON keys.
type Episode struct {
	Kind     health.Kind
	Severity health.Severity // worst severity
	Label    string          // name of the affected object, for display
	Cause    string          // first cause of that severity, without a duration
	// LastCause is the cause just before End. It is empty if it equals Cause.
	LastCause string `json:",omitempty"`

	Start  time.Time // start according to the nodes, or else Listed
	Listed time.Time // time of the first snapshot that listed the problem
	End    time.Time `json:",omitzero"` // zero while the problem is listed
	// StartUnknown means that the problem may have begun before Start.
	StartUnknown bool `json:",omitempty"`
	// EndUnknown means that the problem may have continued after End, because its source of reports ended.
	EndUnknown bool `json:",omitempty"`

	id health.ProblemID // zero in a recording
}

// EndUnknownText explains [Episode.EndUnknown] to the user.
const EndUnknownText = "it may have continued, but no node reported it"

// Ended reports whether the problem is no longer listed.
func (e *Episode) Ended() bool { return !e.End.IsZero() }

// Same reports whether two logs hold the same episode.
func (e *Episode) Same(other *Episode) bool {
	return e.Kind == other.Kind && e.Label == other.Label && e.Listed.Equal(other.Listed)
}

// IsOf reports whether the episode has the kind and the label of a problem.
func (e *Episode) IsOf(p *health.Problem) bool {
	return e.Kind == p.Kind && e.Label == episodeText(p.DisplayLabel())
}

// DurationText returns the duration, such as "1m58s" or "at least 18s". An episode that has not ended counts up to now.
// The text has no fractions of a second, because the console polls for problems.
func (e *Episode) DurationText(now time.Time) string {
	duration := cmp.Or(e.End, now).Sub(e.Start)
	isLowerBound := e.StartUnknown || e.EndUnknown
	switch {
	case isLowerBound && duration < time.Second:
		return "an unknown time"
	case isLowerBound:
		return "at least " + textfmt.CoarseDuration(duration)
	case duration < time.Second:
		return "less than 1s"
	}
	return textfmt.CoarseDuration(duration)
}

// ProblemLog holds the problems that a console or a node has listed. It is immutable, and snapshots share a log that has
// not changed.
type ProblemLog struct {
	Since    time.Time // time of the console's first snapshot
	Episodes []Episode // in the order of their Listed times
	Dropped  int       `json:",omitempty"` // number of ended episodes that were removed to limit the size
}

const (
	episodesMax   = 500  // ended episodes are dropped beyond this number, oldest first
	causeBytesMax = 1000 // length at which a cause or a label is truncated
	// firstPollTime is the time after the console's start in which a problem without a known start may be older.
	firstPollTime = 5 * time.Second
	// observationGap is the shortest time without reports that separates two observations.
	observationGap = 10 * time.Second
)

// Observation holds the problems that an observer lists at one time.
type Observation struct {
	At       time.Time
	Problems []health.Problem
	Outages  []Span // oldest first; may be nil
	// Undetermined means that the observer knows too little to list the problems.
	Undetermined bool
	// WouldReport reports whether Problems would have a problem of the previous observation if it still existed.
	WouldReport func(*health.Problem) bool
}

// Next returns l, extended by the problems that have begun or ended between two observations. It returns l itself if
// there are none.
func (l *ProblemLog) Next(previous, s *Observation) *ProblemLog {
	unchanged := slices.EqualFunc(previous.Problems, s.Problems, func(a, b health.Problem) bool {
		return a.ID() == b.ID() && a.Severity == b.Severity
	})
	if unchanged {
		return l
	}

	log := *l
	log.Episodes = slices.Clone(log.Episodes)
	for i := range previous.Problems {
		if p := &previous.Problems[i]; !slices.ContainsFunc(s.Problems, p.Same) {
			log.endEpisode(p, previous, s)
		}
	}
	for i := range s.Problems {
		log.beginEpisode(&s.Problems[i], previous, s)
	}
	log.dropOldest(episodesMax)
	return &log
}

// lastEpisode returns the newest episode of a problem, or nil.
func (l *ProblemLog) lastEpisode(p *health.Problem) *Episode {
	id := p.ID()
	for i := range slices.Backward(l.Episodes) {
		if l.Episodes[i].id == id {
			return &l.Episodes[i]
		}
	}
	return nil
}

// endEpisode records that previous lists p, and that s does not.
func (l *ProblemLog) endEpisode(p *health.Problem, previous, s *Observation) {
	e := l.lastEpisode(p)
	if e == nil {
		return
	}
	e.End = s.At
	e.EndUnknown = !s.WouldReport(p) || s.followsGap(previous)
	if e.StartUnknown || e.EndUnknown { // the duration is a lower bound
		e.End = previous.At
	}
	if cause := episodeText(p.CauseWithoutDuration()); cause != e.Cause {
		e.LastCause = cause
	}
}

// beginEpisode records that s lists p. It continues an ended episode if the problem was only hidden.
func (l *ProblemLog) beginEpisode(p *health.Problem, previous, s *Observation) {
	next := Episode{
		Kind:         p.Kind,
		Severity:     p.Severity,
		Label:        episodeText(p.DisplayLabel()),
		Cause:        episodeText(p.CauseWithoutDuration()),
		Start:        p.Since,
		Listed:       s.At,
		StartUnknown: p.AtLeast,
		id:           p.ID(),
	}
	if p.Since.IsZero() {
		next.Start = s.At
		next.StartUnknown = s.At.Sub(l.Since) < firstPollTime || s.followsGap(previous) || previous.Undetermined
	}
	e := l.lastEpisode(p)
	if e == nil || e.Ended() && !e.continuedBy(next.Start, s.Outages, 0) {
		l.Episodes = append(l.Episodes, next)
		return
	}

	e.End = time.Time{}
	e.EndUnknown = false
	e.LastCause = ""
	e.escalate(&next)
}

// escalate takes the severity and the cause of a later episode of the same problem if that is more severe.
func (e *Episode) escalate(later *Episode) {
	if later.Severity == health.Critical && e.Severity != health.Critical {
		e.Severity = later.Severity
		e.Cause = later.Cause
	}
}

// continuedBy reports whether a problem with the given start continues an ended episode. Another problem can hide
// a problem for a time. A new leader dates each problem from its own promotion. The observer may have lost its
// record of the time unsaved before an outage.
func (e *Episode) continuedBy(start time.Time, outages []Span, unsaved time.Duration) bool {
	if !e.EndUnknown {
		return start.Before(e.End)
	}
	observable := e.End // time from which a node could report the problem again
	for _, o := range outages {
		end := time.UnixMilli(o.To)
		if time.UnixMilli(o.From).Sub(e.End) < observationGap+unsaved && end.After(observable) {
			observable = end
		}
	}
	return start.Sub(observable) < observationGap
}

// dropOldest removes the oldest ended episodes until at most limit remain.
func (l *ProblemLog) dropOldest(limit int) {
	excess := len(l.Episodes) - limit
	l.Episodes = slices.DeleteFunc(l.Episodes, func(e Episode) bool {
		drop := excess > 0 && e.Ended()
		if drop {
			excess--
			l.Dropped++
		}
		return drop
	})
}

// followsGap reports whether the observer did not run between two observations. It uses the wall clock, which also advances
// while the machine is suspended.
func (s *Observation) followsGap(previous *Observation) bool {
	return s.At.Round(0).Sub(previous.At) > observationGap
}

// episodeText limits the length of a label or a cause.
func episodeText(text string) string {
	if len(text) > causeBytesMax {
		return strings.ToValidUTF8(text[:causeBytesMax], "") + "…"
	}
	return text
}
