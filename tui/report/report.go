// Package report builds a [runreport.Report] from the console's data, and explains each failover.
//
// A report depends only on snapshots and events, so a live cluster and its recording give the same
// report.
package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"baton/demo/runreport"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/health"
	"baton/node/pkg/textfmt"
	"baton/tui/data"
)

// New builds a report from the start time, the events and the last snapshot of a run. It omits false alarms.
// If the snapshot has a past, the report begins with it.
// While the load generator runs, a failover without a confirmed send after 10 seconds counts as a problem.
func New(s *data.Snapshot, events []adminapi.Event, from time.Time) runreport.Report {
	r := runreport.Report{
		Cluster:   s.Cluster,
		From:      from,
		To:        s.At,
		Health:    strings.ToLower(s.Health.Label()),
		Lessons:   lessonsOf(s.Lesson),
		Scores:    scoresOf(s.Lesson),
		Failovers: []runreport.Failover{},
		CatchUps:  catchUps(events, from),
		Compared:  Compare(s),
		Outages:   runreport.NewOutages(s.Outages, s.At),
		Actions:   actionsOf(s, events),
		Nodes:     nodesOf(s),
	}
	if s.HasPast() {
		r.From = s.PastStart()
	}
	r.OpenProblems = health.Total(s.Problems)
	r.Timeline = timelineOf(&r, s)
	if s.Ledger.OK {
		addMessages(&r, s)
	}
	last := s.LastOutage()
	if last != nil && last.Ongoing {
		r.Problems = append(r.Problems, "the report ends during an outage")
	}

	loadRunning := s.Ledger.OK && s.Ledger.Sent > 0
	for _, run := range s.Failovers {
		if run.FalseAlarm() {
			continue
		}
		e := run.FindElection(s.Outages)
		if e != nil {
			r.Failovers = append(r.Failovers, NewFailover(*e, events))
		}
		const maxWait = 10 * time.Second
		overdue := !run.Done() && s.At.Sub(run.Fault) > maxWait
		if loadRunning && overdue {
			r.Problems = append(r.Problems, fmt.Sprintf("no send was confirmed after a failover (%s)", run.Cause))
		}
	}
	return r
}

// addMessages adds the load generator's counters to a report. Lost and duplicate messages are problems.
func addMessages(r *runreport.Report, s *data.Snapshot) {
	l := s.Ledger
	r.Messages = &runreport.Messages{
		Since:       countedSince(s),
		Sent:        l.Sent,
		Confirmed:   l.Confirmed,
		Received:    l.Received,
		Lost:        l.Lost,
		LossUnknown: l.LossUnknown,
		Removed:     l.Removed,
		Duplicates:  l.Duplicates,
		OutOfOrder:  l.OutOfOrder,
		InDoubt:     l.InDoubt,
		Resent:      l.Resent,
	}
	if l.Lost > 0 {
		text := english.Plural(int(l.Lost), "confirmed message was lost", "confirmed messages were lost")
		r.Problems = append(r.Problems, text)
	}
	if l.Duplicates > 0 {
		text := english.Plural(int(l.Duplicates), "message was delivered twice", "messages were delivered twice")
		r.Problems = append(r.Problems, text)
	}
}

// countedSince says when the counters of the load generator began.
func countedSince(s *data.Snapshot) string {
	switch {
	case s.OfLessonCluster():
		return "the start of the last lesson, which has its own cluster"
	case s.Ledger.Restarted:
		return "the start of the last lesson on this cluster"
	}
	return runreport.SinceDemoStart
}

// actionsOf returns the user's actions among the events, after those of s that are older. The result is never nil.
func actionsOf(s *data.Snapshot, events []adminapi.Event) []runreport.Action {
	older := slices.DeleteFunc(slices.Clone(s.Actions), func(e adminapi.Event) bool {
		return len(events) > 0 && !e.At.Before(events[0].At)
	})
	actions := []runreport.Action{}
	for _, e := range slices.Concat(older, events) {
		if data.IsAction(e) {
			actions = append(actions, runreport.Action{
				At:      e.At,
				Text:    data.ShortText(e),
				Command: e.Fields[data.FieldCommand],
				Plan:    e.Fields[data.FieldPlan],
			})
		}
	}
	return actions
}

// nodesOf returns the final state of each node. The result is never nil.
func nodesOf(s *data.Snapshot) []runreport.Node {
	nodes := []runreport.Node{}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		state := n.State.Label()
		if d := n.Detail(); d != "" {
			state += ", " + d
		}
		nodes = append(nodes, runreport.Node{
			ID:            n.ID,
			State:         strings.ToLower(state),
			Epoch:         n.Status.Epoch,
			Append:        n.Log.End,
			Commit:        n.Log.Commit,
			ChainPosition: n.Status.Chain.Position,
			ChainHash:     n.Status.Chain.Hash,
		})
	}
	return nodes
}

// Compare returns statistics for each group of [data.Snapshot.OutagesByAction]. The largest group comes first.
func Compare(s *data.Snapshot) []runreport.ActionStats {
	out := []runreport.ActionStats{}
	for action, outages := range s.OutagesByAction() {
		out = append(out, runreport.ActionStats{
			Action:   action,
			Runs:     len(outages),
			MinMS:    textfmt.Millis(outages[0]),
			MedianMS: textfmt.Millis(failover.Median(outages)),
			MaxMS:    textfmt.Millis(outages[len(outages)-1]),
		})
	}
	slices.SortFunc(out, func(a, b runreport.ActionStats) int {
		return cmp.Or(cmp.Compare(b.Runs, a.Runs), cmp.Compare(a.Action, b.Action))
	})
	return out
}
