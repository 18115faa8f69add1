package page

import (
	"time"

	"baton/node/textfmt"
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

// LatencyText formats the duration of a request. It gives only an upper bound below 100 ms, because the
// exact value changes with every request.
func LatencyText(d time.Duration) string {
	if d < 100*time.Millisecond {
		return "<100 ms"
	}
	return textfmt.Duration(d)
}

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
