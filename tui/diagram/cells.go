package diagram

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"baton/repl/quorum"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// logColumn draws the log of every node, and the commit line through all of them.
func (d *drawing) logColumn() []string {
	height := 1
	if d.cards {
		height = cardHeight
	}
	var out []string
	for i := range d.shown {
		note := d.note(i)
		for row := range d.pitch {
			switch {
			case row == d.noteRow() && note != "":
				out = append(out, component.Cut(note, d.log-1, d.t.Glyphs.Ellipsis))
			case !d.hasLogs():
				out = append(out, "")
			case row == d.mainRow() && !d.logs.nodes[i].known:
				out = append(out, d.t.Paint(style.Dim, component.Cut("position unknown", d.log, "")))
			case row < height && d.logs.nodes[i].known:
				out = append(out, d.logRow(i, row))
			default:
				// The row has no cells, so it shows only the commit line.
				out = append(out, d.joinCells("", func(int) string { return "" }))
			}
		}
	}
	return out
}

// hasLogs reports whether there is room for the logs, and the end of any log is known.
func (d *drawing) hasLogs() bool {
	return len(d.scale.starts) > 0 && slices.ContainsFunc(d.logs.nodes, func(l nodeLog) bool { return l.known })
}

// logRow draws one row of the log of node i.
func (d *drawing) logRow(i, row int) string {
	history := ""
	if row == d.mainRow() {
		for _, s := range d.historySegments() {
			history += d.t.Paint(d.epochColor(s.epoch), strings.Repeat(d.g.history, s.width))
		}
	}
	return d.joinCells(history, func(cell int) string {
		kind, epoch := d.logs.cellAt(i, d.scale.starts[cell], d.scale.end(cell))
		role := d.epochColor(epoch)
		switch kind {
		case cellEmpty:
			return ""
		case cellDivergent:
			role = style.Bad
		}
		if d.cards {
			return d.t.Paint(role, d.g.large[kind][row])
		}
		return d.t.Paint(role, d.g.small[kind])
	})
}

// joinCells returns one row of the log column: the history, the cells and the commit line. The function
// draw returns the text of a cell, which must not be wider than the cell.
func (d *drawing) joinCells(history string, draw func(cell int) string) string {
	var b strings.Builder
	b.WriteString(component.Pad(history, d.history-d.gap))
	line := d.t.Paint(style.Dim, d.g.brokenUpright)
	for cell := range d.cells + 1 {
		if cell == d.scale.commit {
			b.WriteString(component.Center(line, d.gap+d.lineWidth()))
		} else {
			b.WriteString(component.Fill("", d.gap))
		}
		if cell < d.cells {
			b.WriteString(component.Center(draw(cell), d.cellWidth))
		}
	}
	return component.Cut(b.String(), d.log, "")
}

// cellLeft returns the offset of a cell within the log column.
func (d *drawing) cellLeft(cell int) int {
	x := d.history + cell*(d.cellWidth+d.gap)
	if cell >= d.scale.commit {
		x += d.lineWidth()
	}
	return x
}

// epochColor returns the color of an epoch's records. The epochs before the newest one alternate
// between two dim shades. The unknown epoch 0 is dim.
func (d *drawing) epochColor(epoch uint64) style.Role {
	age := len(d.epochs) - 1 - slices.Index(d.epochs, epoch)
	switch {
	case epoch == 0 || age%2 == 1:
		return style.Dim
	case age == 0:
		return style.Accent
	}
	return style.Faded
}

// segment is the part of the log column that shows one epoch.
type segment struct {
	epoch uint64
	width int
}

// historySegments divides the history equally among its newest epochs. The history has no scale.
func (d *drawing) historySegments() []segment {
	const minWidth = 4
	historyEnd := d.scale.starts[0]
	w := d.history - d.gap
	hasHistory := historyEnd > 0
	if !hasHistory || w < 1 {
		return nil
	}
	var epochs []uint64
	for _, e := range d.logs.epochs {
		if e.Start < historyEnd {
			epochs = append(epochs, e.Epoch)
		}
	}
	if len(epochs) == 0 {
		return []segment{{width: w}}
	}
	maxEpochs := max(1, w/minWidth)
	epochs = epochs[max(0, len(epochs)-maxEpochs):]
	segments := make([]segment, len(epochs))
	for i, width := range component.Split(w, len(epochs)) {
		segments[i] = segment{epochs[i], width}
	}
	return segments
}

// epochSegments returns the extent of each epoch in the newest log, from the history to the last cell.
func (d *drawing) epochSegments() []segment {
	segments := d.historySegments()
	covered := 0
	for _, s := range segments {
		covered += s.width
	}
	extendTo := func(epoch uint64, right int) {
		last := len(segments) - 1
		if last >= 0 && segments[last].epoch == epoch {
			segments[last].width += right - covered
		} else {
			segments = append(segments, segment{epoch, right - covered})
		}
		covered = right
	}
	lastHistoryByte := max(1, d.scale.starts[0]) - 1
	previous := epochAt(d.logs.epochs, lastHistoryByte)
	for cell, position := range d.scale.starts {
		extendTo(previous, d.cellLeft(cell)) // the gap before a cell belongs to the previous epoch
		previous = epochAt(d.logs.epochs, position)
		extendTo(previous, d.cellLeft(cell)+d.cellWidth)
	}
	return segments
}

// epochRow labels each epoch once, above its records.
func (d *drawing) epochRow() (row string) {
	if !d.hasLogs() {
		return ""
	}
	segments := d.epochSegments()
	for i, s := range segments {
		w := s.width
		if i+1 < len(segments) {
			w-- // a blank separates two epochs
		}
		row += component.Fill(d.epochLabel(s.epoch, w), s.width)
	}
	return row
}

// epochLabel returns the longest name of an epoch that fits in w cells, followed by a line that fills
// the remaining cells. Epoch 0 is unknown and has no label.
func (d *drawing) epochLabel(epoch uint64, w int) string {
	number := strconv.FormatUint(epoch, 10)
	label := ""
	for _, text := range []string{number, "epoch " + number} {
		if len(text) <= w && epoch > 0 {
			label = text
		}
	}
	rule := ""
	if label != "" && w > len(label)+1 {
		rule = " " + strings.Repeat(d.g.line, w-len(label)-1)
	}
	return d.t.Paint(d.epochColor(epoch), label) + d.t.Paint(style.Dim, rule)
}

// logTitles names the two parts of the logs.
func (d *drawing) logTitles() string {
	if !d.hasLogs() {
		return ""
	}
	history := component.Fill(component.Fit(d.history-2, "history", ""), d.history)
	return d.t.Paint(style.Dim, component.Cut(history+"latest writes", d.log, ""))
}

// confirmationRow marks the confirmed cells, and names the others.
func (d *drawing) confirmationRow() string {
	if !d.hasLogs() {
		return ""
	}
	mark := d.t.Paint(style.Dim, d.t.Glyphs.OK)
	_, role := d.describeCommit()
	switch {
	case role == style.Good && d.cards:
		mark = d.t.Paint(style.GoodBadge, " "+d.t.Glyphs.OK+" ")
	case role == style.Good:
		mark = d.t.Paint(style.Good, d.t.Glyphs.OK)
	}
	marks := d.joinCells("", func(cell int) string {
		if cell < d.scale.commit {
			return mark
		}
		return ""
	})
	waitingLeft := min(d.cellLeft(d.scale.commit), d.log)
	label := component.Fit(d.log-waitingLeft-1, "waiting", "wait", "")
	return component.Fill(component.Cut(marks, waitingLeft, ""), waitingLeft) + d.t.Paint(style.Dim, label)
}

// ruleRow draws the legend, and says below the check marks what they mean.
func (d *drawing) ruleRow() string {
	if !d.hasLogs() {
		return ""
	}
	text, role := d.describeCommit()
	right := d.zooKeeperLeft() - 1
	textLeft := max(0, min(d.logLeft()+d.history, right-len(text)))
	legend := " " + d.legend(textLeft-3)
	return component.Pad(legend, textLeft) + d.t.Paint(role, component.Cut(text, right-textLeft, ""))
}

// describeCommit returns the meaning of the commit position, and its color.
func (d *drawing) describeCommit() (string, style.Role) {
	l := d.s.LeaderNode()
	switch {
	case l == nil || l.Fresh != data.Fresh || l.State == data.StatePromoting:
		return "known to be confirmed", style.Dim
	case l.State == data.StateNoQuorum:
		return "blocked: no quorum", style.Bad
	}
	replicas := cmp.Or(d.s.Quorum.Replicas, len(d.s.Nodes))
	size := cmp.Or(d.s.Quorum.Size, quorum.Size(replicas))
	switch {
	case l.Status.Sync == quorum.QuorumDisk.String() && replicas == 1:
		return "confirmed: on disk", style.Good
	case l.Status.Sync == quorum.QuorumDisk.String():
		return fmt.Sprintf("confirmed: on %d of %d disks", size, replicas), style.Good
	case l.Status.Sync == quorum.QuorumMem.String():
		return fmt.Sprintf("confirmed: in %d of %d memories", size, replicas), style.Good
	}
	return "confirmed: " + l.Status.Sync, style.Good
}

// legend explains the cells in at most w cells.
func (d *drawing) legend(w int) string {
	item := func(kind cellKind, role style.Role, text string) string {
		return d.t.Paint(role, d.g.small[kind]) + " " + d.t.Paint(style.Dim, text)
	}
	thirdItem := item(cellMissing, style.Dim, "missing")
	for i, l := range d.logs.nodes {
		if d.logs.diverges(i) || l.justTruncated() {
			thirdItem = item(cellDivergent, style.Bad, "divergent")
		}
	}
	join := func(disk, memory string) string {
		return item(cellOnDisk, style.Accent, disk) + "  " + item(cellInMemory, style.Accent, memory) + "  " + thirdItem
	}
	long := join("on disk", "in memory")
	withEpochs := long
	showsOlderEpoch := len(d.epochs) > 0 && epochAt(d.logs.epochs, d.scale.starts[0]) != d.epochs[len(d.epochs)-1]
	if showsOlderEpoch {
		withEpochs += "  " + item(cellOnDisk, style.Dim, "older epoch")
	}
	return component.Fit(w, withEpochs, long, join("disk", "memory"), "")
}
