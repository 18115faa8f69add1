package overview

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// treePane draws the election state stored in ZooKeeper.
func (v view) treePane(w, h int) []string {
	up := v.s.ZooKeeperUp()
	mark := v.t.Paint(style.Good, v.t.Glyphs.Leader+" up")
	if !up {
		mark = v.t.Paint(style.Bad, v.t.Glyphs.Down+" down")
	}
	box := component.Box{Title: v.title("zookeeper") + " " + mark, Right: v.t.Paint(style.Dim, v.s.Tree.Path), Focus: v.focused(paneTree)}
	if t := v.s.Tree; t.SessionMS > 0 {
		box.Footer = v.t.Paint(style.Dim, "session "+component.Seconds(float64(t.SessionMS)/1000))
	}
	switch {
	case v.s.Tree.At.IsZero() && !v.s.Tree.Derived && v.s.Tree.Error == "":
		box.Title = v.title("zookeeper") + " " + v.t.Paint(style.Warn, v.t.Glyphs.Unknown)
	case !up:
		box.Footer = v.t.Paint(style.Warn, component.Fit(w-6, "no failover until it is back; the leader goes on", "no failover until it is back", "no failover"))
		if !box.Focus {
			box.Alarm = style.Warn
		}
	}
	box.Pad = v.tall
	return box.Render(v.t, v.treeLines(box.Inner(w), h-2), w, h)
}

func (v view) treeLines(w, h int) []string {
	t := v.s.Tree
	lines := []string{v.clusterLine(w)}
	if t.Error != "" && h > 5 {
		lines = append(lines, v.t.Paint(style.Dim, component.Cut(t.Error, w, v.t.Glyphs.Ellipsis)))
	}
	room := h - len(lines)
	shown := min(len(t.Members), room)
	if shown < len(t.Members) {
		shown = max(0, room-1)
	}
	for i := range shown {
		m := &t.Members[i]
		branch := v.t.Glyphs.Branch
		if i == len(t.Members)-1 {
			branch = v.t.Glyphs.Last
		}
		lines = append(lines, v.t.Paint(style.Dim, branch)+" "+v.memberLine(m, w-2))
	}
	if rest := len(t.Members) - shown; rest > 0 {
		lines = append(lines, v.t.Paint(style.Dim, fmt.Sprintf("  and %d more", rest)))
	}
	for _, text := range v.rules() {
		part := component.Wrap(text, w)
		if !v.tall || len(lines)+len(part) > h {
			break
		}
		lines = append(lines, part...)
	}
	return lines
}

// forecastCache caches the prediction of the next leader. It is recomputed once a second, and when
// the leader, health or quorum changes.
type outlook struct {
	at     time.Time
	leader string
	health data.Health
	have   int
	lines  []string
}

func (v view) rules() []string {
	s, o := v.s, &v.Page.outlook
	if o.leader == s.Leader && o.health == s.Health && o.have == s.Quorum.Have && s.At.Sub(o.at).Abs() < time.Second {
		return o.lines
	}
	*o = outlook{at: s.At, leader: s.Leader, health: s.Health, have: s.Quorum.Have}
	if s.Health == data.HealthDegraded && s.Trouble != "" {
		o.lines = append(o.lines, "Degraded: "+s.Trouble+".")
	}
	if next, _ := s.Next(); next != "" {
		o.lines = append(o.lines, next+".")
	}
	if q := s.Quorum; q.Size > 0 {
		o.lines = append(o.lines, fmt.Sprintf("%d of %d must seal; the newest log leads, then the weight, then who arrived first.", q.Size, q.Replicas))
	}
	return o.lines
}

// clusterLine returns the epoch, election phase and leader from the cluster's persistent znode.
func (v view) clusterLine(w int) string {
	t := v.s.Tree
	if t.At.IsZero() {
		return v.t.Paint(style.Dim, "the tree was not read yet")
	}
	phase := t.Phase
	if phase == "" && !t.Derived {
		phase = "no election yet"
	}
	epoch := "epoch " + strconv.FormatUint(t.Epoch, 10)
	who := ""
	if t.Leader != "" && phase != "sealing" {
		who = v.t.Paint(style.Good, t.Leader)
	}
	if phase == "sealing" {
		phase = v.t.Paint(style.Accent, phase)
	}
	old := ""
	if age := v.s.At.Sub(t.At); age > 2*time.Second || !v.s.ZooKeeperUp() {
		old = v.t.Paint(style.Warn, "read "+component.Seconds(math.Max(0, age.Seconds()))+" ago")
	}
	return component.FitSpread(w, [2]string{"cluster  " + epoch + " " + phase + " " + who, old}, [2]string{epoch + " " + phase + " " + who, old}, [2]string{epoch + " " + phase, old})
}

// memberLine returns the data that a member has published in its ephemeral znode.
func (v view) memberLine(m *data.Member, w int) string {
	t := v.s.Tree
	name := component.Pad(m.Node, min(12, max(2, v.longestNode())))
	left := v.t.Paint(style.Dim, m.Eid) + " " + name
	right := ""
	switch {
	case t.Phase == "elected" && t.Leader == m.Node:
		left += " " + v.t.Paint(style.Good, v.t.Glyphs.Vote+"elected")
		right = v.sealedText(m)
	case m.Suspect > 0 && m.Sealed <= m.Suspect:
		right = v.t.Paint(style.Warn, fmt.Sprintf("suspects %d", m.Suspect))
	case t.Phase == "sealing" && m.Sealed == t.Epoch:
		right = v.t.Paint(style.Accent, "sealed "+strconv.FormatUint(m.Sealed, 10))
		if m.Position >= 0 {
			right += " @" + component.Grouped(uint64(m.Position))
		}
	default:
		right = v.sealedText(m)
	}
	return component.Spread(left, right, w)
}

func (v view) sealedText(m *data.Member) string {
	if m.Sealed == 0 {
		return ""
	}
	return v.t.Paint(style.Dim, "sealed "+strconv.FormatUint(m.Sealed, 10))
}

func (v view) longestNode() int {
	n := 0
	for i := range v.s.Nodes {
		n = max(n, component.Width(v.s.Nodes[i].ID))
	}
	return n
}

// lagPane draws the replication lag of each follower and the commit latency.
func (v view) lagPane(w, h int) []string {
	box := component.Box{Title: v.title("replication lag") + v.t.Paint(style.Dim, " 60s"), Focus: v.focused(paneLag), Pad: v.tall}
	inner := box.Inner(w)
	var followers []*data.Node
	for i := range v.s.Nodes {
		if n := &v.s.Nodes[i]; n.ID != v.s.Leader {
			followers = append(followers, n)
		}
	}
	tail := v.commitLines(inner, h-2 > len(followers)+1)
	room := max(0, h-2-len(tail))
	each := 1
	if n := len(followers); n > 0 {
		each = max(1, min(4, room/n))
	}
	var lines []string
	for _, n := range followers {
		if len(lines)+each > room {
			break
		}
		lines = append(lines, v.lagRows(n, inner, each)...)
	}
	if len(followers) == 0 {
		lines = append(lines, v.t.Paint(style.Dim, "no followers"))
	}
	for len(lines) < room {
		lines = append(lines, "")
	}
	return box.Render(v.t, append(lines, tail...), w, h)
}

// lagRows draws the lag of one follower as a chart, in bytes, in seconds and as a trend.
func (v view) lagRows(n *data.Node, w, rows int) []string {
	name := component.Pad(n.ID, max(2, min(10, v.longestNode())))
	recent := lastOf(n.Lag, sparkSpan)
	arrow := page.LagTrend(v.t, n, recent)
	figures := component.PadLeft(component.Bytes(n.LagBytes), 8) + component.PadLeft(component.Seconds(n.LagSeconds), 6) + " " + arrow
	role := page.LagRole(n)
	if math.IsNaN(n.LagBytes) {
		figures = v.t.Paint(style.Warn, component.PadLeft(v.noLag(n), 16))
	}
	chart := w - component.Width(name) - component.Width(figures) - 2
	if chart < 4 {
		return []string{component.Spread(name, figures, w)}
	}
	lines := component.Chart(v.t, recent, chart, rows, page.LagFloor)
	out := make([]string, rows)
	top := maxOf(recent)
	for i := range lines {
		left, right := component.Pad("", component.Width(name)), ""
		if i == 0 && rows > 1 && top > 0 {
			right = v.t.Paint(style.Dim, "max "+component.Bytes(top))
		}
		if i == rows-1 {
			left, right = name, figures
		}
		out[i] = left + " " + v.t.Paint(role, lines[i]) + " " + right
	}
	return out
}

func maxOf(values []float64) float64 {
	top := 0.0
	for _, x := range values {
		if x > top { // false for NaN
			top = x
		}
	}
	return top
}

// noLagReason returns the reason why the node's lag is unknown.
func (v view) noLag(n *data.Node) string {
	switch n.State {
	case data.StateDown:
		return "down"
	case data.StatePaused:
		return "paused"
	case data.StateUnknown:
		return "no answer"
	}
	return "not attached"
}

func (v view) commitLines(w int, both bool) []string {
	l := v.s.LeaderNode()
	if l == nil || l.Fresh != data.Fresh {
		return []string{v.t.Paint(style.Warn, "nothing commits: no leader answers")}
	}
	c := l.Status.Counters
	left := fmt.Sprintf("commit p50 %.1f ms  p99 %.1f ms", c.CommitP50, c.CommitP99)
	if q := l.Status.Quorum; l.State == data.StateNoQuorum || !q.OK {
		left = v.t.Paint(style.Bad, "producers wait: no quorum for "+component.Span(time.Duration(c.NoQuorumMS)*time.Millisecond))
	}
	lines := []string{component.FitSpread(w, [2]string{left, l.Status.Sync}, [2]string{left, ""})}
	if both {
		in := rate(l.InRate)
		lines = append(lines, component.Spread("in  "+v.spark(v.s.InRate, w-5-component.Width(in), style.Good), in, w))
	}
	return lines
}
