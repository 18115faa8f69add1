package data

import (
	"strings"

	"baton/demo/fault"
	"baton/node/admin/adminapi"
)

// Everything is the target of what is done to the whole cluster.
const Everything = "all"

// ScopeCluster is the reach of verbs that are done to all nodes at once.
const ScopeCluster = fault.ScopeCluster

// Verb is one entry of the table of verbs, with what a Snapshot tells about it.
type Verb struct{ fault.Verb }

// Verbs are those of the table that people are offered, in the order of the menu.
func Verbs() []Verb {
	var out []Verb
	for _, v := range fault.Verbs() {
		if v.Key != "" {
			out = append(out, Verb{v})
		}
	}
	return out
}

// VerbByName finds one of them.
func VerbByName(name string) (Verb, bool) {
	v, ok := fault.FindVerb(name)
	return Verb{v}, ok && v.Key != ""
}

// Aim is what the verb acts on when the menu points at a target.
func (v Verb) Aim(target string) string {
	if v.Scope == ScopeCluster {
		return Everything
	}
	return target
}

// CLI is the command line by which a cluster can be acted on.
type CLI struct {
	Launched bool   // the demo's; else somebody else's, through the nodes' control verbs
	Flags    string // that find the cluster, "" if the defaults do
}

// Command is how another terminal does the same to a target, while leader leads
// ("" if nobody does). "" if there is none.
func (v Verb) Command(c CLI, target, leader string) string {
	words := v.Remote.Command
	switch {
	case c.Launched && v.Scope == ScopeCluster:
		words = []string{"baton", "chaos", v.Name}
	case c.Launched:
		words = []string{"baton", "chaos", v.Name, target}
	case words == nil:
		return ""
	case v.Effect == fault.EffectTransfer && target == leader:
		words = words[:2] // away from it, to whom it chooses
	}
	command := strings.ReplaceAll(strings.Join(words, " "), "TARGET", target)
	return strings.TrimSpace(command + " " + c.Flags)
}

// Done reads from an event which verb was done to what; ok is false for any other
// event.
func Done(e adminapi.Event) (v Verb, target string, ok bool) {
	words := strings.Fields(e.Fields[FieldCommand])
	if e.Kind != KindConsole || len(words) < 3 || words[1] != "chaos" {
		return Verb{}, "", false
	}
	if v, ok = VerbByName(words[2]); !ok {
		return v, "", false
	}
	if v.Scope == ScopeCluster {
		return v, Everything, true
	}
	return v, e.Node, e.Node != ""
}

// Fits says whether the verb can be done to a target as it is now, and if not why.
func (v Verb) Fits(s *Snapshot, target string) (bool, string) {
	if v.Scope == ScopeCluster {
		return v.fitsAll(s)
	}
	n, p := s.NodeByID(target), s.ProcessByName(target)
	if n == nil && v.Scope == fault.ScopeNode {
		return false, "only a node can be the target"
	}
	state := ProcessRunning
	switch {
	case p != nil:
		state = p.State
	case n != nil && n.State == StateDown:
		state = ProcessExited
	}
	switch v.Needs {
	case fault.NeedsPaused:
		return state == ProcessPaused, target + " is not paused"
	case fault.NeedsDown:
		return state == ProcessExited, target + " is running"
	case fault.NeedsNothing:
		return true, ""
	case fault.NeedsInSync:
		return canTransfer(s, n, target)
	case fault.NeedsRunning:
		if state == ProcessPaused {
			return false, target + " is paused: continue it first"
		}
	}
	return state != ProcessExited, target + " is down"
}

// fitsAll says whether what is done to all nodes fits them.
func (v Verb) fitsAll(s *Snapshot) (bool, string) {
	down, paused := 0, ""
	for i := range s.Nodes {
		switch s.Nodes[i].State {
		case StateDown:
			down++
		case StatePaused:
			paused = s.Nodes[i].ID
		}
	}
	switch {
	case v.Needs == fault.NeedsNothing:
		return true, ""
	case v.Needs == fault.NeedsDown:
		return down > 0, "no node is down"
	case paused != "":
		return false, paused + " is paused: continue it first"
	}
	return down < len(s.Nodes), "all nodes are down"
}

func canTransfer(s *Snapshot, n *Node, target string) (bool, string) {
	switch {
	case s.Leader == "":
		return false, "no leader to hand over"
	case n.ID == s.Leader && s.Quorum.Have < 2:
		return false, "no follower is in sync"
	case n.ID == s.Leader || n.State == StateInSync:
		return true, ""
	}
	return false, target + " is not in sync"
}

// Warning is what is said before a verb is done: what is at stake, what is
// expected to happen, and for how long.
func (v Verb) Warning(s *Snapshot, target string) []string {
	if !v.Confirm {
		return nil
	}
	switch {
	case v.Scope == ScopeCluster && v.Effect.TakesDown():
		return s.allAtRisk()
	case v.Scope == ScopeCluster:
		return []string{v.Note}
	}
	f := s.Forecast(v.Name, target)
	out := s.Risk(v.Name, target)
	if s.NodeByID(target) == nil {
		return out
	}
	if len(out) == 0 && v.Effect.TakesDown() {
		out = append(out, f.QuorumText+".")
	}
	if f.Who != "" {
		out = append(out, "Then "+f.Who+".")
	}
	if f.WayOut != "" {
		out = append(out, "The way out: "+f.WayOut+".")
	}
	if f.StallText != "" {
		out = append(out, upper(f.StallText)+".")
	}
	if v.Note != "" {
		out = append(out, v.Note)
	}
	if v.LosesUnsynced {
		out = append(out, s.onPowerLoss(1))
	}
	return out
}

func upper(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}
