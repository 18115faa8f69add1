package page

import (
	"time"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
)

// NodeColumn returns a table column that is wide enough for the IDs of the nodes, up to 12 cells.
func NodeColumn(s *data.Snapshot) component.Column {
	const maxWidth = 12
	c := component.Column{Title: "NODE", Width: len("NODE")}
	for i := range s.Nodes {
		c.Width = max(c.Width, min(component.Width(s.Nodes[i].ID), maxWidth))
	}
	return c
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
