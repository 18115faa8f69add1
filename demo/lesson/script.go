package lesson

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"baton/demo/fault"
	"baton/demo/lesson/lessonfile"
	"baton/node/adminapi"
	"baton/repl/quorum"
)

// script is what the steps of one run of a lesson file share. The nodes that the names stand for are in
// Observation.Notes, by name. So is the follower that the current action has selected by its role.
type script struct {
	names      []string   // all names of the file
	firstEpoch uint64     // epoch in which the lesson began
	last       leadership // the latest leader that any state has shown
	// unreplaced is the leader before the last action, until "new leader" has seen its successor.
	unreplaced leadership
	disks      map[string]string // incarnation of each node before the last wipe, or at the start
	passedAt   time.Time         // when the latest step passed
	problem    string            // text of the last problem that an expectation has found
	service    service
	endangered uint64 // latest epoch whose end an action can have caused

	weakSync   bool        // a failover can lose confirmed messages
	previous   State       // latest state that observe has received
	injections []injection // oldest first
	risks      int         // number of actions so far that risk a loss
	outage     outageState
}

// leadership is a leader and its epoch.
type leadership struct {
	node  string
	epoch uint64
}

// scriptStep is a step of a file in one run.
type scriptStep struct {
	lessonfile.Step
	run     *script
	isFirst bool
	before  leadership // the last leader before the action
	begunAt time.Time  // time of the last state before the action
	// endangers is true if the action, together with the earlier faults, affects that leader or its quorum.
	endangers bool
	// foundProblem is true if a condition of this step has found a problem. Its text takes precedence over that of "blocked".
	foundProblem bool
	deferredAt   time.Time // latest time at which an expectation has waited for the detection of a fault
	// revise returns the explanation with the latest $outage, $winner and $lost. It is nil until such an explanation is shown.
	revise func(*State) string

	replayed  bool // the console has ended the replay of this step
	byLearner bool // the learner chooses the actions, so Do is only the solution
}

// newScript returns the steps of a file for one run.
func newScript(f *lessonfile.File, syncMode string) (steps []Step) {
	run := &script{weakSync: !cmp.Or(f.Cluster.Sync, lessonfile.DefaultSync).Durable()}
	for i, s := range f.Steps {
		for _, name := range s.Names {
			run.names = append(run.names, name.Word)
		}
		step := (&scriptStep{Step: s, run: run, isFirst: i == 0}).compile()
		step.Forbidden = append(step.Forbidden, duplicateChecks(syncMode)...)
		steps = append(steps, step)
	}
	return steps
}

// compile converts the step of a file to the form that a session runs.
func (s *scriptStep) compile() Step {
	step := Step{
		Title:       s.Title,
		Story:       s.Text,
		Hint:        s.Hint,
		Queue:       s.Queue,
		Question:    s.Question,
		Task:        s.Task,
		ActionsMax:  s.ActionsMax,
		Show:        s.Show,
		Pace:        s.Pace,
		Target:      s.selectNodes,
		Independent: !s.FollowsFault,
		Timeout:     s.Timeout,
		Explain:     s.explain,
		script:      s,
	}
	step.Verb, step.Label = s.verb()
	for i, c := range s.Choices {
		step.Choices = append(step.Choices, c.Text)
		step.WhyWrong = append(step.WhyWrong, c.Why)
		if c.Right {
			step.Answer = i
		}
	}
	if step.Verb == "transfer" {
		step.Performed = s.run.hasNewTransfer
	}
	for _, c := range s.Expect {
		step.Checks = append(step.Checks, (&condition{Condition: c, step: s}).check())
	}
	step.Checks = append(step.Checks, s.lossChecks()...)
	for _, c := range s.Never {
		step.Forbidden = append(step.Forbidden, (&condition{Condition: c, step: s, forbidden: true}).check())
	}
	switch {
	case len(s.Expect) > 0:
	case s.Show == lessonfile.ShowReplay:
		step.Checks = []Check{{Text: "the replay has ended", Holds: func(*Observation) bool { return s.replayed }}}
	case s.Do.Verb != "":
		step.Checks = []Check{{Text: "the action is done", Holds: actionIsDone}}
	case s.isFirst:
		step.Checks = []Check{{Text: awaitHealth, Holds: actionIsDone}}
	}
	return step
}

func actionIsDone(o *Observation) bool { return o.Acted && !o.duringAction }

// verb returns the values of Step.Verb and Step.Label.
func (s *scriptStep) verb() (verb, label string) {
	forAllServers := s.Do.Verb + "-" + lessonfile.ZooKeeper
	switch {
	case s.Show == lessonfile.ShowReplay:
		return VerbReplay, "replay the last failover"
	case s.Do.Verb == "" && s.Question == "":
		return "", ""
	case s.Do.Verb == "" && len(s.Expect) > 0 && s.Expect[0].Form == lessonfile.FormClient:
		return VerbObserve, "check where the clients are connected"
	case s.Do.Verb == "": // without an action, the answer would appear at once
		return VerbObserve, "see the answer"
	case slices.Contains(s.Do.Targets, lessonfile.ZooKeeper) && slices.Contains(fault.ZooKeeperFaultNames(), forAllServers):
		return forAllServers, ""
	case len(s.Do.Targets) > 0:
		return s.Do.Verb, ""
	}
	return s.Do.Verb, map[string]string{
		"heal":     "remove all network and disk faults",
		"resume":   "resume all paused processes",
		"transfer": "transfer leadership",
		slowAll:    describeVerb(slowAll),
	}[s.Do.Verb]
}

// awaited implements [Step.awaited].
func (s *scriptStep) awaited(o *Observation) string {
	followers := s.Count(fault.FollowerNode)
	needsRoles := followers > 0 || s.Count(fault.LeaderNode) > 0
	needsService := s.Do.Verb == "transfer" || (s.Do.Verb != "" && !s.FollowsFault)
	switch {
	case s.isFirst && !o.Acted && !isUnderLoad(o):
		return awaitHealth
	case needsService && o.Now.Leader == "", needsRoles && actingLeader(&o.Now).node == "":
		return awaitLeader
	case followers == 1 && len(freeFollowers(&o.Now)) == 0:
		return "a follower has no fault"
	case followers > len(freeFollowers(&o.Now)):
		return fmt.Sprintf("%d followers have no fault", followers)
	}
	return ""
}

// actingLeader returns the serving leader, or else a leader that lacks a quorum but has no fault itself. The result is
// zero if there is neither.
func actingLeader(state *State) leadership {
	if state.Leader != "" {
		return leadership{state.Leader, state.Epoch}
	}
	var found leadership
	for _, n := range state.Nodes {
		if hasRole(n, adminapi.RoleLeader) && !hasDefect(state, n.ID) && n.Status.Epoch > found.epoch {
			found = leadership{n.ID, n.Status.Epoch}
		}
	}
	return found
}

func hasRole(n Node, role string) bool { return n.Responding && n.Status.Role == role }

func hasDefect(state *State, node string) bool {
	return slices.ContainsFunc(state.Defects, func(d fault.Defect) bool { return d.Node == node })
}

// freeFollowers returns the running nodes without a fault, other than the leader.
func freeFollowers(state *State) []string {
	leader := actingLeader(state).node
	return slices.DeleteFunc(state.Followers(), func(id string) bool { return id == leader || hasDefect(state, id) })
}

// selectNodes gives the step's names to nodes, and returns the target of its action. It implements Step.Target.
func (s *scriptStep) selectNodes(o *Observation) string {
	for _, name := range s.Names {
		delete(o.Notes, name.Word)
	}
	delete(o.Notes, fault.FollowerNode)
	delete(o.Notes, fault.LeaderNode)
	var ids []string
	for _, word := range s.Do.Targets {
		ids = append(ids, cmp.Or(o.Notes[word], word))
	}
	free := freeFollowers(&o.Now)
	pick := func(role string, isTarget bool) string {
		if role == fault.LeaderNode {
			return actingLeader(&o.Now).node
		}
		if len(free) == 0 { // a learner has acted while the step was not ready
			return ""
		}
		rank := func(id string) int { return s.rankFollower(o, id, isTarget, ids) }
		best := slices.MinFunc(free, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
		free = slices.DeleteFunc(free, func(id string) bool { return id == best })
		return best
	}
	for _, name := range s.Names {
		o.Notes[name.Word] = pick(name.Role, slices.Contains(s.Do.Targets, name.Word))
	}
	for i, word := range s.Do.Targets {
		if word == fault.LeaderNode || word == fault.FollowerNode {
			o.Notes[word] = pick(word, true)
		}
		ids[i] = cmp.Or(o.Notes[word], word)
	}
	if verb, _ := s.verb(); verb != s.Do.Verb { // the verb implies the target
		return ""
	}
	return fault.JoinTarget(slices.Compact(slices.Sorted(slices.Values(ids))))
}

// rankFollower returns a low number for a node that suits a name or a target with the role follower. The action has
// the given targets so far.
func (s *scriptStep) rankFollower(o *Observation, id string, isTarget bool, targets []string) int {
	switch {
	case slices.Contains(targets, id):
		return 3
	case o.Chosen != "" && fault.Includes(o.Chosen, id) != isTarget: // the learner's choice decides
		return 2
	case slices.ContainsFunc(s.run.names, func(name string) bool { return o.Notes[name] == id }):
		return 1
	}
	return 0
}

// observe notes the leader and the service of the latest state.
func (r *script) observe(state *State) {
	r.service.observe(state, r.last.node)
	r.noteOutage(state)
	r.noteActions(state)
	if state.Leader != "" {
		r.last = leadership{state.Leader, state.Epoch}
	}
}

// begin records the baselines of the step when its action begins, or when a step without an action is ready.
func (s *scriptStep) begin(o *Observation, target string) {
	r := s.run
	r.observe(&o.Now)
	s.before = r.last
	s.begunAt = o.Now.At
	s.endangers = s.byLearner || r.canCauseElection(&o.Now, s.Do.Verb, target)
	if !s.byLearner { // observe notes the learner's actions
		r.noteAction(s.Do.Verb, target, &o.Now)
	}
	if s.endangers {
		r.endangered = r.last.epoch
	}
	if s.isFirst {
		r.firstEpoch = r.last.epoch
	}
	if s.isFirst || s.Do.Verb != "" {
		r.unreplaced = r.last
		r.claimOutage()
	}
	if s.isFirst || s.Do.Verb == "wipe" {
		r.disks = map[string]string{}
		for _, n := range o.Now.Nodes {
			r.disks[n.ID] = n.Status.Incarnation
		}
	}
}

// canCauseElection reports whether the action on the target, together with the earlier faults, affects the leader or
// its quorum.
func (r *script) canCauseElection(state *State, verb, target string) bool {
	if verb == "transfer" || verb == blackout || (verb == slowAll && target == "") {
		return true
	}
	isAffected := func(n Node) bool { return !n.Up || hasDefect(state, n.ID) || fault.Includes(target, n.ID) }
	unaffected := slices.DeleteFunc(slices.Clone(state.Nodes), isAffected)
	return isAffected(state.Node(r.last.node)) || len(unaffected) < quorum.Size(len(state.Nodes))
}

// hasNewTransfer reports whether a leadership transfer has begun that no earlier step has caused.
func (r *script) hasNewTransfer(o *Observation) bool {
	return slices.ContainsFunc(o.NewEvents(), func(e adminapi.Event) bool {
		return e.Kind == adminapi.KindTransfer && !e.At.Before(r.passedAt)
	})
}

// followTransfer moves the name of a transfer's target to the new leader, because a learner can leave the choice to
// the old leader.
func (s *scriptStep) followTransfer(o *Observation) {
	isTransfer := s.Do.Verb == "transfer" && len(s.Do.Targets) == 1 && !s.byLearner // a task states which node must lead
	if !isTransfer || !o.LearnerActed || o.Now.Leader == "" || o.Now.Leader == s.before.node {
		return
	}
	target := s.Do.Targets[0]
	planned := o.Notes[target]
	if planned == "" || planned == s.before.node {
		return
	}
	for _, name := range s.Names {
		if o.Notes[name.Word] == o.Now.Leader {
			o.Notes[name.Word] = planned
		}
	}
	o.Notes[target] = o.Now.Leader
}
