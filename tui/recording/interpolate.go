package recording

import (
	"slices"
	"sort"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/data"
)

// Interpolate reconstructs the cluster state at a time between two snapshots. The later snapshot
// supplies the events, the failovers and the outages up to that time.
//
// A snapshot combines statuses that were polled at different times, and a failover is often shorter
// than the polling interval. During a failover, Interpolate therefore derives every role, link and
// quorum from the failover's timeline. Only measurements, such as CPU usage, come from the statuses.
func Interpolate(before, after *data.Snapshot, at time.Time) *data.Snapshot {
	s := *before
	s.At = at
	s.Nodes = slices.Clone(before.Nodes)
	s.Tree.Members = slices.Clone(before.Tree.Members)
	s.Processes = processesAt(before, after, at)
	s.Failovers = runsAt(after.Failovers, at)
	s.Outages = outagesAt(after, at)
	s.Events, s.EventsTotal = eventsUntil(after, at)
	s.Logs, s.LogsTotal = logsUntil(after, at)

	// An action since the earlier snapshot may have changed the links and the faults.
	isNewAction := func(e adminapi.Event) bool { return e.Kind == data.KindConsole && e.At.After(before.At) }
	if slices.ContainsFunc(s.Events, isNewAction) {
		s.Links = after.Links
		s.Faults = after.Faults
	}

	r := failoverAround(after, at)
	if r != nil {
		newTimeline(&s, after, *r).apply()
	} else {
		s.Derive()
	}
	return &s
}

// logsUntil returns the log lines of s up to the given time, and the total count at that time.
func logsUntil(s *data.Snapshot, at time.Time) (lines []data.LogLine, total uint64) {
	lineCount := len(s.Logs)
	for lineCount > 0 && s.Logs[lineCount-1].At.After(at) {
		lineCount--
	}
	laterLines := uint64(len(s.Logs) - lineCount)
	lines = slices.Clip(s.Logs[:lineCount])
	total = s.LogsTotal - min(s.LogsTotal, laterLines)
	return lines, total
}

// eventsUntil returns the events of s up to the given time plus clockSlack, and the total count at that time.
func eventsUntil(s *data.Snapshot, at time.Time) (events []adminapi.Event, total uint64) {
	cutoff := at.Add(clockSlack)
	eventCount := sort.Search(len(s.Events), func(i int) bool { return s.Events[i].At.After(cutoff) })
	laterEvents := uint64(len(s.Events) - eventCount)
	events = slices.Clip(s.Events[:eventCount])
	total = s.EventsTotal - min(s.EventsTotal, laterEvents)
	return events, total
}

// ReplayMargin is the time before and after a failover that belongs to its replay.
const ReplayMargin = 2 * time.Second

// InReplayWindow reports whether a time falls within the replay of a failover.
// The window extends ReplayMargin before the fault and after the end. It has no end until a new leader is
// promoted.
func InReplayWindow(r *failover.Run, at time.Time) bool {
	start := r.Fault.Add(-ReplayMargin)
	if !at.After(start) {
		return false
	}
	end := r.Promoted
	if r.Done() {
		end = r.FirstReceipt
	}
	return end.IsZero() || at.Before(end.Add(ReplayMargin))
}

// failoverAround returns the failover whose replay includes the given time, or nil. It prefers the
// newest failover that has begun.
func failoverAround(s *data.Snapshot, at time.Time) *failover.Run {
	var found *failover.Run
	for i := range s.Failovers {
		r := &s.Failovers[i]
		replayable := r.Served() || r == s.ActiveFailover()
		if !replayable || !InReplayWindow(r, at) {
			continue
		}
		begun := !r.Fault.After(at)
		if found == nil || begun {
			found = r
		}
	}
	return found
}

// processesAt returns the processes at a time between two snapshots. A process whose state changed after
// that time keeps its earlier state.
func processesAt(before, after *data.Snapshot, at time.Time) []data.Process {
	out := slices.Clone(after.Processes)
	for i, p := range out {
		if earlier := before.ProcessByName(p.Name); earlier != nil && p.Since.After(at) {
			out[i] = *earlier
		}
	}
	return out
}

// clockSlack is the tolerance for comparing parsed timestamps with local clock readings.
const clockSlack = 100 * time.Microsecond

// runsAt returns the failovers as they were at the given time, without later phases.
func runsAt(runs []failover.Run, at time.Time) []failover.Run {
	n := len(runs)
	for n > 0 && runs[n-1].Fault.After(at) {
		n--
	}
	if n == 0 {
		return nil
	}
	out := slices.Clone(runs[:n])
	out[n-1] = runAt(out[n-1], at)
	return out
}

// runAt returns a failover without the phases that end after the given time. Different nodes report
// the phases, so their times can be out of order. A phase then ends together with the next one.
func runAt(r failover.Run, at time.Time) failover.Run {
	var nextPhaseEnd time.Time // zero if no later phase has ended
	lastToFirst := []*time.Time{&r.FirstReceipt, &r.Promoted, &r.Elected, &r.Sealed, &r.Detected}
	for _, phaseEnd := range lastToFirst {
		endsLater := at.Before(r.Fault) || phaseEnd.After(at.Add(clockSlack))
		if endsLater {
			*phaseEnd = nextPhaseEnd
		}
		if !phaseEnd.IsZero() {
			nextPhaseEnd = *phaseEnd
		}
	}
	if r.Elected.IsZero() && !r.Served() {
		r.LeaderAfter = ""
	}
	return r
}

// outagesAt returns the outages of s as they were at the given time. An outage that ends later is ongoing.
// An outage with an election ends together with the promotion.
func outagesAt(s *data.Snapshot, at time.Time) []failover.Outage {
	cutoff := at.Add(clockSlack)
	for i, o := range slices.Backward(s.Outages) {
		e := o.FindElection(s.Failovers)
		if e != nil {
			o.Start = e.Start().In(o.Start.Location())
		}
		if o.Start.After(cutoff) {
			continue
		}
		if o.End().After(cutoff) {
			o.Ongoing = true
			o.Duration = 0
			o.LeaderAfter = ""
			o.Epoch = 0
		}
		return append(s.Outages[:i:i], o)
	}
	return nil
}
