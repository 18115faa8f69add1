package runreport

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"baton/node/pkg/textfmt"
	"baton/repl/election"
)

const (
	// entryIndent aligns the details of a timeline entry with its title.
	entryIndent = "         "
	// barWidth is the width of the longest log in a summary, in columns.
	barWidth = 20
)

// timelineEntry is an action, a failover, an outage or a catch-up. Its text is a title line and indented details.
type timelineEntry struct {
	at   time.Time
	text string
}

// Summary renders the report of a headless demo as plain text: the verdict, a timeline of the
// actions, failovers, outages and catch-ups, the message counts, and the final node states. One failover and
// one catch-up fit in about 25 lines. The report must have a Verification.
func (r Report) Summary() string {
	var b strings.Builder
	b.WriteString(r.verdictText())
	r.writeProblems(&b)
	needsBlankLine := true
	for _, e := range r.timeline() {
		if needsBlankLine {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "%6.1fs  %s", e.at.Sub(r.From).Seconds(), e.text)
		needsBlankLine = strings.Count(e.text, "\n") > 1 // the entry has details
	}
	r.writeMessages(&b)
	b.WriteString(r.messagesText())
	r.writeNodes(&b)
	if r.ChainsEqual {
		b.WriteString("  The logs are identical at every position that the nodes share.\n")
	}
	return b.String()
}

// timeline returns the entries in order of time. An action precedes the failover that it caused.
func (r Report) timeline() []timelineEntry {
	var entries []timelineEntry
	for _, a := range r.Actions {
		entries = append(entries, timelineEntry{a.At, a.Text + "\n"})
	}
	for _, f := range r.Failovers {
		entries = append(entries, timelineEntry{f.electedAt(), f.summary(len(r.Nodes))})
	}
	for _, o := range r.Outages {
		if o.At.After(r.From) {
			entries = append(entries, o.timelineEntry())
		}
	}
	for _, c := range r.CatchUps {
		entries = append(entries, timelineEntry{c.At, c.summary()})
	}
	slices.SortStableFunc(entries, func(a, b timelineEntry) int { return a.at.Compare(b.at) })
	return entries
}

// timelineEntry returns an entry at the end of the outage, so that it follows the fault and the election.
func (o Outage) timelineEntry() timelineEntry {
	end := o.At
	if o.DurationMS != nil {
		end = end.Add(time.Duration(*o.DurationMS * float64(time.Millisecond)))
	}
	var b strings.Builder
	writeWrapped(&b, entryIndent, o.Summary)
	return timelineEntry{end, strings.TrimPrefix(b.String(), entryIndent)}
}

// electedAt returns the time of the election, or the time of the fault if there was no election.
func (f Failover) electedAt() time.Time {
	for _, p := range f.Phases {
		if p.Name == "elected" && p.AtMS != nil {
			return f.At.Add(time.Duration(*p.AtMS * float64(time.Millisecond)))
		}
	}
	return f.At
}

// summary returns the timeline entry of the failover: who won, with which log, and why. The
// cluster has the given number of nodes.
func (f Failover) summary(nodes int) string {
	var b strings.Builder
	if f.LeaderAfter == "" {
		fmt.Fprintf(&b, "Failover: no leader was elected after %s\n", f.Cause)
		return b.String()
	}
	fmt.Fprintf(&b, "Failover: %s is elected leader for epoch %d\n", f.LeaderAfter, f.Epoch)
	writeLogs(&b, f.candidateLogs())
	if f.Rule != "" {
		writeWrapped(&b, entryIndent, fmt.Sprintf("%s won because %s.", f.LeaderAfter, f.Rule.Explain()))
	}
	if f.WaitedForOperator && nodes < 3 {
		writeWrapped(&b, entryIndent, "A cluster needs three nodes to keep a majority when one fails.")
	}
	return b.String()
}

// logRow is the log of one node in a summary.
type logRow struct {
	node string
	end  uint64 // log position
	note string
}

// candidateLogs returns the logs of the candidates, compared with the log of the winner.
func (f Failover) candidateLogs() []logRow {
	var winner Ballot
	for _, c := range f.Candidates {
		if c.Won {
			winner = c
		}
	}
	var rows []logRow
	for _, c := range f.Candidates {
		row := logRow{node: c.Node, end: c.Position}
		switch {
		case c.Won:
			row.note = "wins"
		case !winner.Won: // there is no winner to compare with
		case c.Uncounted && f.Rule == election.RuleSitOut:
			row.note = "sat out"
		case c.Uncounted:
			row.note = "sealed too late"
		case c.LastEpoch < winner.LastEpoch:
			row.note = "older epoch"
		case c.Position < winner.Position:
			row.note = humanize.IBytes(winner.Position-c.Position) + " behind"
		}
		rows = append(rows, row)
	}
	return rows
}

// summary returns the timeline entry of the catch-up.
func (c CatchUp) summary() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Catch-up: %s rejoins as a follower of %s\n", c.Node, c.Leader)
	work := "had missed no messages"
	switch {
	case c.Snapshot:
		work = "needed a snapshot of the leader's store"
	case c.To > c.From:
		missed := humanize.IBytes(c.To - c.From)
		work = "had to copy " + missed
		writeLogs(&b, []logRow{
			{node: c.Node, end: c.From, note: missed + " behind"},
			{node: c.Leader, end: c.To, note: "leader"},
		})
	}
	if c.Truncated > 0 {
		size := humanize.IBytes(c.Truncated)
		writeWrapped(&b, entryIndent, c.Node+" removed "+size+" that the new leader did not have.")
	}
	result := ""
	if c.DurationMS != nil {
		result = ", and was in sync after " + textfmt.DurationMillis(*c.DurationMS)
	}
	writeWrapped(&b, entryIndent, c.Node+" "+work+result+".")
	return b.String()
}

// writeLogs draws each log as a bar that starts at position 0. Only the longest logs fill the width.
func writeLogs(b *strings.Builder, rows []logRow) {
	longest := uint64(1) // avoids a division by zero
	for _, row := range rows {
		longest = max(longest, row.end)
	}
	t := textfmt.NewTable(b)
	for _, row := range rows {
		filled := int(barWidth * (float64(row.end) / float64(longest)))
		bar := strings.Repeat("#", filled) + strings.Repeat(".", barWidth-filled)
		fmt.Fprintf(t, "%s  %s\t%s\tlog ends at %d\t%s\n", entryIndent, row.node, bar, row.end, row.note)
	}
	t.Flush()
}
