package runreport

import (
	"fmt"
	"strings"

	"baton/node/pkg/textfmt"
)

// SyncResult holds the measurements of one fault under one sync mode.
type SyncResult struct {
	Sync      string `json:"sync"`
	Confirmed uint64 `json:"confirmed"`
	Lost      uint64 `json:"lost"` // confirmed messages that left the queues without a delivery or a removal
	// LossUnknown means that messages may be lost, although Lost is 0.
	LossUnknown bool `json:"loss_unknown,omitempty"`
	// SlowDiskRate is the number of confirmed sends per second while all disks were slow; 0 if it was not measured.
	SlowDiskRate uint64 `json:"slow_disk_rate,omitempty"`
}

// SyncResults holds the results of one fault under several sync modes, in the order of the runs.
type SyncResults []SyncResult

// Lost returns the number of lost messages in the last run, or 0 if there is no run.
func (r SyncResults) Lost() uint64 {
	if len(r) == 0 {
		return 0
	}
	return r[len(r)-1].Lost
}

// Table compares the runs. It has a column of labels and one column per run. The first row names the sync
// modes, and the last row counts the lost messages. Table returns nil for fewer than two runs.
func (r SyncResults) Table() [][]string {
	if len(r) < 2 {
		return nil
	}
	row := func(label string, cell func(SyncResult) any) []string {
		cells := []string{label}
		for _, result := range r {
			cells = append(cells, fmt.Sprint(cell(result)))
		}
		return cells
	}
	table := [][]string{row("sync mode", func(s SyncResult) any { return s.Sync })}
	if r[0].SlowDiskRate > 0 {
		table = append(table, row("sends per second on slow disks", func(s SyncResult) any { return s.SlowDiskRate }))
	}
	return append(table,
		row("confirmed messages", func(s SyncResult) any { return s.Confirmed }),
		row("confirmed, but never received", func(s SyncResult) any {
			if s.LossUnknown {
				return "unknown"
			}
			if s.Lost == 0 {
				return "none"
			}
			return fmt.Sprintf("!!! %d LOST !!!", s.Lost)
		}))
}

// LossBanner returns a line of the given width that announces lost messages, or "" if lost is 0. It needs
// no colour to stand out. If the width is too small, the line is longer.
func LossBanner(lost uint64, width int) string {
	if lost == 0 {
		return ""
	}
	text := "  " + strings.ToUpper(textfmt.Count(lost, "confirmed message")) + " LOST  "
	marks := max(0, width-len(text))
	return strings.Repeat("!", marks/2) + text + strings.Repeat("!", marks-marks/2)
}

// Text returns the loss banner of the last run and the table, if there are any. Each line begins with indent.
func (r SyncResults) Text(indent string) string {
	var b strings.Builder
	if r.Lost() > 0 {
		b.WriteString(indent + LossBanner(r.Lost(), textWidth-len(indent)) + "\n")
	}
	table := textfmt.NewTable(&b)
	for _, row := range r.Table() {
		fmt.Fprintln(table, indent+strings.Join(row, "\t"))
	}
	_ = table.Flush() // a strings.Builder returns no error
	return b.String()
}

// writeMarkdown is like Text, but writes Markdown.
func (r SyncResults) writeMarkdown(b *strings.Builder) {
	if r.Lost() > 0 {
		const width = 50
		fmt.Fprintf(b, "\n> **%s**\n", LossBanner(r.Lost(), width))
	}
	for i, row := range r.Table() {
		for j := range row {
			row[j] = escapeMarkdown(row[j])
		}
		line := "| " + strings.Join(row, " | ") + " |\n"
		if i == 0 {
			line = "\n" + line + "|---|" + strings.Repeat("--:|", len(r)) + "\n"
		}
		b.WriteString(line)
	}
}
