package data

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/pkg/textfmt"
	"baton/repl/election"
)

// CheckState is the progress of one step of the election checklist.
type CheckState uint8

// Check states.
const (
	CheckLater   CheckState = iota // an earlier step is incomplete
	CheckWaiting                   // this step blocks the election
	CheckDone
	CheckUnknown // the console cannot determine the state
)

// Check is one condition that the cluster must meet to have a serving leader.
type Check struct {
	Name  string
	State CheckState
	Text  string // description of the step's current state
}

// Checklist returns, in order, the conditions that the cluster must meet to have a serving leader.
// The first unmet condition has the state CheckWaiting.
func (s *Snapshot) Checklist() []Check {
	if s.Tree.Foreign {
		return s.checklistActiveMQ()
	}
	unknownStatus := Check{Name: "status", State: CheckUnknown, Text: s.DegradedReason}
	if s.Health == HealthUndetermined {
		return []Check{unknownStatus}
	}
	leader := s.LeaderNode()
	if leader == nil {
		return s.checklistElection()
	}
	elected := Check{Name: "elected", State: CheckDone, Text: fmt.Sprintf("%s leads epoch %d", leader.ID, s.Epoch)}
	if s.Health == HealthHeld { // the later steps would treat the held links as faults
		return []Check{s.checkZooKeeper(), elected}
	}
	if !leader.isResponding() && s.Condition.Serves() {
		return []Check{s.checkZooKeeper(), elected, unknownStatus}
	}
	if leader.Fresh == Fresh {
		switch {
		case s.Condition.Serves():
			return s.checklistServing(leader)
		case s.Condition == health.Inquorate:
			return s.checklistNoQuorum(leader)
		case s.Condition == health.Stalled:
			return append(s.checklistServing(leader), Check{Name: "sends", State: CheckWaiting, Text: leader.Status.Reason})
		}
	}
	return s.checklistElection()
}

// checklistElection returns the steps of a pending election.
// Only the first incomplete step is CheckWaiting. The incomplete steps after it are CheckLater. Without ZooKeeper,
// they are CheckUnknown.
func (s *Snapshot) checklistElection() []Check {
	quorumSize := max(1, s.Quorum.Size)
	checks := []Check{
		s.checkZooKeeper(),
		s.checkMembers(quorumSize),
		s.checkSuspicion(quorumSize),
		s.checkSealed(quorumSize),
		s.checkElected(),
		s.checkPromoted(),
	}
	if !s.ZooKeeperUp() { // the steps would describe the last tree that the console has read
		for i := 1; i < len(checks); i++ {
			checks[i].State = CheckUnknown
			checks[i].Text = "unknown"
		}
		return checks
	}
	firstWaiting := slices.IndexFunc(checks, func(c Check) bool { return c.State == CheckWaiting })
	if firstWaiting < 0 {
		return checks
	}
	for i := firstWaiting + 1; i < len(checks); i++ {
		if checks[i].State != CheckDone {
			checks[i].State = CheckLater
		}
	}
	return checks
}

// WhyLeader explains in one sentence why the leader l won its election.
func (s *Snapshot) WhyLeader(l *Node) string {
	rule := cmp.Or(s.electionRule(s.Epoch), "no other candidate had a newer log")
	return fmt.Sprintf("%s won epoch %d because %s.", l.ID, s.Epoch, rule)
}

// NextLeader describes which node will lead if the current leader fails. If no leader is serving,
// it describes the result of the pending election. If no leader can be elected, the text includes
// the recovery steps and the boolean result is true.
func (s *Snapshot) NextLeader() (text string, unelectable bool) {
	if s.Health == HealthHeld { // a forecast would treat the held links as faults
		return heldText, false
	}
	neverElected := s.Tree.Epoch == 0
	if s.Tree.Foreign || neverElected {
		return "", false
	}
	switch s.Health {
	case HealthUnknown, HealthStarting, HealthUndetermined:
		return "", false
	}

	var f Forecast
	leader := s.LeaderNode()
	if leader != nil && leader.State == StateLeader {
		f = s.Forecast(ActionKill, leader.ID)
		text = "If " + leader.ID + " fails, " + f.Outcome
	} else {
		f = s.CurrentForecast()
		text = f.Outcome
		if !f.startsWithID {
			text = capitalize(text)
		}
	}
	if f.Recovery != "" {
		text += ". To recover, " + f.Recovery
	}
	return text, len(f.Candidates) == 0
}

// BlockingCondition describes, in full sentences, why no leader is serving. It includes the
// recovery steps if no node can lead. It returns "" if nothing blocks the cluster.
func (s *Snapshot) BlockingCondition() string {
	if s.Health == HealthHeld {
		return heldText + "."
	}
	if text, unelectable := s.NextLeader(); unelectable {
		return text + "."
	}
	for _, c := range s.Checklist() {
		if c.State == CheckWaiting {
			return capitalize(c.Text) + "."
		}
	}
	return ""
}

// checklistServing returns the checklist for the leader l, which has a quorum.
func (s *Snapshot) checklistServing(l *Node) []Check {
	q := s.Quorum
	members := fmt.Sprintf("%s, quorum size %d", textfmt.Count(q.Replicas, "replica"), q.Size)
	inSync := fmt.Sprintf("%d of %d nodes in sync; %s", q.InSync, q.Replicas, s.describeTolerance())
	checks := []Check{
		s.checkZooKeeper(),
		{Name: "members", State: CheckDone, Text: members},
		{Name: "elected", State: CheckDone, Text: fmt.Sprintf("%s leads epoch %d", l.ID, l.Status.Epoch)},
		{Name: "promoted", State: CheckDone, Text: l.ID + " committed its first record"},
		{Name: "quorum", State: CheckDone, Text: inSync},
	}
	if s.Health == HealthDegraded {
		checks = append(checks, Check{Name: "degraded", State: CheckUnknown, Text: s.DegradedReason})
	}
	for i := range s.Nodes { // explain why each non-member was rejected
		n := &s.Nodes[i]
		if s.isNonMember(n) && n.Fresh == Fresh && n.Status.Reason != "" {
			checks = append(checks, Check{Name: n.ID, State: CheckUnknown, Text: n.Status.Reason})
		}
	}
	return checks
}

// checklistNoQuorum returns the checklist for a leader that has lost its quorum.
func (s *Snapshot) checklistNoQuorum(l *Node) []Check {
	return []Check{
		s.checkZooKeeper(),
		{"elected", CheckDone, fmt.Sprintf("%s leads epoch %d", l.ID, l.Status.Epoch)},
		{
			"quorum",
			CheckWaiting,
			fmt.Sprintf("%d of %d nodes in sync, %d required; waiting for %s",
				s.Quorum.InSync, s.Quorum.Replicas, s.Quorum.Size, joinNames(s.Quorum.Missing)),
		},
		{"sends", CheckLater, "producers block, then get an error after the quorum timeout"},
	}
}

// describeTolerance says how many failures of nodes a serving cluster survives.
func (s *Snapshot) describeTolerance() string {
	spare := s.Quorum.InSync - s.Quorum.Size
	if spare <= 0 {
		return "no failure can be tolerated"
	}
	sit := s.situation()
	critical := s.criticalNodes(sit)
	if len(critical) > 0 {
		return describeCriticalNodes(critical, len(remainingNodes(sit)))
	}
	for _, n := range sit.Nodes {
		if n.ZooKeeperUnreachable && n.Following != 0 { // the follower is in sync, but cannot vote
			spare--
		}
	}
	return "tolerates " + textfmt.Count(max(1, spare), "failure")
}

// electionRule explains why an epoch's leader won. It returns "" if the election was not observed.
func (s *Snapshot) electionRule(epoch uint64) string {
	for i := len(s.Events) - 1; i >= 0; i-- {
		e := &s.Events[i]
		if e.Kind != adminapi.KindElected || e.Epoch != epoch {
			continue
		}
		if rule := e.Fields["rule"]; rule != "" {
			return election.Rule(rule).Explain()
		}
	}
	return ""
}

func (s *Snapshot) checkZooKeeper() Check {
	if s.ZooKeeperUp() {
		return Check{"zookeeper", CheckDone, "connected to " + cmp.Or(s.Tree.Server, "ZooKeeper")}
	}
	if s.ZooKeeperUnobserved() && !s.ConnectsToZooKeeper() {
		return Check{"zookeeper", CheckWaiting, "unknown, because this console reads the election state from the nodes"}
	}
	return Check{"zookeeper", CheckWaiting, cmp.Or(s.Tree.Error, "ZooKeeper is unreachable, so no leader can be elected")}
}

// voters returns the newest member znode of each registered node, by node ID.
// If the registered nodes are unknown, every node with a member znode counts.
func (s *Snapshot) voters() map[string]Member {
	out := map[string]Member{}
	for _, m := range s.Tree.Members {
		if len(s.Tree.Registered) == 0 || slices.Contains(s.Tree.Registered, m.Node) {
			out[m.Node] = m
		}
	}
	return out
}

// countVoters counts the voters that satisfy a predicate, and returns the IDs of the other members.
func (s *Snapshot) countVoters(pass func(Member) bool) (n int, missing []string) {
	voters := s.voters()
	ids := slices.AppendSeq(slices.Clone(s.Tree.Registered), maps.Keys(voters))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if m, ok := voters[id]; ok && pass(m) {
			n++
		} else {
			missing = append(missing, id)
		}
	}
	return n, missing
}

// quorumCheck returns a checklist item that requires a quorum. Until the quorum is reached, the
// item also lists the missing nodes.
func quorumCheck(name, text string, reached bool, missing []string) Check {
	if reached {
		return Check{name, CheckDone, text}
	}
	return Check{name, CheckWaiting, text + "; waiting for " + joinNames(missing)}
}

// checkMembers checks whether a quorum of voters has a member znode.
func (s *Snapshot) checkMembers(quorumSize int) Check {
	present, missing := s.countVoters(func(Member) bool { return true })
	text := fmt.Sprintf("%d of %d present, %d required", present, max(s.Quorum.Replicas, present), quorumSize)
	return quorumCheck("members", text, present >= quorumSize, missing)
}

// checkSuspicion checks whether a quorum of nodes suspects the leader of the current epoch.
func (s *Snapshot) checkSuspicion(quorumSize int) Check {
	firstElection := s.Tree.Epoch == 0
	if firstElection {
		return Check{"suspicion", CheckDone, "not required for the first election"}
	}
	if s.Tree.Phase == "sealing" || s.hasNewLeader() {
		return Check{"suspicion", CheckDone, "the old leader is suspected"}
	}
	suspecting, missing := s.countVoters(func(m Member) bool { return m.Suspect >= s.Tree.Epoch })
	text := fmt.Sprintf("the leader of epoch %d is suspected by %s, %d required",
		s.Tree.Epoch, textfmt.Count(suspecting, "node"), quorumSize)
	return quorumCheck("suspicion", text, suspecting >= quorumSize, missing)
}

// hasNewLeader reports whether ZooKeeper names a newly elected leader that is being promoted, or that no node follows yet.
// The leader counts as new if it runs, a member has sealed its epoch, and no member suspects it.
func (s *Snapshot) hasNewLeader() bool {
	tree := &s.Tree
	winner := s.NodeByID(tree.Leader)
	if tree.Phase != "elected" || winner == nil || !winner.State.isRunning() {
		return false
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		knowsLeader := n.Status.Epoch >= tree.Epoch && n.Status.Leader != ""
		if n.Fresh == Fresh && knowsLeader && winner.State != StatePromoting {
			return false
		}
	}
	suspected := slices.ContainsFunc(tree.Members, func(m Member) bool { return m.Suspect >= tree.Epoch })
	sealed := slices.ContainsFunc(tree.Members, func(m Member) bool { return m.Sealed >= tree.Epoch })
	return sealed && !suspected
}

// checkSealed checks whether a quorum of nodes has sealed the epoch of the election.
func (s *Snapshot) checkSealed(quorumSize int) Check {
	epoch := s.Tree.Epoch
	if s.Tree.Phase != "sealing" && !s.hasNewLeader() {
		return Check{"sealed", CheckWaiting, fmt.Sprintf("the election for epoch %d has not started", epoch+1)}
	}
	sealed, missing := s.countVoters(func(m Member) bool { return m.Sealed >= epoch })
	text := fmt.Sprintf("%s sealed epoch %d, %d required", textfmt.Count(sealed, "node"), epoch, quorumSize)
	return quorumCheck("sealed", text, sealed >= quorumSize, missing)
}

func (s *Snapshot) checkElected() Check {
	if !s.hasNewLeader() {
		return Check{"elected", CheckWaiting, "the candidate with the longest log wins"}
	}
	text := s.Tree.Leader
	if r := s.electionRule(s.Tree.Epoch); r != "" {
		text += " won because " + r
	}
	return Check{"elected", CheckDone, text}
}

// checkPromoted returns the last step of a pending election. The step is always waiting, and its text gives
// the reason if one is known.
func (s *Snapshot) checkPromoted() Check {
	c := Check{"promoted", CheckWaiting, "a quorum must store the first record of the epoch"}
	if n := s.NodeByID(s.Tree.Leader); n != nil {
		switch {
		case n.Fresh != Fresh:
			c.Text = n.ID + " is unreachable"
		case n.State == StateNoQuorum:
			c.Text = fmt.Sprintf("%s is leader but has no quorum; waiting for %s", n.ID, joinNames(s.Quorum.Missing))
		case n.Status.Reason != "":
			c.Text = n.Status.Reason
		}
	}
	return c
}

func joinNames(names []string) string { return cmp.Or(strings.Join(names, ", "), "more nodes") }
