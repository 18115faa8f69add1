package data

import (
	"cmp"
	"slices"
	"strings"

	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
)

// TargetAll is the target of actions that apply to the whole cluster.
const TargetAll = "all"

// ScopeCluster is the scope of actions that apply to all nodes at once.
const ScopeCluster = fault.ScopeCluster

// Verb is an action, such as kill or pause. It adds preconditions and warnings to [fault.Verb].
type Verb struct {
	fault.Verb
	remote *remote // nil for an action on a demo
}

// Verbs returns the actions on a demo, in menu order.
// It omits the faults that have no menu key.
func Verbs() []Verb {
	var out []Verb
	for _, v := range fault.Verbs() {
		if v.Key != "" {
			out = append(out, Verb{Verb: v})
		}
	}
	slices.SortStableFunc(out, func(a, b Verb) int { return cmp.Compare(a.Group, b.Group) })
	return out
}

// VerbByName returns the action with the given name, and reports whether it exists.
// A fault without a menu key does not count as an action.
func VerbByName(name string) (Verb, bool) {
	v, ok := fault.FindVerb(name)
	return Verb{Verb: v}, ok && v.Key != ""
}

// EffectiveTarget returns [TargetAll] for a cluster-wide action, and the given target otherwise.
func (v Verb) EffectiveTarget(target string) string {
	if v.Scope == ScopeCluster {
		return TargetAll
	}
	return target
}

// CLI holds the settings for building baton command lines that address this cluster.
type CLI struct {
	Flags string // flags that locate the cluster; "" if the defaults suffice
	// DemoFlags select a demo in all commands except baton chaos, which takes Flags.
	DemoFlags string
	SendFlags string // replace Flags in baton send, which takes no admin token
}

// Command returns the command line that runs the action on a target. The leader argument is the ID
// of the current leader, or "".
func (v Verb) Command(c CLI, target, leader string) string {
	var command string
	if v.remote == nil {
		command = "baton chaos " + DescribeAction(v.Name, v.EffectiveTarget(target))
	} else {
		command = v.remote.command
		if v.Effect == fault.EffectTransfer && target == leader {
			command = strings.TrimSuffix(command, " --to TARGET") // the leader picks its successor
		}
		command = strings.ReplaceAll(command, "TARGET", target)
	}
	return strings.TrimSpace(command + " " + c.Flags)
}

// ParseActionEvent returns the action and the target of a fault event, or false for other events.
func ParseActionEvent(e adminapi.Event) (v Verb, target string, ok bool) {
	v, ok = VerbByName(e.Fields[FieldAction])
	if !ok || e.Kind != KindConsole {
		return v, "", false
	}
	if v.Scope == ScopeCluster {
		return v, TargetAll, true
	}
	return v, e.Node, e.Node != ""
}

// Applicable reports whether the action can run on the target now. If not, it returns the reason.
func (v Verb) Applicable(s *Snapshot, target string) (bool, string) {
	if fault.IsGroup(target) && v.Scope != ScopeCluster {
		return v.applicableToGroup(s, target)
	}
	if m := s.Message(); m != nil {
		return v.applicableToMessage(m, target)
	}
	ok, why := v.applicableToState(s, target)
	if ok && v.remote != nil {
		if err := v.checkAttached(s, target); err != nil {
			return false, err.Error()
		}
	}
	return ok, why
}

// applicableToGroup reports whether the action can run on all members of a group. If not, it returns the reason.
func (v Verb) applicableToGroup(s *Snapshot, target string) (bool, string) {
	switch {
	case v.remote != nil:
		return false, "a group of nodes is " + DemoOnly
	case !v.TakesGroup() || s.Message() != nil:
		return false, "the target must be one node"
	}
	for _, id := range fault.Members(target) {
		if ok, why := v.applicableToState(s, id); !ok {
			return false, why
		}
	}
	return true, ""
}

// targetsNodes reports whether a target is a node or a group of nodes.
func (s *Snapshot) targetsNodes(target string) bool {
	return fault.IsGroup(target) || s.NodeByID(target) != nil
}

// applicableToState checks the state of the target against [fault.Verb.Needs].
// The reason is meaningful only if the result is false.
func (v Verb) applicableToState(s *Snapshot, target string) (bool, string) {
	if v.Scope == ScopeCluster {
		return v.applicableToCluster(s)
	}
	n := s.NodeByID(target)
	p := s.ProcessByName(target)
	if n == nil && v.Scope == fault.ScopeNode {
		return false, "the target must be a broker node"
	}
	state := processStateOf(p, n)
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
			return false, target + " is paused; resume it first"
		}
	}
	// NeedsRunning and all remaining requirements exclude a process that has exited.
	return state != ProcessExited, target + " is down"
}

// processStateOf returns the state of a target's process. If p is nil, it infers the state from n, which may
// also be nil.
func processStateOf(p *Process, n *Node) string {
	switch {
	case p != nil:
		return p.State
	case n != nil && n.State == StateDown:
		return ProcessExited
	}
	return ProcessRunning
}

// applicableToCluster checks the states of all nodes against [fault.Verb.Needs]. The reason is meaningful
// only if the result is false.
func (v Verb) applicableToCluster(s *Snapshot) (bool, string) {
	downCount, pausedID := 0, ""
	for i := range s.Nodes {
		switch s.Nodes[i].State {
		case StateDown:
			downCount++
		case StatePaused:
			pausedID = s.Nodes[i].ID
		}
	}
	switch {
	case v.Needs == fault.NeedsNothing:
		return true, ""
	case v.Needs == fault.NeedsDown:
		return downCount > 0, "no node is down"
	case pausedID != "":
		return false, pausedID + " is paused; resume it first"
	}
	return downCount < len(s.Nodes), "all nodes are down"
}

// canTransfer reports whether leadership can be transferred to the node n, and if not, why. If n is the
// leader, any follower that is in sync can take over.
func canTransfer(s *Snapshot, n *Node, target string) (bool, string) {
	switch {
	case s.Leader == "":
		return false, "the cluster has no leader"
	case n.ID == s.Leader && s.Quorum.InSync < 2: // the count includes the leader
		return false, "no follower is in sync"
	case n.ID == s.Leader || n.State == StateInSync:
		return true, ""
	}
	return false, target + " is not in sync"
}

// Warning returns the lines to show before the user confirms the action: the expected leader and the
// wait for producers, the remaining quorum, and notes. It returns nil if no confirmation is needed.
func (v Verb) Warning(s *Snapshot, target string) []string {
	if !v.Confirm {
		return nil
	}
	switch {
	case s.Message() != nil: // a forecast would answer the lesson's question
		return []string{"The lesson explains what becomes of message A after the kill."}
	case v.Name == ActionRollingRestart:
		return append([]string{adminapi.RollingRestartNotice(s.Quorum.Replicas), v.Note}, s.discardWarning()...)
	case v.Scope == ScopeCluster && v.Effect.TakesDown():
		return s.blackoutRisk()
	case v.Scope == ScopeCluster:
		return []string{v.Note}
	case !s.targetsNodes(target): // the target is a ZooKeeper server
		return s.zooKeeperRisk(v.Name, target)
	}
	return v.nodeWarning(s, target)
}

// nodeWarning returns the lines of [Verb.Warning] for an action whose target is a node or a group of nodes.
func (v Verb) nodeWarning(s *Snapshot, target string) []string {
	forecast := s.Forecast(v.Name, target)
	attached := v.remote != nil
	var out []string
	disturbsProducers := forecast.StallText != ""
	if v.Effect != fault.EffectNone || disturbsProducers { // otherwise the note describes the effect
		out = append(out, forecast.Summary())
	}
	if v.Effect.TakesDown() {
		out = append(out, forecast.QuorumText)
	}
	if slices.Contains(cutActions, v.Name) && (fault.IsGroup(target) || s.DescribeSides() != "") {
		out = append(out, "Partition: "+describeSides(s.situationAfter(v.Name, target)))
	}
	switch {
	case attached: // the note says how the node of an attached cluster returns
	case forecast.DisksLost:
		out = append(out, "Only a forced recovery helps, and it can lose confirmed messages.")
	case forecast.Recovery != "" && v.Name != ActionRestart: // a restarted node returns by itself
		out = append(out, "To recover, "+forecast.Recovery+".")
	}
	hasFullDisk := slices.ContainsFunc(s.Nodes, func(n Node) bool { return s.DiskFaultOf(&n) == adminapi.DiskFull })
	if forecast.Unavailable && (hasFullDisk || injectedDiskFaults[v.Name] == adminapi.DiskFull) {
		out = append(out, "Sends may continue if a full node can reuse or delete its old log files.")
	}
	if n := s.NodeByID(target); attached && n != nil && n.Status.Clients.Connections > 0 {
		out = append(out, target+" has "+textfmt.Count(n.Status.Clients.Connections, "client connection")+".")
	}
	takesLeaderDown := v.Effect.TakesDown() && fault.Includes(target, s.Leader)
	endsLeadership := v.Effect == fault.EffectTransfer || takesLeaderDown
	if attached && endsLeadership {
		out = append(out, s.discardWarning()...)
	}
	if v.Effect != fault.EffectNone || !forecast.Unavailable { // such a note assumes that the cluster has no other fault
		out = append(out, v.Note)
	}
	switch {
	case v.LosesUnsynced:
		out = append(out, s.powerLossRisk(len(fault.Members(target))))
	case takesLeaderDown && s.Quorum.Replicas > 1 && !s.SyncMode().RequiresQuorum():
		out = append(out, "With "+s.syncPolicy()+", a failover can lose confirmed messages.")
	}
	return slices.DeleteFunc(out, func(line string) bool { return line == "" })
}

// discardWarning returns a line with the number of waiting sends that a leader change would discard, or nil if
// there are none.
func (s *Snapshot) discardWarning() []string {
	leader := s.NodeByID(s.Leader)
	if leader == nil || leader.Status.Sends.Waiting == 0 {
		return nil
	}
	return []string{adminapi.DiscardNotice(leader.Status.Sends)}
}

// StopsCluster reports whether no node can serve clients after the action.
func (v Verb) StopsCluster(s *Snapshot, target string) bool {
	if v.Scope == ScopeCluster {
		return v.Effect.TakesDown()
	}
	return s.Message() == nil && s.targetsNodes(target) && s.Forecast(v.Name, target).Unavailable
}

func capitalize(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}
