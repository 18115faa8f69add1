package timeline

import (
	"fmt"
	"strings"

	"baton/node/adminapi/history"
	"baton/repl/election"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// drawZooKeeper draws the epochs with their winners, and the outages of ZooKeeper. A second row has the voters.
func (d *drawing) drawZooKeeper() {
	if d.heights.zooKeeper == 0 {
		return
	}
	d.addRule("zookeeper")
	rows := d.addLane(Lane{ZooKeeper: true}, d.heights.zooKeeper)
	lane := rows[0]
	lane.label = d.cursor(lane.lane) + "election"
	d.drawSessions(rows)

	columns := d.axis.columns
	for x := range columns {
		lane.plot[x] = d.lookOf(columns[x].ZooKeeper).cell
		if columns[x].ZooKeeper == history.Serving {
			lane.plot[x] = cell{d.glyphs.thick, d.epochRole(columns[x].Epoch)}
		}
	}

	type state struct {
		activity history.Activity
		epoch    uint64
	}
	stateAt := func(x int) state {
		if columns[x].ZooKeeper == history.Serving {
			return state{history.Serving, columns[x].Epoch}
		}
		return state{activity: columns[x].ZooKeeper}
	}
	for _, s := range spans(d, stateAt) {
		st := stateAt(s.from)
		if st.epoch > 0 {
			d.labelEpoch(rows, s)
		} else if st.activity != history.Serving {
			lane.plot.labelSpan(s.indented(), d.lookOf(st.activity).labelRole, activityNames[st.activity]...)
		}
	}
}

// epochRole returns the color of an epoch. Only the current one is bright.
func (d *drawing) epochRole(epoch uint64) style.Role {
	if epoch == d.Snap.Epoch {
		return style.Accent
	}
	return style.Faded
}

// labelEpoch names the epoch of a span, its winner, and the reason if the events of the election are known.
func (d *drawing) labelEpoch(rows []*row, s span) {
	c := &d.axis.columns[s.to-1]
	epoch := fmt.Sprint("epoch ", c.Epoch)
	texts := []string{epoch}
	if c.Winner != "" {
		texts = append([]string{epoch + ": " + c.Winner}, texts...)
	}

	ballots, rule := data.Ballots(d.Snap.Events, c.Epoch)
	reason := reasons[rule]
	switch {
	case c.Winner == "" || reason == "":
	case len(rows) == 1:
		texts = append([]string{texts[0] + " won " + reason}, texts...)
	default:
		var voters []string
		for _, b := range ballots {
			voters = append(voters, b.Node)
		}
		because := c.Winner + " won because " + rule.Explain()
		reasons := []string{because, c.Winner + " won " + reason, "won " + reason}
		if len(voters) > 1 {
			reasons = append([]string{strings.Join(voters, ", ") + " voted; " + because}, reasons...)
		}
		rows[1].plot.labelSpan(s.indented(), style.Dim, reasons...)
	}
	rows[0].plot.labelSpan(s.indented(), d.epochRole(c.Epoch), texts...)
}

// reasons completes the words "n1 won" for each rule of the election.
var reasons = map[election.Rule]string{
	election.RuleNewestEpoch: "by newest log",
	election.RuleLongestLog:  "by longest log",
	election.RuleSitOut:      "by newest log",
	election.RuleTransfer:    "by transfer",
	election.RuleReachable:   "by tie-break",
	election.RuleWeight:      "by tie-break",
	election.RuleJoinOrder:   "by tie-break",
}

// drawSessions writes the number of ZooKeeper sessions beside the lane. A second row names the nodes without one.
func (d *drawing) drawSessions(rows []*row) {
	s, t := d.Snap, d.Theme
	var missing []string
	for i := range s.Nodes {
		if s.Nodes[i].Member == nil {
			missing = append(missing, s.Nodes[i].ID)
		}
	}
	sessions := fmt.Sprintf("%d of %d sessions", len(s.Nodes)-len(missing), len(s.Nodes))
	switch {
	case s.Health == data.HealthStarting || s.Health == data.HealthUnknown:
	case s.ZooKeeperUnobserved() && !s.ConnectsToZooKeeper():
		rows[0].figure = t.Paint(style.Dim, "unknown")
	case s.ZooKeeperUnobserved():
		rows[0].figure = t.Paint(style.Warn, "no answer")
	case !s.ZooKeeperUp():
		rows[0].figure = t.Paint(style.BadBadge, " DOWN ")
	case len(missing) == 0:
		rows[0].figure = sessions
	default:
		rows[len(rows)-1].figure = t.Paint(style.Dim, component.Fit(d.figureWidth-1, "none for "+strings.Join(missing, ", "), ""))
		rows[0].figure = t.Paint(style.Warn, sessions)
	}
}
