package overview

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// treePane draws the election state stored in ZooKeeper.
func (v view) treePane(w, h int) []string {
	up := v.s.ZooKeeperUp()
	mark := v.t.Paint(style.Good, v.t.Glyphs.Leader+" up")
	if !up {
		mark = v.t.Paint(style.Bad, v.t.Glyphs.Down+" down")
	}
	box := component.Box{Title: v.paintTitle("zookeeper") + " " + mark, Right: v.t.Paint(style.Dim, v.s.Tree.Path), Focus: v.hasFocus(paneTree)}
	if t := v.s.Tree; t.SessionMS > 0 {
		box.Footer = v.t.Paint(style.Dim, "session "+textfmt.Seconds(float64(t.SessionMS)/1000))
	}
	switch {
	case v.s.Tree.At.IsZero() && !v.s.Tree.Derived && v.s.Tree.Error == "":
		box.Title = v.paintTitle("zookeeper") + " " + v.t.Paint(style.Warn, v.t.Glyphs.Unknown)
	case !up:
		box.Footer = v.t.Paint(style.Warn, component.Fit(w-6, "failover unavailable; the leader keeps serving", "failover unavailable", "no failover"))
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
		for _, l := range v.wrapLimited(data.CauseFirst(t.Error), w, max(1, h-1-len(t.Members))) {
			lines = append(lines, v.t.Paint(style.Dim, l))
		}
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
	for _, text := range v.forecastLines() {
		part := textfmt.Wrap(text, w)
		if !v.tall || len(lines)+len(part) > h {
			break
		}
		lines = append(lines, part...)
	}
	return lines
}

// forecastCache caches the prediction of the next leader. It is recomputed once a second, and when
// the leader, health or quorum changes.
type forecastCache struct {
	at     time.Time
	leader string
	health data.Health
	have   int
	lines  []string
}

func (v view) forecastLines() []string {
	s, o := v.s, &v.Page.forecastCache
	if o.leader == s.Leader && o.health == s.Health && o.have == s.Quorum.Have && s.At.Sub(o.at).Abs() < time.Second {
		return o.lines
	}
	*o = forecastCache{at: s.At, leader: s.Leader, health: s.Health, have: s.Quorum.Have}
	if next, _ := s.NextLeader(); next != "" {
		o.lines = append(o.lines, next+".")
	}
	if q := s.Quorum; q.Size > 0 {
		o.lines = append(o.lines, fmt.Sprintf("An election needs %d of %d nodes. The newest log wins. Tie-breaks: weight, then join order.", q.Size, q.Replicas))
	}
	return o.lines
}

// clusterLine returns the epoch, election phase and leader from the cluster's persistent znode.
func (v view) clusterLine(w int) string {
	t := v.s.Tree
	if t.At.IsZero() {
		return v.t.Paint(style.Dim, "no data from ZooKeeper yet")
	}
	phase := t.Phase
	if phase == "" && !t.Derived {
		phase = "no election yet"
	}
	epoch := "epoch " + strconv.FormatUint(t.Epoch, 10)
	leader := ""
	if t.Leader != "" && phase != "sealing" {
		leader = v.t.Paint(style.Good, t.Leader)
	}
	if phase == "sealing" {
		phase = v.t.Paint(style.Accent, phase)
	}
	old := ""
	if age := v.s.At.Sub(t.At); age > 2*time.Second || !v.s.ZooKeeperUp() {
		old = v.t.Paint(style.Warn, "read "+textfmt.Seconds(math.Max(0, age.Seconds()))+" ago")
	}
	return component.FitSpread(w, [2]string{"cluster  " + epoch + " " + phase + " " + leader, old}, [2]string{epoch + " " + phase + " " + leader, old}, [2]string{epoch + " " + phase, old})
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
