package election

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"baton/repl/quorum"
	"baton/store/record"
)

func wait(format string, args ...any) Step {
	return Step{Kind: Wait, Reason: fmt.Sprintf(format, args...)}
}

func waitForOperator(format string, args ...any) Step {
	step := wait(format, args...)
	step.NeedsOperator = true
	return step
}

// offerRecovery adds the advice on a forced recovery to a Wait step.
func offerRecovery(step Step) Step {
	step.Reason += "; " + checkVolumes + "; " + forceAdvice
	step.Forcible = true
	return step
}

func refuse(format string, args ...any) Step {
	return Step{Kind: Refuse, Reason: fmt.Sprintf(format, args...)}
}

func joinIDs(members map[string]string) string {
	return strings.Join(slices.Sorted(maps.Keys(members)), ", ")
}

// firstNodeID names the first node of the list in a Wait reason. It returns "a member" for an empty list.
func firstNodeID(order []Member) string {
	if len(order) == 0 {
		return "a member"
	}
	return order[0].Node
}

// timerKey identifies a state of the cluster znode. A timer restarts when its key changes.
func timerKey(v View) string { return fmt.Sprintf("%d/%d", v.Version, v.Cluster.Epoch) }

// heldFor reports whether the named condition has been true for the given duration. If not, it
// schedules a wake-up. A different key restarts the timer.
func (e *Elector) heldFor(name, key string, duration time.Duration) bool {
	timer, ok := e.since[name]
	if !ok || timer.key != key {
		timer = condition{key: key, at: e.now}
	}
	timer.touched = true
	e.since[name] = timer
	remaining := duration - e.now.Sub(timer.at)
	if remaining <= 0 {
		return true
	}
	if e.wake == 0 || remaining < e.wake {
		e.wake = remaining
	}
	return false
}

// isMyTurn staggers ZooKeeper writes. It returns true immediately for the first node in the list,
// and one election timeout later for each further node.
// It returns false if this node is not in the list. name and key identify the timer; see heldFor.
func (e *Elector) isMyTurn(name, key string, order []Member, s Self) bool {
	i := slices.IndexFunc(order, s.owns)
	if i < 0 {
		return false
	}
	return e.heldFor("turn "+name, key, time.Duration(i)*e.cfg.ElectionTimeout)
}

// awaitMembers reports whether enough members are running to create the cluster or start its first
// election. All members are required at first. After JoinGrace, a quorum is enough.
// If too few are running, it also returns a Wait step. name identifies the timer.
func (e *Elector) awaitMembers(name string, members []Member, replicas int) (Step, bool) {
	need := quorum.Size(replicas)
	if len(members) < need {
		return wait("%d of %d members are running, %d required; start the other nodes", len(members), replicas, need), false
	}
	if len(members) < replicas && !e.heldFor("gather "+name, fmt.Sprint(len(members)), e.cfg.JoinGrace) {
		return wait("%d of %d members are running; waiting briefly for the others", len(members), replicas), false
	}
	return Step{}, true
}

// countDisks returns the number of members that have a registered incarnation.
func countDisks(members map[string]string) (n int) {
	for _, incarnation := range members {
		if incarnation != "" {
			n++
		}
	}
	return n
}

// highestSealed returns the highest epoch that this node or any running node has sealed.
func highestSealed(v View, s Self) record.Epoch {
	highest := s.Sealed
	for _, m := range v.Members {
		highest = max(highest, m.Sealed)
	}
	return highest
}

// sealedFor returns the candidates and witnesses that have sealed the current epoch and ballot.
func sealedFor(voters []Member, c Cluster) []Member {
	var out []Member
	for _, m := range voters {
		sameElection := m.Sealed == c.Epoch && m.Ballot == c.Ballot
		isCandidate := m.Position >= 0
		if sameElection && (isCandidate || m.isWitness()) {
			out = append(out, m)
		}
	}
	return out
}

// hasQuorum reports whether the voters form a quorum. During joint consensus they must form a
// quorum of both configurations.
func (c Cluster) hasQuorum(voters []Member) bool {
	return quorumOf(c.configuration(), voters) && quorumOf(c.Outgoing, voters)
}

// quorumOf reports whether the voters include a quorum of the configuration. It returns true for
// the zero Configuration.
func quorumOf(c Configuration, voters []Member) bool {
	n := 0
	for _, m := range voters {
		if c.Members[m.Node] == m.Incarnation {
			n++
		}
	}
	return c.Replicas == 0 || n >= quorum.Size(c.Replicas)
}

// suspectingVoters returns the voters that suspect the epoch's leader. If this node is a voter, it
// is always included, because its own suspicion may not be published yet.
func suspectingVoters(voters []Member, s Self, epoch record.Epoch) []Member {
	var out []Member
	for _, m := range voters {
		if m.Suspect == epoch || s.owns(m) {
			out = append(out, m)
		}
	}
	return out
}

// awaitsTransferTarget reports whether the target of a leadership transfer is running but has not
// sealed yet. An election without the target might choose the old leader again.
func awaitsTransferTarget(voters, sealed []Member, prefer string) bool {
	if prefer == "" {
		return false
	}
	isTarget := func(m Member) bool { return m.Node == prefer }
	return slices.ContainsFunc(voters, isTarget) && !slices.ContainsFunc(sealed, isTarget)
}

// findNewerLog returns a voter that has not sealed yet and has a newer log epoch than all sealed
// voters. The election waits briefly for this voter, which may have confirmed messages as a
// standalone node.
func findNewerLog(voters, sealed []Member, epoch record.Epoch) (Member, bool) {
	var newestSealed record.Epoch
	for _, m := range sealed {
		newestSealed = max(newestSealed, m.LastEpoch)
	}
	for _, m := range voters {
		if m.Sealed < epoch && m.LastEpoch > newestSealed {
			return m, true
		}
	}
	return Member{}, false
}

// tieBreak holds the inputs, other than the candidates, that decide between equal logs.
type tieBreak struct {
	prefer string   // target of a leadership transfer, or ""
	voters []Member // nodes that have to connect to the winner
}

// bestCandidate picks the leader among the sealed voters, and returns the rule that decided. It
// compares the logs first, then the transfer target, the reachability, the weight and the join order.
// sealed must not be empty.
func bestCandidate(sealed []Member, tie tieBreak) (Member, Rule) {
	winner := sealed[0]
	for _, m := range sealed[1:] {
		better, _ := compareCandidates(m, winner, tie)
		if better {
			winner = m
		}
	}
	return winner, decidingRule(winner, sealed, tie)
}

// decidingRule returns the rule that separates the winner from the runner-up, or RuleOnlyCandidate if there is
// no other candidate. The runner-up ties with the winner on the most rules, so its rule has the lowest rank.
func decidingRule(winner Member, sealed []Member, tie tieBreak) Rule {
	var wonBy []Rule
	for _, m := range sealed {
		if m.Node != winner.Node {
			_, rule := compareCandidates(winner, m, tie)
			wonBy = append(wonBy, rule)
		}
	}
	if len(wonBy) == 0 {
		return RuleOnlyCandidate
	}
	rule := slices.MinFunc(wonBy, func(a, b Rule) int { return ruleRank(a) - ruleRank(b) })
	isLonger := func(m Member) bool { return m.Position > winner.Position }
	if rule == RuleLongestLog && slices.ContainsFunc(sealed, isLonger) { // the longest log has an older epoch
		return RuleNewestEpoch
	}
	return rule
}

// Rule is the criterion that decided an election. The values appear in logs, events and reports.
type Rule string

// Election rules.
const (
	RuleOnlyCandidate Rule = "only_candidate"
	RuleNewestEpoch   Rule = "newest_epoch"
	RuleLongestLog    Rule = "longest_log"
	RuleTransfer      Rule = "transfer"
	RuleReachable     Rule = "reachable"
	RuleWeight        Rule = "weight"
	RuleJoinOrder     Rule = "join_order"
	RuleSitOut        Rule = "sit_out" // a stalled node would have won, but sat out
)

// rules lists the criteria for comparing candidates, in order of precedence.
var rules = []Rule{RuleNewestEpoch, RuleLongestLog, RuleTransfer, RuleReachable, RuleWeight, RuleJoinOrder}

// Explain returns why the winner was elected, such as "it has the longest log". A tie-break says nothing about
// the candidates outside the tie, whose logs can be far behind.
func (r Rule) Explain() string {
	switch r {
	case RuleNewestEpoch:
		return "its log has the newest epoch"
	case RuleLongestLog:
		return "it has the longest log"
	case RuleTransfer:
		return "it is the target of a leadership transfer"
	case RuleReachable:
		return "it is the most reachable of the nodes with the newest log"
	case RuleWeight:
		return "it has the highest weight of the nodes with the newest log"
	case RuleJoinOrder:
		return "it joined first of the nodes with the newest log"
	case RuleSitOut:
		return "it has the newest log except for a leader that stalled"
	}
	return "it is the only candidate"
}

// ruleRank returns a rule's precedence. Rules that are applied first have a higher rank.
func ruleRank(rule Rule) int { return len(rules) - slices.Index(rules, rule) }

// compareCandidates reports whether a is a better leader than b, and returns the first rule that
// distinguishes them.
func compareCandidates(a, b Member, tie tieBreak) (bool, Rule) {
	aPreferred := tie.prefer != "" && a.Node == tie.prefer
	bPreferred := tie.prefer != "" && b.Node == tie.prefer
	aFailedProbes := len(cannotReach(tie.voters, a.Node))
	bFailedProbes := len(cannotReach(tie.voters, b.Node))
	switch {
	case a.LastEpoch != b.LastEpoch:
		return a.LastEpoch > b.LastEpoch, RuleNewestEpoch
	case a.Position != b.Position:
		return a.Position > b.Position, RuleLongestLog
	case aPreferred != bPreferred:
		return aPreferred, RuleTransfer
	case aFailedProbes != bFailedProbes:
		return aFailedProbes < bFailedProbes, RuleReachable
	case a.Weight != b.Weight:
		return a.Weight > b.Weight, RuleWeight
	}
	return a.Sequence < b.Sequence, RuleJoinOrder
}

// CanPromoteLearner reports whether a leader may register a node's incarnation as a voter. inSync
// is the number of other voters in sync, including the leader. A new incarnation requires a quorum
// in sync. Otherwise, after a ZooKeeper rollback, a stale leader could form a quorum with a wiped
// disk that has lost its seal. A registered incarnation is always allowed.
func CanPromoteLearner(c Cluster, node, incarnation string, inSync int) bool {
	return c.Members[node] == incarnation || inSync >= quorum.Size(c.Replicas)
}
