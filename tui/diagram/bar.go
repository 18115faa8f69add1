package diagram

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// bar draws one row of the log bar of node i, with its two edges. Only a labeled row has epoch
// numbers and the check mark.
func (d *drawing) bar(i int, labeled bool) string {
	cells := len(d.scale.starts)
	if cells == 0 {
		return ""
	}
	marker := d.t.Paint(style.Dim, d.g.upright)
	if labeled && d.logs.hasCommitted(i) {
		marker = d.t.Paint(style.Good, d.t.Glyphs.OK)
	}
	inner := d.cells(i, 0, d.scale.commit, labeled) + marker + d.cells(i, d.scale.commit, cells, labeled)
	if !d.logs.nodes[i].known {
		inner = component.Fill("", cells+1)
		if labeled {
			inner = d.t.Paint(style.Dim, component.Pad(" position unknown", cells+1))
		}
	}
	return d.t.Paint(style.Dim, d.t.Glyphs.BarLeft) + inner + d.t.Paint(style.Dim, d.t.Glyphs.BarRight)
}

// cells draws the cells of node i from index `from` up to `to`.
func (d *drawing) cells(i, from, to int, labeled bool) string {
	var b strings.Builder
	for from < to {
		kind, epoch := d.logs.cellAt(i, d.scale.starts[from])
		n := 1
		for ; from+n < to; n++ {
			if k, e := d.logs.cellAt(i, d.scale.starts[from+n]); k != kind || e != epoch {
				break
			}
		}
		if kind == cellCommitted && epoch != 0 && labeled {
			b.WriteString(d.labeledRun(epoch, from, n))
		} else {
			b.WriteString(d.run(kind, epoch, n))
		}
		from += n
	}
	return b.String()
}

// run draws n cells of one kind and epoch.
func (d *drawing) run(kind cellKind, epoch uint64, n int) string {
	role := style.Accent
	if epoch == 0 {
		role = style.Dim
	}
	glyph := " "
	switch kind {
	case cellAbsent:
		glyph = d.g.absent
	case cellInTransit:
		glyph, role = d.g.inTransit, style.Good
	case cellDivergent:
		glyph, role = "x", style.BadBadge
	case cellUncommitted:
		glyph = d.g.uncommitted
	case cellCommitted:
		glyph = d.g.record
		if d.t.Level != style.Colour && epoch%2 == 0 {
			glyph = d.g.otherRecord
		}
	}
	return d.t.Paint(role, strings.Repeat(glyph, n))
}

// labelPeriod is the distance between two epoch numbers in a bar, in cells.
const labelPeriod = 8

// labeledRun draws n committed cells that start at index from. It repeats the epoch number at fixed
// places of the log, so that the numbers move left as the log grows. A run that includes no such
// place starts with its number.
func (d *drawing) labeledRun(epoch uint64, from, n int) string {
	badge := style.AccentBadge
	label := strconv.FormatUint(epoch, 10)
	x := (labelPeriod - (from+d.scale.scroll)%labelPeriod) % labelPeriod
	if x+len(label) > n {
		x = 0
	}
	out, done := "", 0
	for ; x+len(label) <= n && len(label) < labelPeriod; x += labelPeriod {
		out += d.run(cellCommitted, epoch, x-done) + d.t.Paint(badge, label)
		done = x + len(label)
	}
	return out + d.run(cellCommitted, epoch, n-done)
}

// legend explains the symbols that the bars currently show, in at most w cells. It omits the oldest
// epochs first.
func (d *drawing) legend(w int) string {
	var epochs []uint64
	var kinds [cellDivergent + 1]bool
	for i := range d.shown {
		for _, position := range d.scale.starts {
			kind, epoch := d.logs.cellAt(i, position)
			if kinds[kind] = true; epoch != 0 && !slices.Contains(epochs, epoch) {
				epochs = append(epochs, epoch)
			}
		}
	}
	slices.Sort(epochs)
	var items []string
	for _, epoch := range epochs {
		badge := style.AccentBadge
		items = append(items, d.t.Paint(badge, fmt.Sprintf(" epoch %d ", epoch))+d.describeLeader(epoch))
	}
	for len(items) > 1 && component.Width(strings.Join(items, "  ")) > w {
		items = items[1:]
	}
	line := strings.Join(items, "  ")
	explain := func(kind cellKind, text string) {
		if item := "  " + d.run(kind, 0, 1) + " " + d.t.Paint(style.Dim, text); component.Width(line+item) <= w {
			line += item
		}
	}
	if kinds[cellDivergent] {
		explain(cellDivergent, "divergent")
	}
	if kinds[cellAbsent] {
		explain(cellAbsent, "missing")
	}
	if len(epochs) > 0 { // these kinds come and go too fast to be explained only while they are visible
		explain(cellUncommitted, "not yet committed")
		explain(cellInTransit, "in transit")
	}
	return component.Cut(line, w, "")
}

// describeLeader returns the text that follows an epoch in the legend, such as " n1 led".
func (d *drawing) describeLeader(epoch uint64) string {
	if epoch == d.s.Epoch && d.s.Leader != "" {
		return " " + d.shortID(d.s.Leader) + " leads"
	}
	for _, r := range slices.Backward(d.s.Failovers) {
		if r.EpochBefore == epoch && r.LeaderBefore != "" {
			return " " + d.shortID(r.LeaderBefore) + " led"
		}
	}
	return ""
}

// commitRow draws the marker of the commit position below the bars, with the number of nodes that
// store it.
func (d *drawing) commitRow() string {
	if len(d.scale.starts) == 0 || !slices.ContainsFunc(d.logs.nodes, func(l nodeLog) bool { return l.known }) {
		return ""
	}
	stored := 0
	for i := range d.logs.nodes {
		if d.logs.hasCommitted(i) {
			stored++
		}
	}
	total := max(stored, cmp.Or(d.s.Quorum.Replicas, len(d.s.Nodes)))
	text, short, role := fmt.Sprintf("commit: stored on %d of %d nodes", stored, total), fmt.Sprintf("commit %d/%d", stored, total), style.Good
	switch l := d.s.LeaderNode(); {
	case l == nil || l.Fresh != data.Fresh || l.State == data.StatePromoting:
		text, short, role = "last known commit", "commit", style.Warn
	case l.State == data.StateNoQuorum:
		text, short, role = "commit blocked: no quorum", "blocked", style.Bad
	}
	x := d.clients + d.barLeft + d.scale.commit
	right := d.W - d.zooKeeper - x - 2
	if x >= right || x > len(text) {
		return d.t.Paint(role, component.PadLeft(component.Fit(x-1, text, short)+" ", x)+d.t.Glyphs.Vote)
	}
	return component.Fill("", x) + d.t.Paint(role, d.t.Glyphs.Vote+" "+component.Fit(right, text, short))
}
