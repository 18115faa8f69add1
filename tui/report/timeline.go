package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"baton/demo/runreport"
	"baton/node/adminapi/history"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
)

// timelineOf returns the actions and the outages of r, and the problems of s, in order of time. The result is never nil.
func timelineOf(r *runreport.Report, s *data.Snapshot) []runreport.Entry {
	entries := []runreport.Entry{}
	since := r.From
	if log := s.ProblemLog; log != nil {
		since = log.Since
		entries = append(entries, observationNote(s))
	}
	if s.Past != nil {
		for _, gap := range s.Past.Gaps {
			at := time.UnixMilli(gap.From).In(s.At.Location())
			entries = append(entries, runreport.Entry{At: at, Kind: runreport.EntryNote, Text: s.DescribeGap(gap)})
		}
	}
	for _, a := range r.Actions {
		entries = append(entries, runreport.Entry{At: a.At, Kind: runreport.EntryAction, Text: a.Text, Command: a.Command, Plan: a.Plan})
	}
	for i, o := range s.Outages { // r.Outages has the same order
		entry := runreport.Entry{At: o.Start, Kind: runreport.EntryOutage, Text: r.Outages[i].Summary}
		switch {
		case o.Recovery != "":
			entry.Kind = runreport.EntryRecovery
		case o.HasElection():
			entry.Kind = runreport.EntryFailover
		}
		if o.Ongoing || since.Sub(o.End()) < history.Retention {
			entries = append(entries, entry)
		}
	}
	if s.ProblemLog != nil {
		for i := range s.ProblemLog.Episodes {
			entries = append(entries, problemEntries(&s.ProblemLog.Episodes[i], s.At)...)
		}
	}
	// Within one millisecond, an action precedes its effects.
	slices.SortStableFunc(entries, func(a, b runreport.Entry) int { return cmp.Compare(a.At.UnixMilli(), b.At.UnixMilli()) })
	return entries
}

// observationNote returns the entry that states what the timeline lacks.
func observationNote(s *data.Snapshot) runreport.Entry {
	log := s.ProblemLog
	earlier := "Problems that ended earlier are not listed."
	if s.HasPast() {
		earlier = "The earlier entries come from the nodes' records, which begin at " + component.FormatFullTime(s.At, s.PastStart()) + "."
		if missing := s.NodesWithoutRecord(); len(missing) > 0 {
			earlier += " There is no record from " + english.WordSeries(missing, "or") + "."
		}
	}
	text := "The console began to observe the cluster. " + earlier + " The audit log has the actions of other consoles and commands."
	if log.Dropped > 0 {
		text += " The list omits " + textfmt.Count(log.Dropped, "older problem") + "."
	}
	return runreport.Entry{At: log.Since, Kind: runreport.EntryNote, Text: text}
}

// problemEntries returns the entry for the start of a problem, and the one for its end if it has ended.
func problemEntries(e *history.Episode, now time.Time) []runreport.Entry {
	duration := e.DurationText(now)
	begin := runreport.Entry{At: e.Start, Kind: runreport.EntryProblem, Text: e.Severity.Label() + " " + e.Label + ": " + e.Cause}
	const minDelay = 2 * time.Second
	if delay := e.Listed.Sub(e.Start); delay >= minDelay { // the cause describes the later time
		begin.Text += " (as reported " + textfmt.CoarseDuration(delay) + " later)"
	}
	if !e.Ended() {
		begin.Text += " (still open after " + duration + ")"
		return []runreport.Entry{begin}
	}
	end := runreport.Entry{At: e.End, Kind: runreport.EntryEnded, Text: fmt.Sprintf("%s: %s, after %s", e.Label, e.Kind, duration)}
	if e.LastCause != "" {
		end.Text += "; last report: " + e.LastCause
	}
	if e.EndUnknown {
		end.Text += " (" + history.EndUnknownText + ")"
	}
	return []runreport.Entry{begin, end}
}
