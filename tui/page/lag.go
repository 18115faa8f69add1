package page

import (
	"math"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// LagFloor is the minimum scale of a lag chart, in bytes. Smaller lags are normal under load.
const LagFloor = 64 << 10

// Thresholds at which a lag is shown as a warning or as an error.
const (
	lagWarnSeconds = 1
	lagBadSeconds  = 10
	lagBadBytes    = 64 << 20
)

// LagRole returns the color role for the node's replication lag.
func LagRole(n *data.Node) style.Role {
	switch {
	case math.IsNaN(n.LagBytes):
		return style.Dim
	case n.LagBytes >= lagBadBytes, n.LagBytes > LagFloor && n.LagSeconds >= lagBadSeconds:
		return style.Bad
	case n.LagBytes > LagFloor, n.LagBytes > 0 && n.LagSeconds >= lagWarnSeconds:
		return style.Warn
	}
	return style.Follow
}

// LagTrend returns an arrow that shows whether the lag is rising or falling. A lag below the
// warning threshold is always shown as flat.
func LagTrend(t style.Theme, n *data.Node, recent []float64) string {
	if role := LagRole(n); role == style.Warn || role == style.Bad {
		switch component.Trend(recent) {
		case 1:
			return t.Paint(role, t.Glyphs.Up)
		case -1:
			return t.Paint(style.Good, t.Glyphs.DownArrow)
		}
	}
	return t.Paint(style.Dim, t.Glyphs.Flat)
}
