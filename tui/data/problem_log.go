package data

import (
	"slices"

	"baton/node/adminapi/history"
	"baton/node/health"
)

// EndedProblems returns the episodes that have ended, the most recently ended first.
func (s *Snapshot) EndedProblems() (ended []*history.Episode) {
	if s.ProblemLog == nil {
		return nil
	}
	for i := range slices.Backward(s.ProblemLog.Episodes) {
		if e := &s.ProblemLog.Episodes[i]; e.Ended() {
			ended = append(ended, e)
		}
	}
	slices.SortStableFunc(ended, func(a, b *history.Episode) int { return b.End.Compare(a.End) })
	return ended
}

// HasEndedProblems reports whether [Snapshot.EndedProblems] returns any episode.
func (s *Snapshot) HasEndedProblems() bool {
	return s.ProblemLog != nil && slices.ContainsFunc(s.ProblemLog.Episodes, func(e history.Episode) bool { return e.Ended() })
}

// LogProblems sets s.ProblemLog to the log of the previous snapshot, extended by the problems that have begun or
// ended since. The snapshot s must be derived, and not yet published. previous is nil for the first snapshot.
func (s *Snapshot) LogProblems(previous *Snapshot) {
	var log *history.ProblemLog
	if previous != nil {
		log = previous.ProblemLog
	}
	s.ProblemLog = s.extendLog(log, previous)
}

// extendLog returns the console's own log for s, given that for the previous snapshot. The log is nil at first.
func (s *Snapshot) extendLog(log *history.ProblemLog, previous *Snapshot) *history.ProblemLog {
	if log == nil {
		log = &history.ProblemLog{Since: s.At}
		previous = &Snapshot{At: s.At}
	}
	before := history.Observation{At: previous.At, Problems: previous.Problems, Undetermined: previous.Health == HealthUndetermined}
	return log.Next(&before, &history.Observation{
		At:          s.At,
		Problems:    s.Problems,
		Outages:     s.outageSpans(),
		WouldReport: func(p *health.Problem) bool { return s.wouldReport(p, previous) },
	})
}

// wouldReport reports whether s would list a problem of the previous snapshot if that problem still existed. A new
// leader, for example, needs time to find a stalled consumer again.
func (s *Snapshot) wouldReport(p *health.Problem, previous *Snapshot) bool {
	switch {
	case s.Health == HealthUndetermined:
		return false
	case p.Kind.ConcernsWorkload():
		leader := s.LeaderNode()
		return leader != nil && leader.isResponding() && s.Condition.Serves() && s.Epoch == previous.Epoch
	case p.Object == health.OnNode:
		n := s.NodeByID(p.Name)
		return n == nil || n.isResponding()
	}
	return true
}
