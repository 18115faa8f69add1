// Package diagram draws a cluster as one picture: the clients at the leader, one log bar per node,
// the replication links, and each node's ZooKeeper session and vote. The overview, the failover
// replay and the lessons all use it.
//
// The picture is a pure function of a snapshot and a size. Its columns, from left to right, are the
// clients, the nodes, the links and ZooKeeper. Each node keeps its rows, whatever its role is.
package diagram

import (
	"strconv"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// Focus names the part of the diagram that has the keyboard focus. The zero value means none.
type Focus struct {
	Node      string // ID of the selected node
	ZooKeeper bool
}

// Height returns the number of rows that the diagram uses for a number of nodes, given at most limit
// rows. If the limit is too small, it returns the minimum, which is one row per node plus two.
func Height(nodes, limit int) int {
	return marginRows + max(1, nodes)*rowsPerNode(nodes, limit)
}

// Render draws the diagram in exactly h rows of at most f.W cells. It omits the nodes that do not fit.
func Render(f page.Frame, h int, focus Focus) []string {
	if h < marginRows+1 || len(f.Snap.Nodes) == 0 {
		return make([]string, max(0, h))
	}
	d := newDrawing(f, h)
	d.focus = focus
	body := component.JoinHorizontal([]int{d.clients, d.nodes, d.links}, d.clientColumn(), d.nodeColumn(), d.linkColumn())
	left := append(append([]string{d.topRow()}, body...), d.commitRow())
	left = append(left, make([]string, h-len(left))...)
	return component.JoinHorizontal([]int{f.W - d.zooKeeper, d.zooKeeper}, left, d.zooKeeperBox(d.shown*d.pitch+marginRows))
}

// FocusAt returns the part of the diagram at cell (x, y). The arguments f and h must match those
// passed to [Render].
func FocusAt(f page.Frame, h, x, y int) Focus {
	g := newGeometry(f.W, h, len(f.Snap.Nodes))
	switch i := (y - 1) / g.pitch; {
	case g.zooKeeper > 0 && x >= f.W-g.zooKeeper:
		return Focus{ZooKeeper: true}
	case y > 0 && i < g.shown:
		return Focus{Node: f.Snap.Nodes[i].ID}
	}
	return Focus{}
}

// Sizes of the drawing, in cells.
const (
	marginRows = 2 // the legend above the nodes, and the commit position below them
	boxedPitch = 4 // minimum rows per node for drawing a border around it
	maxPitch   = 7

	largeWidth     = 120 // minimum width for wide columns
	clientsWidth   = 76  // minimum width for the column of clients
	zooKeeperWidth = 64  // minimum width for the column of ZooKeeper
)

func rowsPerNode(nodes, h int) int { return max(1, min(maxPitch, (h-marginRows)/max(1, nodes))) }

// geometry holds the sizes of the parts of a drawing. A column of width 0 is omitted.
type geometry struct {
	clients, nodes, links, zooKeeper int // column widths
	pitch                            int // rows per node
	shown                            int // number of nodes that fit
}

func newGeometry(w, h, nodes int) geometry {
	g := geometry{pitch: rowsPerNode(nodes, h), links: 4}
	g.shown = max(0, min(nodes, (h-marginRows)/g.pitch))
	switch {
	case w >= largeWidth:
		g.clients, g.links, g.zooKeeper = 16, 14, 28
	case w >= clientsWidth:
		g.clients, g.links, g.zooKeeper = 16, 5, 21
	case w >= zooKeeperWidth:
		g.links, g.zooKeeper = 5, 21
	}
	switch {
	case g.pitch == 1:
		g.clients = 0
	case g.boxed() && w >= largeWidth:
		g.clients = 29
	}
	g.nodes = max(0, w-g.clients-g.links-g.zooKeeper)
	return g
}

func (g geometry) boxed() bool { return g.pitch >= boxedPitch }

// barRow returns the offset of the first row of a node's log bar within the node's rows.
func (g geometry) barRow() int {
	if g.boxed() {
		return 2
	}
	return min(1, g.pitch-1)
}

// drawing holds the input for one picture.
type drawing struct {
	page.Frame
	geometry
	t     style.Theme
	s     *data.Snapshot
	g     glyphs
	focus Focus

	logs     logs
	scale    scale
	election election
	barLeft  int // offset of a bar's first cell within the node column
}

func newDrawing(f page.Frame, h int) *drawing {
	d := &drawing{Frame: f, geometry: newGeometry(f.W, h, len(f.Snap.Nodes)), t: f.Theme, s: f.Snap, g: glyphsOf(f.Theme)}
	d.logs, d.election = logsOf(d.s), latestElection(d.s)
	d.barLeft = 2
	barRight := 1
	switch {
	case d.boxed():
		d.barLeft, barRight = 3, 3
	case d.pitch == 1:
		d.barLeft, barRight = d.longestID()+inlineStateWidth+1, inlineLagWidth+1
	}
	d.scale = newScale(d.logs, max(0, d.nodes-d.barLeft-barRight-1))
	return d
}

// maxIDWidth limits the width of a node ID in the drawing.
const maxIDWidth = 12

func (d *drawing) shortID(id string) string {
	return component.CutMiddle(id, maxIDWidth, d.t.Glyphs.Ellipsis)
}

func (d *drawing) longestID() (w int) {
	for i := range d.s.Nodes {
		w = max(w, component.Width(d.shortID(d.s.Nodes[i].ID)))
	}
	return w
}

// topRow draws the legend of the bars. If there is no column of clients, it draws the clients instead.
func (d *drawing) topRow() string {
	w := d.W - d.zooKeeper - 1
	if hidden := len(d.s.Nodes) - d.shown; hidden > 0 {
		return component.Spread(" "+d.clientRow(), d.t.Paint(style.Warn, "+"+strconv.Itoa(hidden)+" nodes"), w)
	}
	if d.clients == 0 {
		return component.Cut(" "+d.clientRow(), w, d.t.Glyphs.Ellipsis)
	}
	return component.Fill("", d.clients+1) + d.legend(w-d.clients-1)
}

// glyphs holds the symbols that only the diagram uses. Each one is one cell wide.
type glyphs struct {
	record, otherRecord, uncommitted, absent, inTransit string // cells of a log bar
	line, brokenLine, slowLine, clientLine, moving      string // horizontal lines
	upright, brokenUpright, top, tee, bottom            string // the vertical line of the replication links
	left, right                                         string // arrowheads
}

func glyphsOf(t style.Theme) glyphs {
	if t.ASCII {
		return glyphs{"#", "=", "?", ".", "<", "-", ".", "~", "=", "o", "|", ":", "+", "+", "+", "<", ">"}
	}
	return glyphs{"█", "▓", "▒", "·", "«", "─", "╌", "~", "═", "●", "│", "╎", "╮", "┤", "╯", "◀", "▶"}
}
