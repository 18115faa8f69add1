package runreport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
)

// textWidth is the width at which a text report wraps its sentences, in columns.
const textWidth = 80

// writeWrapped writes text after a prefix, wrapped at textWidth. Further lines are indented by the
// width of the prefix. It writes nothing if the text is empty.
func writeWrapped(b *strings.Builder, prefix, text string) {
	for _, l := range textfmt.Wrap(text, textWidth-len(prefix)) {
		b.WriteString(prefix + l + "\n")
		prefix = strings.Repeat(" ", len(prefix))
	}
}

// Text renders the report as plain text. It does not wrap tables and commands.
func (r Report) Text() string {
	var b strings.Builder
	duration := r.To.Sub(r.From).Round(time.Second)
	fmt.Fprintf(&b, "%s  %s (%v)  final state: %s\n", r.Cluster, r.period(), duration, r.Health)
	r.writeProblems(&b)
	for _, l := range r.Lessons {
		b.WriteString("\n" + l.Text())
	}
	r.Scores.writeText(&b)
	r.writeMessages(&b)
	r.writeTimeline(&b)
	b.WriteString(OutagesText(r.Outages))
	b.WriteString(FailoversText(r.Failovers))
	r.writeComparison(&b)
	r.writeNodes(&b)
	return b.String()
}

// period returns the start and the end of the run with their time zone, as in "2026-05-14 12:41:07 to 12:45:00 UTC+08:00".
func (r Report) period() string {
	from := r.From.Format(time.DateTime)
	if zoneName(r.From) != zoneName(r.To) { // daylight saving time has begun or ended
		from += " " + zoneName(r.From)
	}
	return from + " to " + r.To.Format(time.TimeOnly) + " " + zoneName(r.To)
}

// zoneName returns "UTC", or an offset such as "UTC+08:00". Abbreviations such as CST are ambiguous.
func zoneName(t time.Time) string { return "UTC" + strings.TrimSuffix(t.Format("Z07:00"), "Z") }

// writeComparison writes the table of outages by action as plain text, if there are any.
func (r Report) writeComparison(b *strings.Builder) {
	if len(r.Compared) == 0 {
		return
	}
	b.WriteString("\nOutage by action\n")
	t := textfmt.NewTable(b)
	fmt.Fprintln(t, "  action\truns\tbest\tmedian\tworst")
	for _, c := range r.Compared {
		fmt.Fprintf(t, "  %s\t%d\t%s\n", c.Action, c.Runs, strings.Join(c.outages(), "\t"))
	}
	t.Flush()
}

// outages formats the best, the median and the worst outage.
func (c ActionStats) outages() []string {
	return []string{textfmt.DurationMillis(c.MinMS), textfmt.DurationMillis(c.MedianMS), textfmt.DurationMillis(c.MaxMS)}
}

// warnings returns the statements that follow the final state.
func (r Report) warnings() []string {
	if r.OpenProblems == 0 {
		return r.Problems
	}
	return append(slices.Clip(r.Problems), "the report ends with "+textfmt.Count(r.OpenProblems, "open problem"))
}

func (r Report) writeProblems(b *strings.Builder) {
	for _, p := range r.warnings() {
		writeWrapped(b, "  ! ", p)
	}
}

// writeMessages writes the message counts, if a load generator ran.
func (r Report) writeMessages(b *strings.Builder) {
	m := r.Messages
	if m == nil {
		return
	}
	fmt.Fprintf(b, "\nMessages since %s\n  sent %d, confirmed %d, received %d", m.Since, m.Sent, m.Confirmed, m.Received)
	if m.Removed > 0 {
		fmt.Fprintf(b, ", removed %d", m.Removed)
	}
	fmt.Fprintf(b, "\n  lost %s, duplicates %d, out of order %d, in doubt %d, resent %d\n",
		FormatLost(m.Lost, m.LossUnknown), m.Duplicates, m.OutOfOrder, m.InDoubt, m.Resent)
}

func (r Report) writeNodes(b *strings.Builder) {
	b.WriteString("\nFinal node states\n")
	t := textfmt.NewTable(b)
	for _, n := range r.Nodes {
		if n.ExpectedDown {
			n.State += " (expected)"
		}
		fmt.Fprintf(t, "  %s\t%s\tepoch %d\tlog position %d\tcommit %d\n", n.ID, n.State, n.Epoch, n.Append, n.Commit)
	}
	t.Flush()
}

// FailoversText renders the failovers as plain text. An empty line precedes each of them.
func FailoversText(failovers []Failover) string {
	var b strings.Builder
	for _, f := range failovers {
		b.WriteString("\n" + f.Text())
	}
	return b.String() + clientLegend(failovers)
}

// clientLegend returns a paragraph that explains the client tables, or "" if there are none.
func clientLegend(failovers []Failover) string {
	hasClients := func(f Failover) bool { return f.Clients != nil && len(f.Clients.Clients) > 0 }
	if !slices.ContainsFunc(failovers, hasClients) {
		return ""
	}
	return "\n" + failover.Legend
}

// Title returns a one-line summary of the failover.
func (f Failover) Title() string {
	from := cmp.Or(f.LeaderBefore, "-")
	to := cmp.Or(f.LeaderAfter, "(none yet)")
	epochs := fmt.Sprintf("epoch %d", f.EpochBefore)
	electionStarted := f.Epoch != 0
	if electionStarted {
		epochs += fmt.Sprintf(" to %d", f.Epoch)
	}
	return fmt.Sprintf("Failover: %s, %s to %s, %s, %s", f.Cause, from, to, epochs, f.Outcome)
}

// Text renders the failover as plain text.
func (f Failover) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n  at %s\n", f.Title(), f.At.Format("15:04:05.000"))
	const row = "  %-14s %15s\n"
	fmt.Fprintf(&b, row, "phase", "elapsed")
	for _, p := range f.Phases {
		fmt.Fprintf(&b, row, p.Name, cmp.Or(p.Elapsed, "-"))
		writeWrapped(&b, "      ", p.Why)
	}
	if f.Clients != nil {
		fmt.Fprintf(&b, "  clients: %s\n%s", f.Clients.Summary(), f.Clients.Text("    "))
	}
	return b.String()
}

// Markdown renders the report as Markdown.
func (r Report) Markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Run of %s\n\n", escapeMarkdown(r.Cluster))
	fmt.Fprintf(&b, "%s. Final state: %s.\n", r.period(), r.Health)
	if r.Note != "" {
		fmt.Fprintf(&b, "\n%s\n", escapeMarkdown(r.Note))
	}
	for _, p := range r.warnings() {
		fmt.Fprintf(&b, "\n**%s**\n", escapeMarkdown(p))
	}
	for _, l := range r.Lessons {
		b.WriteString("\n" + l.Markdown())
	}
	r.Scores.writeMarkdown(&b)
	r.writeMessagesMarkdown(&b)
	r.writeTimelineMarkdown(&b)
	r.writeOutagesMarkdown(&b)
	for _, f := range r.Failovers {
		b.WriteString("\n" + f.Markdown())
	}
	b.WriteString(clientLegend(r.Failovers))

	r.writeComparisonMarkdown(&b)
	r.writeNodesMarkdown(&b)
	return b.String()
}

// writeMessagesMarkdown writes the table of message counts, if there are any.
func (r Report) writeMessagesMarkdown(b *strings.Builder) {
	m := r.Messages
	if m == nil {
		return
	}
	if len(r.Lessons) > 0 || len(r.Scores) > 0 { // the table is not part of the previous section
		b.WriteString("\n## Messages\n")
	}
	b.WriteString("\nMessages since " + m.Since + ":\n")
	b.WriteString("\n| sent | confirmed | received | removed | lost | duplicates | out of order | in doubt | resent |\n")
	b.WriteString("|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n")
	fmt.Fprintf(b, "| %d | %d | %d | %d | %s | %d | %d | %d | %d |\n",
		m.Sent, m.Confirmed, m.Received, m.Removed, FormatLost(m.Lost, m.LossUnknown), m.Duplicates, m.OutOfOrder, m.InDoubt, m.Resent)
}

// writeComparisonMarkdown writes the table of outages by action, if there are any.
func (r Report) writeComparisonMarkdown(b *strings.Builder) {
	if len(r.Compared) == 0 {
		return
	}
	b.WriteString("\n## Outage by action\n\n| action | runs | best | median | worst |\n|---|--:|--:|--:|--:|\n")
	for _, c := range r.Compared {
		fmt.Fprintf(b, "| %s | %d | %s |\n", escapeMarkdown(c.Action), c.Runs, strings.Join(c.outages(), " | "))
	}
}

// writeNodesMarkdown writes the table of final node states.
func (r Report) writeNodesMarkdown(b *strings.Builder) {
	b.WriteString("\n## Final node states\n\n| node | state | epoch | log position | commit |\n|---|---|--:|--:|--:|\n")
	for _, n := range r.Nodes {
		fmt.Fprintf(b, "| %s | %s | %d | %d | %d |\n", escapeMarkdown(n.ID), escapeMarkdown(n.State), n.Epoch, n.Append, n.Commit)
	}
}

// Markdown renders the failover as Markdown.
func (f Failover) Markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "## %s\n\n| phase | elapsed | explanation |\n|---|--:|---|\n", escapeMarkdown(f.Title()))
	for _, p := range f.Phases {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", p.Name, cmp.Or(p.Elapsed, "-"), escapeMarkdown(p.Why))
	}
	if len(f.Candidates) > 0 {
		b.WriteString("\n| candidate | last epoch | log position | |\n|---|--:|--:|---|\n")
		for _, c := range f.Candidates {
			note := ""
			switch {
			case c.Won:
				note = "elected"
			case c.Uncounted:
				note = "not counted"
			}
			fmt.Fprintf(&b, "| %s | %d | %d | %s |\n", escapeMarkdown(c.Node), c.LastEpoch, c.Position, note)
		}
	}
	if f.Clients != nil {
		b.WriteString(clientsMarkdown(f.Clients))
	}
	return b.String()
}

// clientsMarkdown renders a failover's impact on the clients: the totals, the caveats and one row per client.
func clientsMarkdown(impact *failover.Impact) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\nClients: %s.", impact.Summary())
	for _, caveat := range impact.Caveats() {
		b.WriteString(" " + caveat)
	}
	b.WriteString("\n")
	if len(impact.Clients) > 0 {
		b.WriteString("\n| client | destinations | reconnect | resent | redelivered | risks |\n|---|---|--:|--:|--:|---|\n")
	}
	for _, c := range impact.Clients {
		label := escapeMarkdown(c.Label())
		destinations := escapeMarkdown(c.Destinations())
		risks := escapeMarkdown(strings.Join(c.Risks, ", "))
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s |\n", label, destinations, c.Reconnect(), c.Resent, c.Redelivered, risks)
	}
	return b.String()
}
