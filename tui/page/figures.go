package page

import (
	"time"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
)

// NodeColumnWidth is the largest width of a node ID in a table, in cells.
const NodeColumnWidth = 12

// NodeColumn returns a table column that is wide enough for the IDs of the nodes, up to [NodeColumnWidth].
func NodeColumn(s *data.Snapshot) component.Column {
	c := component.Column{Title: "NODE", Width: len("NODE")}
	for i := range s.Nodes {
		c.Width = max(c.Width, min(component.Width(s.Nodes[i].ID), NodeColumnWidth))
	}
	return c
}

// ShortID shortens a node ID to at most w cells. It omits the middle of the ID, unless that makes it equal to another
// node's ID. It then keeps the part in which the two differ.
func (f Frame) ShortID(id string, w int) string {
	ellipsis := f.Theme.Glyphs.Ellipsis
	short := component.CutMiddle(id, w, ellipsis)
	for i := range f.Snap.Nodes {
		other := f.Snap.Nodes[i].ID
		if other == id || component.CutMiddle(other, w, ellipsis) != short {
			continue
		}
		common := 0
		for common < min(len(id), len(other)) && id[common] == other[common] {
			common++
		}
		omitted := component.Prefix(id, max(0, common-w/2))
		if omitted == "" {
			return component.Cut(id, w, ellipsis)
		}
		return component.Cut(ellipsis+id[len(omitted):], w, ellipsis)
	}
	return short
}

// NormalLatency is the duration of a request below which screens do not show the exact value, because it
// changes with every request.
const NormalLatency = 100 * time.Millisecond

// OldestText formats the age of the oldest of count waiting messages, which leave at the given rate per
// second. It gives no fractions of a second, because they change with every message.
func OldestText(count uint64, rate float64, oldestMS int64) string {
	switch {
	case count == 0 && !data.InTransit(rate, oldestMS):
		return "–"
	case oldestMS < time.Second.Milliseconds():
		return "<1s"
	}
	return textfmt.CoarseDuration(time.Duration(oldestMS) * time.Millisecond)
}
