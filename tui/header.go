package tui

import (
	"cmp"
	"fmt"
	"strings"

	"baton/node/admin/problem"
	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// renderHeader draws the first line, with the health, quorum, rates and time of the cluster. It omits
// less important parts on narrow terminals.
func (m *Model) renderHeader() string {
	s, t := m.ctx.Snap, m.ctx.Theme
	name := " " + component.Cut(s.Cluster, 20, t.Glyphs.Ellipsis) + "  " + m.modeBadge()
	left := " " + t.Paint(style.Strong, "baton") + " " + name
	g, label, role := describeHealth(t, s)
	health := t.Paint(role, g) + " " + t.Paint(style.Strong, t.Paint(role, label))
	quorum := formatQuorum(s)
	if !s.Quorum.OK && s.Health != data.HealthUndetermined {
		quorum = t.Paint(style.Bad, quorum)
	}
	rates, short := formatRates(m.ctx.Frame)
	epoch, clock := fmt.Sprintf("epoch %d", s.Epoch), s.At.Format("15:04:05")
	end := m.playback.Badge()
	extra := ""
	if l := s.LeaderNode(); l != nil && l.Status.Sync != "" {
		extra = "   sync " + l.Status.Sync
	}
	zk := t.Paint(style.Good, t.Glyphs.Leader)
	if s.ZooKeeperUnobserved() {
		zk = t.Paint(style.Warn, t.Glyphs.Unknown)
	} else if !s.ZooKeeperUp() {
		zk = t.Paint(style.Bad, t.Glyphs.Down)
	}
	extra += "   zookeeper " + zk
	title := m.router.currentState().Title
	return component.FitSpread(m.w,
		[2]string{left + "  " + health + "   " + quorum + extra + "   " + title, rates + "   " + epoch + "   " + clock + end},
		[2]string{left + "  " + health + "  " + quorum + strings.ReplaceAll(extra, "   ", "  ") + "  " + title, rates + "  " + epoch + "  " + clock + end},
		[2]string{left + "  " + health + "   " + quorum + extra, rates + "   " + epoch + "   " + clock + end},
		[2]string{left + "  " + health + "  " + quorum, short + "  " + epoch + "  " + clock + end},
		[2]string{left + "  " + health + "  " + quorum, short + "  " + clock + end},
		[2]string{left + "  " + health + "  " + quorum, clock + end},
		[2]string{name + "  " + health + "  " + quorum, clock + end},
		[2]string{name + "  " + health + "  " + quorum, strings.TrimSpace(end)},
		[2]string{" " + m.modeBadge() + "  " + health + "  " + quorum, strings.TrimSpace(end)},
		[2]string{" " + health + "  " + quorum, clock + end},
		[2]string{" " + health + "  " + quorum, strings.TrimSpace(end)},
		[2]string{" " + health, strings.TrimSpace(end)})
}

// describeHealth returns the symbol, text and color of the cluster's health. If replication is healthy
// but there are problems, the text is their number.
func describeHealth(t style.Theme, s *data.Snapshot) (glyph, label string, role style.Role) {
	glyph, role = page.HealthStyle(t, s.Health)
	if s.Health == data.HealthHealthy && len(s.Problems) > 0 {
		return "!", strings.ToUpper(textfmt.Count(problem.Total(s.Problems), "problem")), page.SeverityRole(s.Problems[0].Severity)
	}
	return glyph, s.Health.Label(), role
}

// formatQuorum returns the number of replicas that are in sync. Without a leader, it returns the
// number of nodes that can take part in an election.
func formatQuorum(s *data.Snapshot) string {
	q, state := s.Quorum, "in sync"
	if s.Health == data.HealthUndetermined {
		return "quorum unknown"
	}
	if q.Replicas == 0 {
		return textfmt.Count(q.Have, "member")
	}
	if !s.QuorumKnown {
		state = "available"
	}
	return fmt.Sprintf("%s %d/%d (%d required)", state, q.Have, q.Replicas, q.Size)
}

// formatRates returns the leader's message rates, or the elapsed time during a failover.
func formatRates(f page.Frame) (long, short string) {
	s, t := f.Snap, f.Theme
	if r := s.ActiveFailover(); r != nil {
		text := t.Paint(style.Bad, "failover "+textfmt.Duration(max(0, f.Now.Sub(r.Fault))))
		return text, text
	}
	l := s.LeaderNode()
	if l == nil || l.InRate < 0 {
		return "–/s in   –/s out", "–/s"
	}
	in := component.Short(l.InRate) + "/s"
	return in + " in   " + component.Short(max(0, l.OutRate)) + "/s out", in
}

// modeBadge shows whether the cluster is launched, attached or recorded, and whether it is read-only.
func (m *Model) modeBadge() string {
	t := m.ctx.Theme
	switch {
	case m.ctx.Live.Playback != nil:
		return t.Paint(style.AccentBadge, "[recording]")
	case m.cfg.ReadOnly && m.cfg.Launched:
		return t.Paint(style.AccentBadge, "[READ ONLY]")
	case m.ctx.ReadOnly != "":
		return t.Paint(style.AccentBadge, "[attached READ ONLY]")
	case m.cfg.Launched:
		return t.Paint(style.Dim, "[launched]")
	}
	return t.Paint(style.AccentBadge, "[attached]")
}

// summaryLine returns the health, leader and quorum in one line, for very small terminals.
func summaryLine(f page.Frame) string {
	s, t := f.Snap, f.Theme
	g, label, role := describeHealth(t, s)
	if s.Health == data.HealthUndetermined {
		return component.Fit(f.W, t.Paint(role, g+" "+label), t.Paint(role, g))
	}
	leader := cmp.Or(s.Leader, "no leader")
	return component.Fit(f.W,
		t.Paint(role, g+" "+label)+" "+leader+fmt.Sprintf(" %d/%d", s.Quorum.Have, s.Quorum.Replicas),
		t.Paint(role, g+" "+label), t.Paint(role, g))
}
