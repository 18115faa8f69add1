// Package diagram draws a cluster as one picture: the clients at the leader, the replication links, the
// end of each node's log, and each node's ZooKeeper session and vote. The replication screen, the failover replay
// and the lesson that follows one message use it.
//
// The picture is a pure function of a snapshot and a size. Its columns, from left to right, are the
// clients, the nodes, the links, the logs and ZooKeeper. Each node keeps its rows, whatever its role is.
//
// A cell is the range of the log that the leader wrote in one second, so the cells move to the left once per
// second. A second without writes adds no cell, so an idle cluster is still. All logs share the same cells.
package diagram

import (
	"slices"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// Height returns the number of rows that the diagram uses for a number of nodes, given at most limit
// rows. If the limit is too small, it returns the minimum, which is one row per node plus two.
func Height(nodes, limit int) int {
	r := newRows(nodes, limit)
	return 2*r.margin + max(1, nodes)*r.pitch
}

// Render draws the diagram in exactly h rows of at most f.W cells. It omits the nodes that do not fit. The node
// with the ID focus has the cursor.
func Render(f page.Frame, h int, focus string) []string {
	out := make([]string, max(0, h))
	minHeight := Height(1, 0) // one node, without any spare rows
	if h < minHeight || len(f.Snap.Nodes) == 0 {
		return out
	}
	d := newDrawing(f, h)
	d.focus = focus
	if m := f.Snap.Message(); m != nil {
		copy(out, messageDrawing{d, m}.render(h))
		return out
	}
	widths := []int{d.clients, d.nodes, d.links, d.log}
	body := component.JoinHorizontal(widths, d.clientColumn(), d.nodeColumn(), d.linkColumn(), d.logColumn())
	left := slices.Concat(d.topRows(), body, d.bottomRows())
	widths = []int{d.zooKeeperLeft(), d.zooKeeper}
	copy(out, component.JoinHorizontal(widths, left, d.zooKeeperBox(len(left))))
	return out
}

// drawing holds the input for one picture.
type drawing struct {
	page.Frame
	geometry
	theme  style.Theme
	snap   *data.Snapshot
	glyphs glyphs
	focus  string // ID of the selected node; may be empty

	logs   logs
	scale  scale
	epochs []uint64 // epochs in any log, in ascending order
}

func newDrawing(f page.Frame, h int) *drawing {
	d := &drawing{
		Frame:    f,
		geometry: newGeometry(f, h),
		theme:    f.Theme,
		snap:     f.Snap,
		glyphs:   glyphsOf(f.Theme),
		logs:     logsOf(f.Snap),
	}
	d.scale = newScale(f.Snap, d.logs, d.maxCells)
	d.epochs = d.logs.allEpochs()
	return d
}

func (d *drawing) shortID(id string) string {
	return d.ShortID(id, maxIDWidth)
}

// topRows draws the rows above the nodes: the legend and the epochs, and then the time of each cell. If there is no
// column of clients, the clients precede the times. A margin of one row has only the last row.
func (d *drawing) topRows() []string {
	legend := ""
	if d.hasCells() {
		legend = " " + d.legend(d.logLeft()-3)
	}
	first := component.Fill(legend, d.logLeft()) + d.epochRow()

	w := d.zooKeeperLeft() - 1
	second := component.Fill("", d.logLeft()) + d.timeRow()
	hidden := len(d.snap.Nodes) - d.shown
	clients := " " + d.clientRow()
	switch {
	case hidden > 0:
		second = component.Spread(clients, d.theme.Paint(style.Dim, "+"+textfmt.Count(hidden, "node")), w)
	case d.clients == 0 && component.Width(clients) < d.logLeft():
		second = component.Fill(clients, d.logLeft()) + d.timeRow()
	case d.clients == 0:
		second = component.Cut(clients, w, d.theme.Glyphs.Ellipsis)
	}
	rows := []string{first, second}
	return rows[len(rows)-d.margin:]
}

// bottomRows draws the rows below the nodes: which cells are confirmed, and the messages of each cell.
func (d *drawing) bottomRows() []string {
	if !d.hasCells() {
		return make([]string, d.margin)
	}
	rule, role := d.describeCommit()
	rule = component.Fit(d.titleWidth()-1, rule, "confirmed")
	marks := d.withTitle("", d.theme.Paint(role, rule), d.confirmationRow())

	const title = "messages"
	room := d.logLeft() + d.history - d.gap - len(title) - 3
	note := component.Fit(room, " One cell is one second of writes.", " One cell is one second.", "")
	messages := d.withTitle(d.theme.Paint(style.Dim, note), d.theme.Paint(style.Dim, title), d.messageRow())
	return []string{marks, messages}[:d.margin]
}

func (d *drawing) hasCells() bool { return d.hasLogs() && len(d.scale.cells) > 0 }
