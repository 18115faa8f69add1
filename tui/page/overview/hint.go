package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// hint returns the line that suggests the next key, or "". A demo leads the user through a tour: kill
// the leader, replay the failover, restart the node, and start the first lesson. Any other
// console shows the security warnings in this line.
func (p *Page) hint(f page.Frame) string {
	t := f.Theme
	key := func(k string) string { return t.Paint(style.Badge, " "+k+" ") }
	if len(f.Replay) > 0 {
		keys := t.Paint(style.Dim, " space pause/play  - slower  + faster")
		if p.ctx.Live.Playback != nil {
			return keys
		}
		return component.FitSpread(f.W, [2]string{
			keys,
			"press " + key("esc") + " to return to the live view ",
		}, [2]string{keys, key("esc") + " live "})
	}
	warnings := securityWarnings(f.Snap)
	if warnings != "" {
		warnings = " " + warnings
	}
	if !f.Snap.Launched || f.Snap.Playback != nil || f.Hints.ActionMenu == "" {
		return t.Paint(style.Warn, component.Cut(warnings, f.W, t.Glyphs.Ellipsis))
	}
	if f.DialogRows > 0 { // the dialog names its own keys
		return ""
	}
	return component.Cut(" "+t.Paint(style.Focus, "Next:")+" "+p.nextStep(f, key), f.W, t.Glyphs.Ellipsis)
}

// securityWarnings returns the warnings about anonymous access and connections without TLS, or "".
func securityWarnings(s *data.Snapshot) string {
	var list []string
	anonymous := false
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Fresh != data.Fresh {
			continue
		}
		anonymous = anonymous || n.Status.Users != nil && n.Status.Users.Anonymous != nil
		text := n.Status.PlaintextWarning()
		if text != "" {
			list = append(list, text)
		}
	}
	if anonymous {
		list = slices.Insert(list, 0, "anonymous access is on")
	}
	return strings.Join(list, "; ")
}

// nextStep returns the instruction for the next step of the tour. The function key styles a key name.
func (p *Page) nextStep(f page.Frame, key func(string) string) string {
	s, r := f.Snap, f.Snap.LastFailover()
	down := slices.IndexFunc(s.Nodes, func(n data.Node) bool { return n.State == data.StateDown })
	returning := slices.IndexFunc(s.Nodes, func(n data.Node) bool {
		return n.State == data.StateStarting || n.State == data.StateProbing || n.State == data.StateCatchingUp || n.State == data.StateLearner
	})
	recovery := "" // what makes an election possible
	if s.Leader == "" && r != nil {
		recovery = s.CurrentForecast().Recovery
	}
	switch {
	case s != p.ctx.Live:
		return "press " + key("L") + " to return to the live view"
	case s.InIncident():
		return "find the cause, repair it with " + key(f.Hints.ActionMenu) + ", and press " + key("7") + " to return to the lesson"
	case s.Lesson != nil && s.Lesson.Name != "":
		return "press " + key("7") + " to continue the lesson"
	case s.ActiveFailover() != nil && s.Quorum.OK && s.ZooKeeperUp():
		return "watch the election"
	case f.Hints.Undo != "" && r != nil && r.Served() && !p.replayed && len(s.Failovers) == 1 && s.Leader != "":
		return "press " + key(f.Hints.Replay) + " to replay the failover in slow motion"
	case recovery != "" && (f.Hints.Undo == "" || !strings.Contains(strings.ToLower(recovery), strings.ToLower(f.Hints.Undo))):
		return "press " + key(f.Hints.ActionMenu) + " to " + recovery
	case down >= 0 && len(s.Nodes) > 1 && f.Hints.Undo == "start "+s.Nodes[down].ID:
		return "press " + key("U") + " to restart " + s.Nodes[down].ID + " and watch it catch up"
	case f.Hints.Undo != "" && s.Health != data.HealthHealthy:
		return "press " + key("U") + " to " + f.Hints.Undo
	case s.Leader == "" && r == nil:
		return "wait for the first election"
	case returning >= 0:
		return "watch the log of " + s.Nodes[returning].ID + " grow until the node is in sync"
	case s.Health != data.HealthHealthy && hasRecentAction(s):
		return "wait for the action to take effect"
	case s.Health != data.HealthHealthy:
		return "press " + key(f.Hints.ActionMenu) + " for the actions that repair the cluster"
	case r != nil && s.Lesson != nil && len(s.Lesson.Book) > 0 && s.Lesson.Book[0].Why != "": // the lesson cannot run on this cluster
		return "press " + key(f.Hints.ActionMenu) + " to try another fault"
	case r != nil:
		return "press " + key("7") + " to start the first lesson"
	case cmp.Or(p.State().Node, s.Leader) != s.Leader:
		return "select the leader " + s.Leader + " with " + key("up") + " or " + key("down") + " to kill it"
	}
	return "press " + key(f.Hints.ActionMenu) + " then " + key("k") + " then " + key("y") + " to kill the leader"
}

// actionDelay is the time within which an action, such as the start of a node, shows its effect.
const actionDelay = 4 * time.Second

func hasRecentAction(s *data.Snapshot) bool {
	return slices.ContainsFunc(s.Events, func(e adminapi.Event) bool {
		return e.Kind == data.KindConsole && s.At.Sub(e.At) < actionDelay
	})
}
