package page

import (
	"slices"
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

// ShortID shortens a node ID to at most w cells, so that it differs from the short IDs of the other nodes.
func (f Frame) ShortID(id string, w int) string { return f.ShortName(id, NodeIDs(f.Snap), w) }

// ShortName shortens a name to at most w cells, so that it differs from the short forms of the other names in a list.
func (f Frame) ShortName(name string, list []string, w int) string {
	if component.Width(name) <= w {
		return name
	}
	names := append(slices.Clip(list), name)
	return component.CutDistinct(names, w, f.Theme.Glyphs.Ellipsis, component.CutMiddle)[len(list)]
}

// NodeIDs returns the IDs of s.Nodes, in the same order.
func NodeIDs(s *data.Snapshot) (ids []string) {
	for i := range s.Nodes {
		ids = append(ids, s.Nodes[i].ID)
	}
	return ids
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
