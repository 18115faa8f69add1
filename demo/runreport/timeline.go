package runreport

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// EntryKind is the type of an [Entry].
type EntryKind string

// Kinds of entries.
const (
	EntryProblem  EntryKind = "problem"  // a problem began
	EntryEnded    EntryKind = "ended"    // a problem left the problem list
	EntryFailover EntryKind = "failover" // an outage began that an election ended
	EntryRecovery EntryKind = "recovery" // an outage began that a forced recovery ended
	EntryOutage   EntryKind = "outage"   // any other outage began
	EntryAction   EntryKind = "action"
	EntryNote     EntryKind = "note" // a limit of the timeline, such as the start of the observation
)

// Entry is one line of the timeline of a report.
type Entry struct {
	At      time.Time `json:"at"`
	Kind    EntryKind `json:"kind"`
	Text    string    `json:"text"`
	Command string    `json:"command,omitempty"` // equivalent command line of an action
	Plan    string    `json:"fault,omitempty"`   // --fault flag that repeats the action in a headless demo
}

// repeatCommands returns the command and the --fault flag that repeat an action, if they exist.
func (e Entry) repeatCommands() []string {
	return slices.DeleteFunc([]string{e.Command, e.Plan}, func(s string) bool { return s == "" })
}

// clockFormat is the format of the time of day in the timeline.
const clockFormat = "15:04:05.000"

// writeTimeline writes the timeline as plain text, if it has entries. A line with the date precedes each day.
func (r Report) writeTimeline(b *strings.Builder) {
	if len(r.Timeline) == 0 {
		return
	}
	b.WriteString("\nTimeline\n")
	day := ""
	for _, e := range r.Timeline {
		if date := e.At.Format(time.DateOnly); date != day {
			day = date
			b.WriteString("  " + day + "\n")
		}
		prefix := fmt.Sprintf("  %s  %-8s  ", e.At.Format(clockFormat), e.Kind)
		writeWrapped(b, prefix, e.Text)
		for _, command := range e.repeatCommands() {
			fmt.Fprintf(b, "%*s%s\n", len(prefix), "", command)
		}
	}
}

// writeTimelineMarkdown writes the table of the timeline, if it has entries.
func (r Report) writeTimelineMarkdown(b *strings.Builder) {
	if len(r.Timeline) == 0 {
		return
	}
	b.WriteString("\n## Timeline\n\n| time | event | details |\n|---|---|---|\n")
	for _, e := range r.Timeline {
		details := escapeMarkdown(e.Text)
		for _, command := range e.repeatCommands() {
			details += "; " + codeCell(command)
		}
		fmt.Fprintf(b, "| %s | %s | %s |\n", e.At.Format(time.DateOnly+" "+clockFormat), e.Kind, details)
	}
}

// codeCell returns text as a code span for a Markdown table cell.
func codeCell(text string) string {
	text = strings.ReplaceAll(text, "|", `\|`)
	fence := "`"
	for strings.Contains(text, fence) {
		fence += "`"
	}
	if fence != "`" { // Markdown removes this padding
		text = " " + text + " "
	}
	return fence + text + fence
}
