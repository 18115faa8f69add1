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
				out = append(out, component.Cut(note, d.log-1, d.theme.Glyphs.Ellipsis))
			case !d.hasLogs():
				out = append(out, "")
			case row == d.mainRow() && !d.logs.nodes[i].known:
				out = append(out, d.theme.Paint(style.Dim, component.Cut("position unknown", d.log, "")))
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
			history += d.theme.Paint(d.epochColor(s.epoch), strings.Repeat(d.glyphs.history, s.width))
		}
	}
	return d.joinCells(history, func(cell int) string { return d.logCell(i, row, cell) })
}

// logCell draws one row of a cell in the log of node i. It returns "" for an empty cell.
func (d *drawing) logCell(i, row, cell int) string {
	kind, epoch := d.logs.cellAt(i, d.scale.starts[cell], d.scale.end(cell))
	if kind == cellEmpty {
		return ""
	}
	role := d.epochColor(epoch)
	if kind == cellDivergent {
		role = style.Bad
	}
	if d.cards {
		return d.theme.Paint(role, d.glyphs.large[kind][row])
	}
	return d.theme.Paint(role, d.glyphs.small[kind])
}

// joinCells returns one row of the log column: the history, the cells and the commit line. The function
// draw returns the text of a cell, which must not be wider than the cell.
func (d *drawing) joinCells(history string, draw func(cell int) string) string {
	var b strings.Builder
	b.WriteString(component.Pad(history, d.history-d.gap))
	line := d.theme.Paint(style.Dim, d.glyphs.brokenUpright)
	// A gap precedes each cell. One more gap follows the last cell, because the commit line may be there.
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

// historySegments divides the width of the history equally among its newest epochs. The history is the part of
// the log before the first cell, and is not drawn to scale.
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
		epoch := epochAt(d.logs.epochs, position)
		extendTo(epoch, d.cellLeft(cell)+d.cellWidth)
		previous = epoch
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
	if epoch > 0 {
		label = component.Fit(w, "epoch "+number, number, "")
	}
	rule := ""
	if label != "" && w > len(label)+1 {
		rule = " " + strings.Repeat(d.glyphs.line, w-len(label)-1)
	}
	return d.theme.Paint(d.epochColor(epoch), label) + d.theme.Paint(style.Dim, rule)
}

// logTitles names the two parts of the logs.
func (d *drawing) logTitles() string {
	if !d.hasLogs() {
		return ""
	}
	history := component.Fill(component.Fit(d.history-2, "history", ""), d.history)
	return d.theme.Paint(style.Dim, component.Cut(history+"latest writes", d.log, ""))
}

// confirmationRow draws a check mark for each confirmed cell, followed by the label "waiting" for the other cells.
// The check marks are dim unless a responding leader has a quorum.
func (d *drawing) confirmationRow() string {
	if !d.hasLogs() {
		return ""
	}
	mark := d.theme.Paint(style.Dim, d.theme.Glyphs.OK)
	_, role := d.describeCommit()
	switch {
	case role == style.Good && d.cards:
		mark = d.theme.Paint(style.GoodBadge, " "+d.theme.Glyphs.OK+" ")
	case role == style.Good:
		mark = d.theme.Paint(style.Good, d.theme.Glyphs.OK)
	}
	marks := d.joinCells("", func(cell int) string {
		if cell < d.scale.commit {
			return mark
		}
		return ""
	})
	waitingLeft := min(d.cellLeft(d.scale.commit), d.log)
	label := component.Fit(d.log-waitingLeft-1, "waiting", "wait", "")
	confirmed := component.Fill(component.Cut(marks, waitingLeft, ""), waitingLeft)
	return confirmed + d.theme.Paint(style.Dim, label)
}

// ruleRow draws the legend, and says below the check marks what they mean.
func (d *drawing) ruleRow() string {
	if !d.hasLogs() {
		return ""
	}
	text, role := d.describeCommit()
	right := d.zooKeeperLeft() - 1
	// The text starts below the first cell, or further left if it would not fit.
	firstCellLeft := d.logLeft() + d.history
	textLeft := max(0, min(firstCellLeft, right-len(text)))
	legend := " " + d.legend(textLeft-3)
	return component.Pad(legend, textLeft) + d.theme.Paint(role, component.Cut(text, right-textLeft, ""))
}

// describeCommit returns the meaning of the commit position, and its color.
func (d *drawing) describeCommit() (string, style.Role) {
	l := d.snap.LeaderNode()
	switch {
	case l == nil || l.Fresh != data.Fresh || l.State == data.StatePromoting:
		return "known to be confirmed", style.Dim
	case l.State == data.StateNoQuorum:
		return "blocked: no quorum", style.Bad
	}
	replicas := cmp.Or(d.snap.Quorum.Replicas, len(d.snap.Nodes))
	size := cmp.Or(d.snap.Quorum.Size, quorum.Size(replicas))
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

// legend explains the symbols of the logs, in a text of width w or less.
func (d *drawing) legend(w int) string {
	item := func(kind cellKind, role style.Role, text string) string {
		return d.theme.Paint(role, d.glyphs.small[kind]) + " " + d.theme.Paint(style.Dim, text)
	}
	// The third item is "missing", unless a log has a divergent tail.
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
