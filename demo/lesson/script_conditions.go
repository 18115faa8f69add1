package lesson

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/demo/lesson/lessonfile"
	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/pkg/escape"
)

// condition is an item of "expect" or "never" in one run. It begins with the first state that it receives.
type condition struct {
	lessonfile.Condition
	step      *scriptStep
	forbidden bool

	first       State     // state in which the condition began
	confirmed   uint64    // receipts in the latest state
	confirmedAt time.Time // when that number last changed, or else when the condition began
	trueSince   time.Time // zero while the condition is false
	missed      string    // how the latest outage misses the bound of the condition; empty unless it does

	// provisional is true once the expectation has been true, but perhaps only because a fault was undetected. The later
	// expectations then begin, so that they miss no brief state.
	provisional bool
	deferred    bool // the provisional expectation still waits for the detection
}

func (c *condition) check() Check { return Check{Text: c.Text, Holds: c.holds, source: c} }

// awaited returns the value of StepView.Waiting for a check with the given text. c is nil unless a file describes the check.
func (c *condition) awaited(text string) string {
	if c != nil && c.Form == lessonfile.FormWait && text == c.Words {
		return strings.TrimPrefix(text, "wait ") + " have passed"
	}
	if c != nil && c.deferred {
		return "the nodes could have detected the fault"
	}
	return text
}

// holds reports whether the condition has been true for as long as the file demands.
func (c *condition) holds(o *Observation) bool {
	if (!actionIsDone(o) && !c.watchesAction(o)) || c.awaitsStatus(&o.Now) {
		return false
	}
	if c.first.At.IsZero() {
		c.first = o.Now
	}
	if c.confirmedAt.IsZero() || o.Now.Messages.Confirmed != c.confirmed {
		c.confirmed = o.Now.Messages.Confirmed
		c.confirmedAt = o.Now.At
	}
	isTrue := c.isTrue(o)
	c.deferred = (isTrue || c.provisional) && c.mayBeOutdated(o)
	if c.deferred {
		c.provisional = true
		c.step.deferredAt = o.Now.At
	}
	if !isTrue || c.deferred {
		c.trueSince = time.Time{}
		return false
	}
	if c.trueSince.IsZero() {
		c.trueSince = o.Now.At
	}
	met := o.Now.At.Sub(c.trueSince) >= c.For
	if met && c.Form == lessonfile.FormNewLeader {
		c.step.run.unreplaced = c.step.run.last
	}
	if met && !c.forbidden && !c.provisional && !c.canPrecedeOutage() {
		c.step.run.claimOutage()
	}
	return met
}

// watchesAction reports whether the condition applies while an action runs. That is so for "never" in a task, because
// a learner can cause it with an action such as restart, unless it was true before the action.
func (c *condition) watchesAction(o *Observation) bool {
	if !c.forbidden || c.step.Task == "" || !o.Acted {
		return false
	}
	before := *o
	before.Now = o.AtAction
	return !c.isTrue(&before)
}

// isTrue reports whether the condition is true in the latest state.
func (c *condition) isTrue(o *Observation) bool {
	now := &o.Now
	receiptIsRecent := now.At.Sub(c.confirmedAt) < time.Second
	switch c.Form {
	case lessonfile.FormInSync:
		return now.AllInSync
	case lessonfile.FormNewLeader:
		old := c.step.before
		if c.step.Do.Verb == "" && !c.forbidden { // the election can end while the learner reads the step with the action
			old = c.step.run.unreplaced
		}
		return now.Leader != "" && now.Leader != old.node && now.Epoch > old.epoch
	case lessonfile.FormSameLeader:
		return c.step.before == leadership{now.Leader, now.Epoch}
	case lessonfile.FormNoLeader:
		return now.Leader == "" || c.recallsOutage(now)
	case lessonfile.FormSendsConfirmed:
		return receiptIsRecent && now.Messages.Confirmed > c.first.Messages.Confirmed+minReceipts
	case lessonfile.FormSendsBlocked:
		return !receiptIsRecent
	case lessonfile.FormZooKeeperDown:
		return now.ZKDown
	case lessonfile.FormState:
		return everyNode(c.nodes(o), func(n Node) bool { return c.isInState(o, n) })
	case lessonfile.FormProblem:
		return c.findProblem(o) || c.recallsProblem(o)
	case lessonfile.FormNoProblem:
		return !c.findProblem(o)
	case lessonfile.FormCounter:
		if reason := now.Queue(c.Queue).Blocked; c.Word == "blocked" && reason != "" && !c.step.foundProblem {
			c.step.run.problem = escape.Text(reason)
		}
		if c.Word == "lost" && c.Order <= 0 && c.step.run.lossIsUnknown(now) { // the count is only a lower bound
			return false
		}
		return cmp.Compare(count(o, c.Word, c.object(o)), c.Number) == c.Order
	case lessonfile.FormOutage:
		return c.compareOutage(o)
	case lessonfile.FormClient:
		return now.IdleClients[c.Word] == c.object(o)
	}
	return c.Form == lessonfile.FormWait
}

// nodes returns the nodes that the condition is about.
func (c *condition) nodes(o *Observation) (nodes []Node) {
	for _, word := range c.Nodes {
		id := cmp.Or(o.Notes[word], word)
		switch {
		case word == lessonfile.All:
			return o.Now.Nodes
		case word != fault.LeaderNode:
		case slices.Contains([]string{"down", "electing", "follower", "learner", "wiped"}, c.Word): // no leader is in that state
			id = c.step.before.node
		default:
			id = cmp.Or(actingLeader(&o.Now).node, c.step.run.last.node)
		}
		nodes = append(nodes, o.Now.Node(id))
	}
	return nodes
}

// object returns the one node or queue that the condition is about, or "".
func (c *condition) object(o *Observation) string {
	if len(c.Nodes) > 0 {
		return c.nodes(o)[0].ID
	}
	return c.Queue
}

func (c *condition) isInState(o *Observation, n Node) bool {
	switch c.Word {
	case "down":
		return !n.Up
	case "follower":
		return hasRole(n, adminapi.RoleFollower) && n.Status.Epoch >= o.Now.Epoch
	case "learner": // the node can become a voter between two polls
		return hasRole(n, adminapi.RoleLearner) || (n.Responding && slices.ContainsFunc(o.NewEvents(), func(e adminapi.Event) bool {
			return e.Kind == adminapi.KindRegistered && e.Fields["incarnation"] == n.Status.Incarnation
		}))
	case "electing":
		hasJoinedNewEpoch := n.Responding && n.Status.Epoch > c.step.before.epoch
		return hasRole(n, adminapi.RoleElecting) || (hasJoinedNewEpoch && !c.forbidden && c.recallsOutage(&o.Now))
	case "caught-up":
		hasLeader := hasRole(n, adminapi.RoleLeader) || hasRole(n, adminapi.RoleFollower)
		return hasLeader && n.Status.Epoch >= o.Now.Epoch && n.Status.Positions.Append >= commitPosition(&c.first)
	case "wiped":
		return n.Responding && n.Status.Incarnation != "" && n.Status.Incarnation != c.step.run.disks[n.ID]
	case "connected":
		return n.Responding && n.Status.ZooKeeper.Connected
	case "disconnected":
		return n.Responding && !n.Status.ZooKeeper.Connected
	}
	return hasRole(n, c.Word)
}

// commitPosition returns the commit position of the leader. Without a leader, it returns the highest one of any node.
func commitPosition(state *State) (position uint64) {
	for _, n := range state.Nodes {
		if state.Leader == "" || n.ID == state.Leader {
			position = max(position, n.Status.Positions.Commit)
		}
	}
	return position
}

// findProblem reports whether the problem of the condition exists, and notes its text.
func (c *condition) findProblem(o *Observation) bool {
	p := o.Now.Problem(health.Kind(c.Word), c.object(o))
	if p != nil {
		c.step.run.problem = p.Label + " " + p.Cause
		c.step.foundProblem = true
	}
	return p != nil
}

// count returns the value of one of [lessonfile.Counters]. The object is its queue or its node, or "".
func count(o *Observation, counter, object string) (value uint64) {
	excess := func(a, b uint64) uint64 { return a - min(a, b) }
	now, before := &o.Now, &o.AtAction
	switch counter {
	case "confirmed":
		return excess(now.Messages.Confirmed, before.Messages.Confirmed)
	case "received":
		return excess(now.Messages.Received, before.Messages.Received)
	case "rejected":
		return excess(now.Nacks, before.Nacks)
	case "enqueued":
		return excess(now.Queue(object).Enqueued, before.Queue(object).Enqueued)
	case "lost":
		return now.Messages.Lost
	case "blocked":
		return uint64(now.Queue(object).BlockedProducers)
	case "lag":
		return excess(commitPosition(now), now.Node(object).Status.Positions.Append)
	}
	if object != "" {
		return now.Queue(object).Depth
	}
	for _, name := range now.LoadQueues {
		value += now.Queue(name).Depth
	}
	return value
}

// describe says what is true instead of the condition.
func (c *condition) describe(o *Observation) string {
	switch c.Form {
	case lessonfile.FormSendsConfirmed, lessonfile.FormSendsBlocked:
		return describeSends(o)
	case lessonfile.FormProblem, lessonfile.FormNoProblem:
		return describeProblems(o)
	}
	return cmp.Or(c.describeSubject(o), describeNodes(o))
}

// describeSubject returns what describeCluster does not say about the subject of the condition, or "".
func (c *condition) describeSubject(o *Observation) string {
	switch c.Form {
	case lessonfile.FormZooKeeperDown:
		return map[bool]string{false: "ZooKeeper runs", true: "ZooKeeper is down"}[o.Now.ZKDown]
	case lessonfile.FormCounter:
		if c.Word == "lost" {
			return "lost is " + c.step.placeholder(o, c.Word)
		}
		return fmt.Sprintf("%s is %d", strings.TrimSpace(c.Word+" "+c.object(o)), count(o, c.Word, c.object(o)))
	case lessonfile.FormOutage:
		return cmp.Or(c.missed, "no outage has ended since the action")
	case lessonfile.FormClient:
		return "the client is on " + cmp.Or(o.Now.IdleClients[c.Word], "no node")
	case lessonfile.FormState:
		others := slices.DeleteFunc(slices.Clone(c.nodes(o)), func(n Node) bool { return c.isInState(o, n) })
		isRole := !slices.Contains([]string{"caught-up", "wiped", "connected", "disconnected"}, c.Word)
		if len(others) > 0 && !isRole {
			return others[0].ID + " is not " + c.Word
		}
	}
	return ""
}

// details implements [Check.details].
func (c *condition) details(o *Observation) string {
	seen := describeCluster(o)
	if subject := c.describeSubject(o); subject != "" {
		seen = subject + "; " + seen
	}
	if !c.forbidden && !c.trueSince.IsZero() && c.Form != lessonfile.FormWait {
		seen = fmt.Sprintf("true for only %.1f s; %s", o.Now.At.Sub(c.trueSince).Seconds(), seen)
	}
	return fmt.Sprintf(" (line %d: %s; seen: %s)", c.Line, c.Words, seen)
}

func describeCluster(o *Observation) string {
	return describeNodes(o) + "; " + describeSends(o) + "; " + describeProblems(o)
}

func describeNodes(o *Observation) string {
	var nodes []string
	for _, n := range o.Now.Nodes {
		state := n.Status.Role
		switch {
		case !n.Up:
			state = "down"
		case !n.Responding:
			state = "not responding"
		case n.Status.State == adminapi.StateCatchingUp || n.Status.State == adminapi.StateLagging:
			state += " and " + n.Status.State
		}
		nodes = append(nodes, n.ID+" "+state)
	}
	return strings.Join(nodes, ", ")
}

func describeSends(o *Observation) string {
	return fmt.Sprintf("%d sends confirmed in this step", count(o, "confirmed", ""))
}

func describeProblems(o *Observation) string {
	var problems []string
	for _, p := range o.Now.Problems {
		problems = append(problems, strings.TrimSpace(string(p.Kind)+" "+escape.Text(p.Name)))
	}
	return "problems: " + cmp.Or(strings.Join(problems, ", "), "none")
}
