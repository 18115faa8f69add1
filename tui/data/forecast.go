package data

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/repl/election"
	"baton/repl/election/forecast"
	"baton/repl/quorum"
)

// Forecast is the expected result of an action. It is computed from the election rules and from the
// measured failovers.
type Forecast struct {
	Remaining, QuorumSize, Replicas int
	Outcome                         string        // text that names the next leader and the reason why it wins
	Candidates                      []string      // possible winners, most likely first; empty if no node can lead
	Recovery                        string        // steps that restore a leader, such as "heal n1 or start n3"
	Stall                           time.Duration // expected wait for producers; -1 if none or unknown
	StallText                       string
	Runs                            int // number of measured failovers; Stall is their median
	QuorumText                      string
	Unavailable                     bool // the cluster stays unavailable until an operator intervenes
	DisksLost                       bool // no node can lead, and fewer than a quorum of the members still have their disks

	startsWithID bool // Outcome starts with a node ID, which must not be capitalized
	takeover     bool // one of the candidates replaces the leader
}

// Forecast predicts the result of applying an action to a target: the remaining quorum, the next leader and
// the wait for producers. For an ActiveMQ cluster, it predicts only the quorum.
func (s *Snapshot) Forecast(action, target string) Forecast {
	sit := s.situationAfter(action, target)
	f := Forecast{
		Remaining:  len(remainingNodes(sit)),
		QuorumSize: s.Quorum.Size,
		Replicas:   s.Quorum.Replicas,
		Stall:      -1,
	}
	effect := effectOf(action)
	switch {
	case s.Tree.Foreign:
		f.QuorumText = f.describeQuorum("")
		return f
	case effect == fault.EffectTransfer:
		s.forecastTransfer(&f, sit, target)
		return f
	}

	f.setOutcome(s, sit, action, target)
	if len(f.Candidates) == 0 {
		f.Unavailable = true
		f.StallText = "producers block or get errors until the cluster recovers"
		if f.Remaining < f.QuorumSize { // otherwise ZooKeeper is missing, and Outcome says so
			f.QuorumText = f.describeQuorum("")
		}
		return f
	}

	f.QuorumText = f.describeQuorum(describeCriticalNodes(s.criticalNodes(sit), f.Remaining))
	f.takeover = f.Candidates[0] != s.Leader
	if !f.takeover {
		f.Outcome = s.Leader + " remains leader"
		f.startsWithID = true
	}
	slow := s.slowFollowers(target)
	switch {
	case len(slow) > 0 && !s.forecasts.serves(sit.Without(slow...)):
		f.StallText = "producers wait until " + strings.Join(slow, " or ") + " has caught up"
	case f.takeover:
		s.forecastStall(&f, action)
	case effect.TakesDown():
		f.StallText = "producers are not affected"
	}
	return f
}

// forecastTransfer predicts a leadership transfer. The leader starts an election in ZooKeeper, in which the successor
// wins the tie.
func (s *Snapshot) forecastTransfer(f *Forecast, sit forecast.Situation, target string) {
	during := sit
	during.Cluster = election.NextElection(sit.Cluster, sit.Cluster.Epoch, "", "transfer")
	leader := s.LeaderNode()
	if leader != nil && sit.ZooKeeper && !s.isDisconnectedFromZooKeeper(leader) && s.forecasts.serves(during) {
		f.Candidates = s.successors(target)
	}
	if len(f.Candidates) == 0 {
		f.Outcome = "the transfer fails: " + cmp.Or(s.describeUnavailable(sit, ""), "no follower is in sync")
		return
	}
	f.Outcome = strings.Join(f.Candidates, " or ") + " becomes leader as soon as it has caught up"
	f.startsWithID = true
	f.takeover = target == s.Leader
	s.forecastStall(f, ActionTransfer)
}

// successors returns the nodes to which a transfer can pass the leadership. If target is the leader, that
// leader chooses one of the followers that are in sync.
func (s *Snapshot) successors(target string) (ids []string) {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		chosen := n.ID == target || target == s.Leader
		if chosen && n.State == StateInSync && s.canVote(n) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// slowLagSeconds is the lag from which producers notice that they wait for a follower.
const slowLagSeconds = 0.1

// slowFollowers returns the running followers outside a target that lag by slowLagSeconds or more.
func (s *Snapshot) slowFollowers(except string) []string {
	var ids []string
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if !fault.Includes(except, n.ID) && n.State.Follows() && s.DiskFaultOf(n) == "" && n.LagSeconds >= slowLagSeconds {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// remainingNodes returns the largest group of running voters that one of them can reach, including that voter.
func remainingNodes(sit forecast.Situation) (largest []string) {
	for _, n := range sit.Nodes {
		var group []string
		for _, peer := range sit.Nodes {
			if isRunningVoter(sit, n) && isRunningVoter(sit, peer) && !sit.Partitioned(n.ID, peer.ID) {
				group = append(group, peer.ID)
			}
		}
		if len(group) > len(largest) {
			largest = group
		}
	}
	return largest
}

// isRunningVoter reports whether n runs, and is a member with its registered disk.
func isRunningVoter(sit forecast.Situation, n forecast.Node) bool {
	incarnation, voter := sit.Cluster.Members[n.ID]
	return voter && incarnation == n.Incarnation && !n.Down
}

// criticalNodes returns the remaining nodes whose failure alone would stop the cluster.
func (s *Snapshot) criticalNodes(sit forecast.Situation) []string {
	return slices.DeleteFunc(remainingNodes(sit), func(id string) bool { return s.forecasts.serves(sit.Without(id)) })
}

// describeCriticalNodes says which further failure stops the cluster. It returns "" if there is no critical node.
func describeCriticalNodes(critical []string, remaining int) string {
	switch len(critical) {
	case 0:
		return ""
	case remaining:
		return "one more failure stops the cluster"
	}
	return "a failure of " + strings.Join(critical, " or ") + " stops the cluster"
}

// describeQuorum compares the number of remaining voters with the quorum size. The risk is the result of
// describeCriticalNodes.
func (f *Forecast) describeQuorum(risk string) string {
	remain := fmt.Sprintf("%d of %d nodes remain", f.Remaining, f.Replicas)
	switch {
	case risk != "":
		return remain + ". " + capitalize(risk) + "."
	case f.Remaining < f.QuorumSize:
		return fmt.Sprintf("The quorum will be lost: %s, %d required.", remain, f.QuorumSize)
	}
	return fmt.Sprintf("%s, %d required.", remain, f.QuorumSize)
}

// RejoinsAfterStart reports whether a stopped node would catch up with the leader if it started now.
func (s *Snapshot) RejoinsAfterStart(id string) bool {
	isImpaired := func(l Link) bool { return l.From == id && l.To == s.Leader && l.Faulty() }
	if s.Leader == "" || slices.ContainsFunc(s.Links, isImpaired) { // the simulation has no slow links
		return false
	}

	// The node has caught up if it can complete a quorum.
	sit := s.situationAfter(ActionStart, id)
	sit.Policy = quorum.Default
	others := slices.DeleteFunc(remainingNodes(sit), func(other string) bool { return other == id || other == s.Leader })
	const leaderAndNode = 2
	needed := min(len(others), max(0, s.Quorum.Size-leaderAndNode))
	return s.forecasts.serves(sit.Without(others[needed:]...))
}

// Summary returns the next leader and the wait for producers in at most two sentences. Unlike Outcome, it
// omits the tie-break.
func (f Forecast) Summary() string {
	text := f.Outcome
	switch {
	case text == "":
		return ""
	case f.takeover:
		names := slices.Sorted(slices.Values(f.Candidates))
		last := len(names) - 1
		text = names[last] + " takes over"
		if last > 0 {
			text = strings.Join(names[:last], ", ") + " or " + text
		}
	case !f.startsWithID:
		text = capitalize(text)
	}
	if f.StallText == "" {
		return text + "."
	}
	return text + ". " + capitalize(f.StallText) + "."
}

// CurrentForecast predicts which node will lead if no further action is taken.
func (s *Snapshot) CurrentForecast() (f Forecast) {
	if !s.Tree.Foreign && s.Health != HealthUndetermined {
		f.setOutcome(s, s.situation(), "", "")
	}
	return f
}

// setOutcome simulates an election and sets the Outcome, Candidates, Recovery and DisksLost fields.
// The action and its target affect only the wording. Both are empty if sit is the current situation.
func (f *Forecast) setOutcome(s *Snapshot, sit forecast.Situation, action, target string) {
	result := s.forecasts.simulate(sit)
	likeliest := result.outcomes[0]
	switch {
	case likeliest.Leader != "":
		for _, o := range result.outcomes {
			f.Candidates = append(f.Candidates, o.Leader)
		}
		f.Outcome, f.startsWithID = describeWinner(f.Candidates, likeliest.Rule, sit.Busy)
	case s.InIncident(): // the reason and the recovery steps would solve the exercise
		f.Outcome = "no node can serve clients (the exercise hides the reason)"
	default:
		f.Recovery = s.describeRecovery(result.recoveries, action, target)
		f.DisksLost = f.Recovery == "" && hasLostQuorumOfDisks(sit)
		reason := cmp.Or(describeStrandedQuorum(sit), s.describeUnavailable(sit, target), likeliest.OperatorAction, describeVoterCount(sit))
		f.Outcome, f.startsWithID = s.describeOutage(reason, action, target)
	}
}

// hasLostQuorumOfDisks reports whether so many members have a new disk that the others cannot form a quorum.
func hasLostQuorumOfDisks(sit forecast.Situation) bool {
	remaining := sit.Cluster.Replicas
	for _, n := range sit.Nodes {
		if hasNewDisk(sit, n) {
			remaining--
		}
	}
	return remaining < quorum.Size(sit.Cluster.Replicas)
}

// hasNewDisk reports whether n is a member that no longer has its registered disk.
func hasNewDisk(sit forecast.Situation, n forecast.Node) bool {
	incarnation, member := sit.Cluster.Members[n.ID]
	return member && incarnation != n.Incarnation
}

// describeWinner says which of the candidates becomes leader, and why. The first candidate is the most likely
// one, and wins by the given rule. busy reports whether a log is growing.
func describeWinner(candidates []string, rule election.Rule, busy bool) (text string, startsWithID bool) {
	favorite := candidates[0]
	all := strings.Join(candidates, " or ")
	switch {
	case rule == "": // no election takes place
		return favorite + " is already the leader", true
	case len(candidates) == 1:
		return favorite + " becomes leader because " + rule.Explain(), true
	case busy:
		return fmt.Sprintf("the node with the longest log becomes leader (%s). %s", all, describeFavorite(favorite, rule)), false
	}
	const format = "%s becomes leader. Unless the others form a quorum first, %s wins because %s"
	return fmt.Sprintf(format, all, favorite, rule.Explain()), true
}

// describeOutage says that the cluster cannot serve clients for the given reason. The current leader keeps its
// role unless it is the target of the action. The text names no role if a disk has a fault, because the simulation
// does not tell whether such a node still votes or leads.
func (s *Snapshot) describeOutage(reason, action, target string) (text string, startsWithID bool) {
	hasDiskFault := slices.ContainsFunc(s.Nodes, func(n Node) bool { return s.DiskFaultOf(&n) != "" })
	leader := s.LeaderNode()
	switch {
	case hasDiskFault || injectedDiskFaults[action] != "":
		return "no node can confirm sends: " + reason, false
	case leader != nil && !fault.Includes(target, leader.ID) && leader.State.Leads():
		return leader.ID + " remains leader but cannot commit: " + reason, true
	}
	return "no leader can be elected: " + reason, false
}

// describeVoterCount returns the number of running voters and the quorum size as text.
func describeVoterCount(sit forecast.Situation) string {
	return fmt.Sprintf("too few eligible nodes (%d of %d running, %d required)",
		len(remainingNodes(sit)), sit.Cluster.Replicas, quorum.Size(sit.Cluster.Replicas))
}

// describeFavorite names the node that wins by the rule if no log grows.
func describeFavorite(node string, rule election.Rule) string {
	switch rule {
	case election.RuleReachable:
		return "Tie-break: " + node + " (more nodes can reach it)"
	case election.RuleWeight:
		return "Tie-break: " + node + " (highest weight)"
	case election.RuleJoinOrder:
		return "Tie-break: " + node + " (joined first)"
	}
	return "Most likely: " + node
}

// describeUnavailable lists the voters that cannot take part in an election, with the reason for
// each. It omits the target of the action, unless the target runs with a new disk.
func (s *Snapshot) describeUnavailable(sit forecast.Situation, target string) string {
	var out []string
	if !sit.ZooKeeper {
		out = append(out, "ZooKeeper is unreachable")
	}
	isolated := isolatedNodes(sit)
	for i, n := range sit.Nodes {
		_, voter := sit.Cluster.Members[n.ID]
		isWiped := hasNewDisk(sit, n) && !n.Down
		if !voter || (fault.Includes(target, n.ID) && !isWiped) {
			continue
		}
		switch {
		case n.Down:
			out = append(out, n.ID+" "+s.downReason(n.ID))
		case isolated[n.ID]:
			out = append(out, n.ID+" is isolated")
		case n.ZooKeeperUnreachable && sit.ZooKeeper:
			out = append(out, n.ID+" cannot reach ZooKeeper")
		case isWiped:
			out = append(out, n.ID+" has a new disk and cannot vote yet")
		case n.Halted:
			out = append(out, n.ID+" cannot apply its log")
		case n.UnhealthyReason != "" && !n.Damaged: // a corrupt log is reported through Outcome.OperatorAction instead
			out = append(out, n.ID+" is temporarily ineligible ("+n.UnhealthyReason+")")
		default:
			out = append(out, describePartitions(sit, i, target, isolated)...)
		}
	}
	return strings.Join(out, ", ")
}

// describePartitions lists the partitions between node i and the available nodes after it, so that each pair
// is named once.
func describePartitions(sit forecast.Situation, i int, target string, isolated map[string]bool) []string {
	var out []string
	n := sit.Nodes[i]
	for _, peer := range sit.Nodes[i+1:] {
		available := !fault.Includes(target, peer.ID) && !peer.Down && !isolated[peer.ID]
		if available && sit.Partitioned(n.ID, peer.ID) {
			out = append(out, n.ID+" and "+peer.ID+" cannot reach each other")
		}
	}
	return out
}

// isolatedNodes returns the IDs of the nodes that reach no other node. With only two nodes, a partition
// isolates neither.
func isolatedNodes(sit forecast.Situation) map[string]bool {
	if len(sit.Nodes) <= 2 {
		return nil
	}
	isolated := map[string]bool{}
	for _, n := range sit.Nodes {
		reachesPeer := slices.ContainsFunc(sit.Nodes, func(peer forecast.Node) bool {
			return peer.ID != n.ID && !sit.Partitioned(n.ID, peer.ID)
		})
		isolated[n.ID] = !reachesPeer
	}
	return isolated
}

// downReason describes why the simulation treats a node as down, for example "is paused".
func (s *Snapshot) downReason(id string) string {
	if n := s.NodeByID(id); n != nil {
		switch n.State {
		case StatePaused:
			return "is paused"
		case StateStarting:
			return "has not started yet"
		case StateUnknown, StateRejected:
			return "is unreachable"
		case StateFailed:
			return "has failed"
		case StateDown:
			return "is down"
		}
		diskFault := s.DiskFaultOf(n)
		if diskFault != "" {
			return "cannot write to its " + string(diskFault) + " disk"
		}
	}
	return "is down"
}

// maxRecoveryOptions limits the number of recovery options in a forecast.
const maxRecoveryOptions = 3

// describeRecovery formats the alternative sets of steps that restore a leader.
// The result is, for example, "start n1 or heal n2" or "start any 2 of n1, n2, n3".
func (s *Snapshot) describeRecovery(plans [][]forecast.Remedy, action, target string) string {
	if len(plans) == 0 {
		return ""
	}

	// Format each plan, and collect the verbs and targets of all plans.
	verbs := map[string]bool{}
	nodes := map[string]bool{}
	var texts []string
	for _, plan := range plans {
		var words []string
		lastVerb := ""
		for _, step := range s.recoverySteps(plan, action, target) {
			verbs[step.verb] = true
			nodes[step.target] = true
			if step.verb == lastVerb { // do not repeat the verb, as in "start n1 and n2"
				words = append(words, step.target)
			} else {
				words = append(words, step.verb+" "+step.target)
			}
			lastVerb = step.verb
		}
		texts = append(texts, strings.Join(words, " and "))
	}

	// List the first few plans, unless "any N of" covers all of them.
	firstTexts := texts[:min(maxRecoveryOptions, len(texts))]
	stepsPerPlan := len(plans[0])
	if !strings.Contains(strings.Join(firstTexts, ""), " and ") {
		return strings.Join(firstTexts, " or ")
	}
	anySubsetWorks := stepsPerPlan > 1 && len(plans) > 1 && len(plans) == binomial(len(nodes), stepsPerPlan)
	if anySubsetWorks && len(verbs) == 1 {
		verb := sortedKeys(verbs)[0]
		return fmt.Sprintf("%s any %d of %s", verb, stepsPerPlan, strings.Join(sortedKeys(nodes), ", "))
	}
	return strings.Join(firstTexts, ", or ")
}

// binomial returns the binomial coefficient "n choose k".
func binomial(n, k int) int {
	out := 1
	for i := range k {
		out = out * (n - i) / (i + 1)
	}
	return out
}

// A recoveryStep is one action of an operator, such as "start" and "n1".
type recoveryStep struct{ verb, target string }

// recoverySteps returns the actions that carry out a plan. The action and the target are those of the forecast,
// which the steps may have to reverse.
func (s *Snapshot) recoverySteps(plan []forecast.Remedy, action, target string) (steps []recoveryStep) {
	add := func(verb, node string) {
		step := recoveryStep{verb, node}
		if !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
	}
	for _, remedy := range plan {
		switch {
		case remedy.Node == "":
			steps = append(steps, s.zooKeeperSteps(action, target)...)
		case remedy.Heal:
			add(ActionHeal, remedy.Node)
		default:
			for _, verb := range s.verbsToRevive(s.NodeByID(remedy.Node), action, target) {
				add(verb, remedy.Node)
			}
		}
	}
	return steps
}

// verbsToRevive returns the actions, in order, that bring back a node which the simulation treats as down.
func (s *Snapshot) verbsToRevive(n *Node, action, target string) (verbs []string) {
	undo := ""
	if fault.Includes(target, n.ID) {
		undo = undoOf(action)
	}
	hasDiskFault := s.DiskFaultOf(n) != ""
	switch {
	case hasDiskFault && !s.Launched:
		verbs = append(verbs, "repair the disk of")
	case hasDiskFault || undo == ActionHeal:
		verbs = append(verbs, ActionHeal)
	}
	switch {
	case undo != "" && undo != ActionHeal:
		return append(verbs, undo)
	case n.State == StatePaused:
		return append(verbs, ActionResume)
	case n.State == StateStarting:
		return append(verbs, "wait for")
	case n.State == StateUnknown:
		return append(verbs, "reconnect")
	case n.State.isRunning() && len(verbs) > 0:
		return verbs
	}
	return append(verbs, ActionStart)
}

// zooKeeperSteps returns the actions that give ZooKeeper a quorum of servers again.
func (s *Snapshot) zooKeeperSteps(action, target string) (steps []recoveryStep) {
	servers := s.zooKeeperProcesses()
	for _, p := range servers {
		switch {
		case p.Name == target && undoOf(action) != "":
			steps = append(steps, recoveryStep{undoOf(action), p.Name})
		case p.State == ProcessPaused:
			steps = append(steps, recoveryStep{ActionResume, p.Name})
		case p.State == ProcessExited:
			steps = append(steps, recoveryStep{ActionStart, p.Name})
		}
	}
	spare := len(servers) - quorum.Size(len(servers))
	switch {
	case len(steps) == 0 || len(steps) <= spare: // the console does not know why ZooKeeper is unreachable
		return []recoveryStep{{"restore", "ZooKeeper"}}
	case len(servers) == 1:
		return []recoveryStep{{steps[0].verb, "ZooKeeper"}}
	}
	return steps[:len(steps)-spare]
}
