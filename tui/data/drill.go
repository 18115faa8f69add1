package data

import (
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/pkg/textfmt"
)

// drillGrace is the time that a node may need to start after a drill. A node that is later counts as failed.
const drillGrace = 15 * time.Second

// Drill describes a node that was killed on request, and that starts again by itself.
type Drill struct {
	Left time.Duration // time until the node starts; 0 if it is starting now
}

// drillOf returns the drill that keeps a node down, or nil if there is none. A node announces a drill with its
// last event.
func (s *Snapshot) drillOf(n *Node) *Drill {
	if n.Fresh == Fresh || n.SeenAt.IsZero() || n.Startup != nil {
		return nil
	}
	for _, e := range slices.Backward(s.Events) {
		if e.Node != n.ID || e.Kind != adminapi.KindStopping {
			continue
		}
		delay, err := time.ParseDuration(e.Fields["delay"])
		isDrill := err == nil && e.Fields["reason"] == adminapi.CauseKill
		fromEarlierProcess := e.At.Add(n.clockOffset()).Before(n.Status.StartedAt) // events use the console's clock
		if !isDrill || fromEarlierProcess {
			return nil
		}
		left := e.At.Add(delay).Sub(s.At)
		if left < -drillGrace {
			return nil
		}
		return &Drill{Left: max(0, left)}
	}
	return nil
}

// seconds returns the time left, rounded up to a second.
func (d *Drill) seconds() string { return textfmt.CoarseDuration(d.Left + time.Second - 1) }

// Return says when the node returns, such as "back in 7s".
func (d *Drill) Return() string {
	if d.Left == 0 {
		return "starting"
	}
	return "back in " + d.seconds()
}

// String describes the drill as a phrase that follows the node's ID.
func (d *Drill) String() string {
	if d.Left == 0 {
		return "killed for a drill; starting again"
	}
	return "killed for a drill; starts again in " + d.seconds()
}

// explainDrills replaces the cause and the remedy in the problems of nodes that are down for a drill.
func (s *Snapshot) explainDrills() {
	for i := range s.Problems {
		p := &s.Problems[i]
		n := s.NodeByID(p.Name)
		if p.Object == health.OnNode && n != nil && n.Drill != nil {
			p.Cause = n.Drill.String()
			p.Remedy = "Wait. The node starts again by itself."
			p.Command = ""
		}
	}
}
