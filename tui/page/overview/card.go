package overview

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// renderCard draws the card of the node with index i.
func (v view) renderCard(i, w, h int) []string {
	n := &v.s.Nodes[i]
	box := component.Box{Title: v.paintTitle(n.ID), Pad: v.tall, Focus: v.hasFocus(paneNode) && v.node == i}
	if !box.Focus {
		switch _, role := page.StateStyle(v.t, n.State); {
		case role == style.Bad:
			box.Alarm = style.Bad
		case n.State == data.StatePaused, n.State == data.StateUnknown:
			box.Alarm = style.Warn
		}
	}
	inner := box.Inner(w)
	var lines []string
	switch {
	case n.State == data.StateDown, n.State == data.StatePaused, n.State == data.StateUnknown:
		lines = v.unreachableCard(n, inner)
	case v.tall:
		lines = v.tallCard(n, inner)
	default:
		lines = v.shortCard(n, inner)
	}
	return box.Render(v.t, lines, w, h)
}

func (v view) stateLine(n *data.Node, right string, w int) string {
	g, role := page.StateStyle(v.t, n.State)
	left := v.t.Paint(role, g) + " " + v.t.Paint(style.Strong, v.t.Paint(role, n.State.Label()))
	detail := n.Detail()
	switch {
	case n.State == data.StateSealed:
		detail = fmt.Sprintf("epoch %d", n.Status.Sealed)
	case n.State == data.StateElected:
		detail = v.t.Glyphs.Arrow + " taking over"
	}
	if n.State == data.StateUnknown && !n.SeenAt.IsZero() {
		detail = textfmt.Duration(v.s.At.Sub(n.SeenAt).Round(100 * time.Millisecond))
	}
	if detail != "" {
		if n.NoSession {
			role = style.Warn
		}
		left += " " + v.t.Paint(role, detail)
	}
	left += v.staleMark(n)
	return component.FitSpread(w, [2]string{left, v.t.Paint(style.Dim, right)}, [2]string{left, ""})
}

// staleMark returns a warning with the age of the node's status, or "" if the status is current.
func (v view) staleMark(n *data.Node) string {
	if n.Fresh != data.Stale || n.State == data.StateDown || n.State == data.StatePaused {
		return ""
	}
	return v.t.Paint(style.Warn, " stale "+textfmt.Seconds(v.s.At.Sub(n.SeenAt).Seconds()))
}

func (v view) shortCard(n *data.Node, w int) []string {
	st := n.Status
	pid := "pid " + strconv.Itoa(pidOf(n))
	lines := []string{v.stateLine(n, formatUptime(n, v.s.At), w), v.positionLine(n, w)}
	switch {
	case n.State.Leads():
		lines = append(lines, component.FitSpread(w,
			[2]string{fmt.Sprintf("conn %d  subs %d", st.Clients.Connections, st.Clients.Subscriptions), pid},
			[2]string{fmt.Sprintf("conn %d", st.Clients.Connections), pid}))
	case n.State == data.StateCatchingUp || n.State == data.StateInSync || n.State == data.StateLagging:
		lines = append(lines, v.syncBar(n, w))
	default:
		if why := v.reasonLines(n, w, 2); len(why) > 1 {
			return append(lines, why...)
		}
		lines = append(lines, v.reasonLine(n, w))
	}
	return append(lines, v.loadLine(n, w))
}

func (v view) tallCard(n *data.Node, w int) []string {
	st := n.Status
	lines := []string{
		v.stateLine(n, component.Fit(20, formatUptime(n, v.s.At)+"  pid "+strconv.Itoa(pidOf(n)), "pid "+strconv.Itoa(pidOf(n))), w),
		v.positionLine(n, w),
	}
	switch {
	case n.State.Leads() && (n.ID != v.s.Leader || n.State == data.StateHalted): // the traffic charts belong to the serving leader
		why := v.reasonLines(n, w, 4)
		if n.Status.Reason == "" && n.ID != v.s.Leader {
			why = component.Paragraph(v.t, style.Warn, "", fmt.Sprintf("replaced in epoch %d; cannot confirm sends", v.s.Epoch), w)
		}
		lines = append(lines, append(why, make([]string, 4)...)[:4]...)
	case n.State.Leads():
		lines = append(lines,
			component.Spread("in  "+v.paintSpark(v.s.InRate, w-14, style.Good), formatRate(n.InRate), w),
			component.Spread("out "+v.paintSpark(v.s.OutRate, w-14, style.Follow), formatRate(n.OutRate), w),
			component.FitSpread(w, [2]string{"stomp " + st.Addresses.Stomp, "repl " + st.Addresses.Repl}, [2]string{"stomp " + st.Addresses.Stomp, ""}),
			component.Spread(fmt.Sprintf("connections %d", st.Clients.Connections), fmt.Sprintf("subscriptions %d", st.Clients.Subscriptions), w))
	case n.State.Follows() && component.Width(n.Status.Reason) > w: // the reason replaces the charts
		why := v.reasonLines(n, w, 3)
		lines = append(append(lines, v.linkLine(n, w)), append(why, "", "")[:3]...)
	case n.State.Follows():
		lines = append(lines, v.syncBar(n, w), v.linkLine(n, w),
			component.Spread("lag "+v.t.Paint(page.LagRole(n), strings.Join(component.Chart(v.t, lastValues(n.Lag, sparkSpan), max(0, w-14), 1, page.LagFloor), "")), component.Bytes(n.LagBytes), w),
			v.reasonLine(n, w))
	default:
		room := 4
		if n.Status.Link != nil {
			lines, room = append(lines, v.linkLine(n, w)), 3
		}
		why := v.reasonLines(n, w, room)
		lines = append(lines, append(why, make([]string, room-len(why))...)...)
	}
	return append(lines, v.loadLine(n, w))
}

// unreachableCard returns the card of a node that does not respond, with its last known state.
func (v view) unreachableCard(n *data.Node, w int) []string {
	st, p := n.Status, n.Process
	old := func(s string) string { return v.t.Paint(style.Dim, s) }
	ago := ""
	if p != nil {
		ago = textfmt.Duration(v.Now.Sub(p.Since).Truncate(10*time.Millisecond)) + " ago"
	}
	lines := []string{v.stateLine(n, ago, w)}
	switch {
	case p != nil:
		what := p.Exit
		if p.State == data.ProcessPaused {
			what = component.Fit(w, "process frozen by SIGSTOP", "frozen by SIGSTOP", "frozen")
		}
		lines = append(lines, component.Cut(what, w, v.t.Glyphs.Ellipsis))
	case n.Error != "":
		rows := 2
		if v.tall {
			rows = 4
		}
		lines = append(lines, v.wrapLimited(data.CauseFirst(n.Error), w, rows)...)
	default:
		lines = append(lines, "address unknown")
	}
	if !n.SeenAt.IsZero() {
		lines = append(lines, old(component.FitSpread(w,
			[2]string{"last pos " + component.Grouped(st.Positions.Append), "epoch " + strconv.FormatUint(st.Epoch, 10)},
			[2]string{"last pos " + component.Grouped(st.Positions.Append), ""})))
	}
	if k := v.Hints.ActionMenu; k != "" && p != nil {
		verb := "start the node"
		if p.State == data.ProcessPaused {
			verb = "resume the node"
		}
		lines = append(lines, old(component.Fit(w, "press "+k+" to "+verb, k+"  "+verb)))
	} else if n.Member != nil {
		lines = append(lines, old(component.Fit(w, "ZooKeeper session "+n.Member.Session+" is active", "session "+n.Member.Session+" active", "session active")))
	}
	return lines
}

// positionLine returns the log position, with the message rate of a leader or the lag of a
// follower.
func (v view) positionLine(n *data.Node, w int) string {
	right := ""
	switch {
	case n.State.Leads():
		right = formatRate(n.InRate) + " in"
		if n.ByteRate >= 0 && w > 40 {
			right = "+" + component.Bytes(n.ByteRate) + "/s   " + right
		}
	case n.State.Follows():
		right = v.t.Paint(page.LagRole(n), "lag "+lagText(n))
	case n.State == data.StateElected:
		right = v.t.Paint(style.Accent, "newest")
	}
	pos := v.formatPosition(n)
	return component.FitSpread(w, [2]string{"position " + pos, right}, [2]string{"pos " + pos, right}, [2]string{pos, right})
}

// formatPosition formats the node's last log position. It appends "?" if the value is stale.
func (v view) formatPosition(n *data.Node) string {
	if n.SeenAt.IsZero() {
		return "–"
	}
	pos := component.Grouped(n.Status.Positions.Append)
	if n.Fresh != data.Fresh {
		return pos + "?"
	}
	return pos
}

// syncBar draws a progress bar for a follower. The bar shows the catch-up progress, or otherwise
// the follower's log position relative to the leader's.
func (v view) syncBar(n *data.Node, w int) string {
	if f := n.Follower; f != nil && f.CatchUp != nil && f.CatchUp.To > f.CatchUp.From {
		c := f.CatchUp
		share := min(1, float64(c.Done-min(c.Done, c.From))/float64(c.To-c.From))
		text := strings.TrimRight(fmt.Sprintf(" %2.0f%% %s", math.Floor(share*100), page.TimeLeft(n)), " ")
		if w > 40 && c.Rate > 0 {
			text += "  " + component.Bytes(c.Rate) + "/s"
		}
		return component.Bar(v.t, style.Warn, share, w-component.Width(text)) + text
	}
	share, text, role := 0.0, " –", style.Dim
	if l := v.s.LeaderNode(); l != nil && !math.IsNaN(n.LagBytes) {
		if end := float64(l.Status.Positions.Append); end > 0 {
			share = math.Max(0, 1-n.LagBytes/end)
		}
		text, role = fmt.Sprintf(" %2.0f%%", math.Floor(share*100)), style.Warn
	}
	if n.State == data.StateInSync {
		share, text, role = 1, " 100%", style.Follow
	}
	return component.Bar(v.t, role, share, w-component.Width(text)) + text
}

func (v view) linkLine(n *data.Node, w int) string {
	l := n.Status.Link
	switch {
	case l == nil:
		return v.t.Paint(style.Dim, "not connected to a leader")
	case !l.Connected:
		return component.FitSpread(w, [2]string{v.t.Paint(style.Bad, "link to "+l.Leader+" down"), l.Error}, [2]string{v.t.Paint(style.Bad, "link to "+l.Leader+" down"), ""})
	}
	rtt := "last contact " + textfmt.Duration(time.Duration(l.LastHeardMS)*time.Millisecond) + " ago"
	if n.Follower != nil {
		rtt = fmt.Sprintf("ack in %.1f ms", n.Follower.RTTMillis)
	}
	return component.Spread("link "+v.t.Glyphs.Left+" "+l.Leader+" "+v.t.Paint(style.Good, "ok"), rtt, w)
}

// reasonLines is like reasonLine, but wraps the text to a limited number of lines.
func (v view) reasonLines(n *data.Node, w, room int) (out []string) {
	for _, l := range v.fitReason(n, w, room) {
		out = append(out, v.t.Paint(style.Warn, l))
	}
	if len(out) == 0 {
		return []string{v.reasonLine(n, w)}
	}
	return out
}

// clauseEnd matches the places at which a reason can be shortened to a complete statement.
var clauseEnd = regexp.MustCompile(`; |: | \(|, `)

// fitReason wraps the reason that a node reports, and drops trailing clauses until it fits. It
// returns nil if the caller should show the default text for the node's state instead.
func (v view) fitReason(n *data.Node, w, room int) []string {
	reason := n.Status.Reason
	if reason == "" {
		return nil
	}
	for _, end := range slices.Backward(append(clauseEnd.FindAllStringIndex(reason, -1), []int{len(reason)})) {
		text := reason[:end[0]]
		if lines := textfmt.Wrap(text, w); len(lines) <= room && strings.Count(text, "(") == strings.Count(text, ")") {
			return lines
		}
	}
	if n.Status.Role == adminapi.RoleElecting && v.s.Health == data.HealthFailover {
		return nil // during a failover, the default text says more than a truncated reason
	}
	return v.wrapLimited(reason, w, room)
}

// wrapLimited wraps text to a limited number of lines and truncates the last line.
func (v view) wrapLimited(text string, w, room int) []string {
	lines := textfmt.Wrap(text, w)
	if len(lines) > room {
		lines = append(lines[:room-1:room-1], component.Cut(strings.Join(lines[room-1:], " "), w, v.t.Glyphs.Ellipsis))
	}
	return lines
}

// reasonLine returns the explanation that the node reports for its state, or a default text.
func (v view) reasonLine(n *data.Node, w int) string {
	switch reason := v.fitReason(n, w, 1); {
	case len(reason) > 0:
		return v.t.Paint(style.Warn, reason[0])
	case n.Member != nil && n.Member.Suspect > 0:
		return v.t.Paint(style.Warn, component.Fit(w, fmt.Sprintf("suspects the leader of epoch %d", n.Member.Suspect), "suspects its leader"))
	case n.State.Follows() && n.Follower != nil && !n.Follower.Voter:
		return v.t.Paint(style.Warn, component.Fit(w, "learner: not yet part of the quorum", "learner (no vote)"))
	case n.State.Follows() && n.Follower != nil:
		flushed := "on disk " + component.Grouped(n.Follower.Flushed)
		return component.FitSpread(w, [2]string{flushed, "sent " + component.Grouped(n.Follower.Next)}, [2]string{flushed, ""})
	case n.State == data.StateElected, n.State == data.StatePromoting:
		return v.t.Paint(style.Accent, component.Fit(w, "committing the epoch's first record", "committing 1st record"))
	case n.State == data.StateElecting, n.State == data.StateSealed, n.State == data.StateWaiting:
		return v.t.Paint(style.Dim, component.Fit(w, "waiting for a leader to be elected", "waiting for a leader"))
	}
	return ""
}

func (v view) loadLine(n *data.Node, w int) string {
	pr := n.Status.Process
	if n.SeenAt.IsZero() {
		return ""
	}
	cpu, rss := "cpu "+formatPercent(n.CPU), "rss "+component.BytesShort(float64(pr.RSSBytes))
	disk := ""
	if pr.DiskTotal > 0 {
		disk = fmt.Sprintf("disk %.0f%%", 100*(1-float64(pr.DiskFree)/float64(pr.DiskTotal)))
	}
	store := "store " + component.BytesShort(float64(pr.StoreBytes))
	line := component.Fit(w, cpu+"   "+rss+"   "+store+"   "+disk, cpu+"  "+rss+"  "+disk, cpu+" "+rss+" "+disk, cpu+"  "+rss, cpu)
	if n.Fresh != data.Fresh {
		return v.t.Paint(style.Dim, line)
	}
	return line
}

func (v view) paintSpark(values []float64, w int, role style.Role) string {
	return v.t.Paint(role, component.SparkLow(v.t, lastValues(values, sparkSpan), max(0, w)))
}

// sparkSpan is the number of samples in a sparkline: one minute at 4 Hz.
const sparkSpan = 240

func lastValues(values []float64, n int) []float64 { return values[max(0, len(values)-n):] }

func formatUptime(n *data.Node, now time.Time) string {
	if n.Status.StartedAt.IsZero() {
		return ""
	}
	up := now.Sub(n.Status.StartedAt)
	if up < time.Minute {
		return "up " + textfmt.Seconds(max(0, up.Truncate(time.Second).Seconds()))
	}
	return "up " + textfmt.Duration(up)
}

func pidOf(n *data.Node) int {
	if n.Process != nil && n.Process.PID > 0 {
		return n.Process.PID
	}
	return n.Status.PID
}

func lagText(n *data.Node) string {
	if n.State.Leads() {
		return ""
	}
	return component.Bytes(n.LagBytes)
}

func formatRate(v float64) string {
	if v < 0 || math.IsNaN(v) {
		return "–/s"
	}
	return component.Short(v) + "/s"
}

func formatPercent(v float64) string {
	if v < 0 {
		return "–"
	}
	return fmt.Sprintf("%.0f%%", v)
}
