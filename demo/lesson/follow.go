package lesson

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
)

func followLesson() Lesson {
	return Lesson{
		Name:       FollowName,
		Title:      "Follow one message",
		About:      "Move one message step by step, and kill a node at any step",
		Rule:       followRules,
		OwnCluster: true,
		MoreNodes:  true,

		followsMessage: true,
	}
}

// round is one run of the lesson that follows one message. It creates each step when the previous one has
// ended, from the observed state. The session's mutex guards it.
type round struct {
	auto bool // kill the leader when A is on a majority and has no receipt

	first   Node     // leader at the start of the round
	title   string   // title of the current stage
	story   string   // text of the current stage
	stages  []Stage  // stages that were reached
	planned []string // titles of the stages that remain

	acknowledgement Append // where the leader appends the consumer's acknowledgement; zero before that step

	chosen    string // node that the current step is about to kill
	killed    string
	killStage string // title of the stage at which the node was killed
	restarted bool   // the restart of the killed node has been explained
	ended     bool   // the last step has passed
}

// firstStep returns the step that waits for the new cluster.
func (r *round) firstStep() Step {
	return Step{
		Title: "The cluster starts",
		Story: "This lesson has a cluster of its own, without any messages.",
		Checks: []Check{{
			Text:  "the cluster has a leader, and all followers are in sync",
			Holds: func(s *Observation) bool { return s.Now.logsAreEqual() && everyNode(s.Now.Nodes, isUp) },
		}},
		Explain: func(s *Observation) string {
			r.first = s.Now.Elected()
			r.title, r.story = describeStart(&s.Now)
			return r.story
		},
		continues: true,
	}
}

func isUp(n Node) bool { return n.Up }

// updatePlan returns the moves that remain in this round, and stores the titles of their stages.
func (r *round) updatePlan(s *State) []move {
	moves := s.plan()
	if r.killed != "" && !r.restarted {
		moves = append(moves, moveRestart)
	}
	r.planned = nil
	for _, m := range moves {
		r.planned = append(r.planned, r.stageTitle(m, s))
	}
	return moves
}

// nextStep returns the step that follows the current one.
func (r *round) nextStep(s *State) Step {
	moves := r.updatePlan(s)
	if r.auto && r.killed == "" && len(moves) > 0 && moves[0] == moveConfirm {
		r.chosen = r.first.ID
	}
	switch {
	case r.chosen != "":
		return r.killStep(s)
	case len(moves) > 0:
		return r.moveStep(moves[0], s)
	}
	return r.lastStep()
}

// moveStep returns the step that shows the current stage, and whose action is the next move.
func (r *round) moveStep(m move, s *State) Step {
	action := r.actionOf(m, s)
	before := *s
	if m == moveAcknowledge {
		leader := s.Elected().Status
		r.acknowledgement = Append{Epoch: leader.Epoch, Position: leader.Positions.Append}
	}
	return Step{
		Title:      r.title,
		Story:      r.story,
		Verb:       action.verb,
		Target:     func(*Observation) string { return action.target },
		Label:      action.label,
		Leaderless: true,
		Checks:     []Check{{Text: action.waitsFor, Holds: action.done}},
		Explain: func(s *Observation) string {
			r.stages = append(r.stages, Stage{r.stageTitle(m, &before), StageDone})
			r.restarted = r.restarted || m == moveRestart
			r.title, r.story = r.describeMove(m, &before, &s.Now)
			return r.story
		},
		continues: true,
	}
}

// action is the action of a move, and the condition that ends it.
type action struct {
	verb, target string
	label        string
	waitsFor     string
	done         func(*Observation) bool
}

// actionOf returns the action that performs a move in the given state.
func (r *round) actionOf(m move, s *State) action {
	leader := s.Elected()
	hasReceipt := func(s *Observation) bool { return s.Now.Message.Receipt }
	unchanged := FormatLinks(s.Message.Held)
	switch m {
	case moveSend:
		stored := func(s *Observation) bool { return s.Now.HasMessage(leader.ID) }
		return action{VerbSend, FormatLinks(s.holdsExcept(nil, true)), "let the producer send A", leader.ID + " stores A", stored}
	case moveReplicate:
		with, _ := s.splitByMessage()
		holders := s.nextHolders()
		target := FormatLinks(s.holdsExcept(holders, !s.Message.Receipt))
		added := slices.DeleteFunc(holders, func(id string) bool { return slices.Contains(with, id) })
		stored := func(s *Observation) bool { return s.Now.isOnMajority() }
		return action{VerbHold, target, "let A reach " + joinNames(added, "and"), "a majority stores A", stored}
	case moveConfirm:
		target := FormatLinks(s.holdsExcept(s.nextHolders(), false))
		label := "let " + joinNames(s.nextHolders(), "and") + " reply to " + leader.ID
		return action{VerbHold, target, label, "the producer gets a receipt", hasReceipt}
	case moveResend:
		return action{VerbSend, unchanged, "let the producer send A again", "the producer gets a receipt", hasReceipt}
	case moveDeliver:
		delivered := func(s *Observation) bool { return s.Now.Message.DeliveryEpoch == leader.Status.Epoch }
		return action{VerbSubscribe, unchanged, "connect the consumer to " + leader.ID, "the consumer receives A", delivered}
	case moveAcknowledge:
		acknowledged := func(s *Observation) bool { return s.Now.Message.Acknowledged }
		return action{VerbAcknowledge, unchanged, "let the consumer acknowledge A", "a majority stores the acknowledgement", acknowledged}
	case moveRestart:
		return r.restartAction(s)
	}
	inSync := func(s *Observation) bool { return len(s.Now.Message.Held) == 0 && s.Now.logsAreEqual() }
	label := "release all links"
	if m == moveCatchUp {
		label = "let the followers connect to " + leader.ID
	}
	return action{VerbHold, "", label, "the followers copy the log of " + leader.ID, inSync}
}

// restartAction returns the action that restarts the killed node. The learner may start the node instead,
// also at an earlier step.
func (r *round) restartAction(s *State) action {
	wasDown := s.Node(r.killed).Exited
	a := action{verb: "start", target: r.killed, label: "restart " + r.killed, waitsFor: r.killed + " has the same log as the leader"}
	if !wasDown {
		a.verb = VerbObserve
		a.label = "look at the log of " + r.killed
	}
	a.done = func(s *Observation) bool {
		node := s.Now.Node(r.killed)
		rejoined := node.Up && node.Status.Role != adminapi.RoleStarting && s.Now.logsAreEqual()
		lostCopy := len(s.Now.Message.Appends) > 1 && s.AtStart.HasMessage(r.killed) && wasDown
		return (s.Acted || wasDown) && rejoined && (!lostCopy || hasTruncated(&s.Now, r.killed))
	}
	return a
}

// hasTruncated reports whether a node has removed a divergent tail from its log.
func hasTruncated(s *State, node string) bool {
	return slices.ContainsFunc(s.Events, func(e adminapi.Event) bool { return e.Kind == adminapi.KindTruncated && e.Node == node })
}

// killStep returns the step that asks for a prediction, and then kills the chosen node.
func (r *round) killStep(s *State) Step {
	node := r.chosen
	expected := s.forecastKill(node)
	step := r.killedStep(node)
	step.Title = describeVictim(s, node)
	isLeader := node == r.first.ID
	step.Question, step.Choices, step.WhyWrong = expected.question(node, isLeader)
	if !r.auto { // the answer begins with what happens to A
		right := expected.predictFates(node, isLeader)[0]
		explainLeader := step.Explain
		step.Explain = func(s *Observation) string {
			whyLeader := explainLeader(s)
			r.story = strings.TrimPrefix(r.story, whyLeader+" ") // the next step does not repeat it
			return right.text + ". " + right.reason + " " + whyLeader
		}
	}
	step.Hint = "A majority of the nodes elects the one with the longest log. A follower's failure needs no election."
	step.Verb = "kill"
	step.Target = func(*Observation) string { return node }
	step.Leaderless = true
	step.continues = false
	step.Forbidden = []Check{{
		Text: "the election or the fate of A contradicts the rules of this lesson",
		Holds: func(s *Observation) bool {
			leader := s.Now.Elected().ID
			expectsMessage := s.Now.Message.Sends > 0 && expected.fate != fateGone
			asExpected := slices.Contains(expected.leaders, leader) && s.Now.HasMessage(leader) == expectsMessage
			return r.hasSettled(&s.Now) && !asExpected
		},
	}}
	return step
}

// killedStep returns the step that waits for the result of a kill.
func (r *round) killedStep(node string) Step {
	waitsFor := node + " is down"
	if node == r.first.ID {
		waitsFor = "the other nodes elect a leader"
	}
	return Step{
		Title:  node + " was killed",
		Checks: []Check{{Text: waitsFor, Holds: func(s *Observation) bool { return r.hasSettled(&s.Now) }}},
		Explain: func(s *Observation) string {
			r.updatePlan(&s.Now)
			if node != r.first.ID {
				r.title, r.story = r.describeFollowerKill(&s.Now)
				return r.first.ID + " still leads. There was no election."
			}
			if election := (Stage{stageElection, StageDone}); !slices.Contains(r.stages, election) {
				r.stages = append(r.stages, election)
			}
			r.title, r.story = r.describeElection(&s.Now)
			if r.auto { // the outcome of a headless lesson lists no stories
				return r.story
			}
			return describeNewLeader(&s.Now, r.first)
		},
		continues: true,
	}
}

// hasSettled reports whether a node was killed, and the cluster has come as far as the held links allow.
func (r *round) hasSettled(s *State) bool {
	if r.killed != r.first.ID {
		return r.killed != ""
	}
	leader := s.Elected().Status
	if electionAfter(s, r.first) == nil || leader.Epoch <= r.first.Status.Epoch {
		return false
	}
	hasVoted := func(n Node) bool { return !n.Up || n.Status.Sealed >= leader.Epoch }
	startedEpoch := leader.Storage.End.Epoch == leader.Epoch
	return startedEpoch && everyNode(s.Nodes, hasVoted) && (s.awaitsFollowers() || s.logsAreEqual())
}

// electionAfter returns the event with the result of the first election after a leader's epoch, or nil.
func electionAfter(s *State, after Node) *adminapi.Event {
	i := slices.IndexFunc(s.Events, func(e adminapi.Event) bool {
		return e.Kind == adminapi.KindElected && e.Epoch > after.Status.Epoch
	})
	if i < 0 {
		return nil
	}
	return &s.Events[i]
}

// lastStep returns the step that shows the last stage, after which no move remains.
func (r *round) lastStep() Step {
	return Step{
		Title:      r.title,
		Story:      r.story,
		Verb:       VerbObserve,
		Label:      "show the rules",
		Leaderless: true,
		Checks:     []Check{{Text: "all logs are equal", Holds: func(s *Observation) bool { return s.Acted && s.Now.logsAreEqual() }}},
		Explain: func(*Observation) string {
			r.ended = true
			return ""
		},
		continues: true,
	}
}

// recordKill adds a kill to the round.
func (r *round) recordKill(node string) {
	if len(r.stages) > 0 {
		r.killStage = r.stages[len(r.stages)-1].Title
	}
	r.killed = node
	r.chosen = ""
	r.stages = append(r.stages, Stage{node + " killed", StageKill})
	if node == r.first.ID {
		r.planned = []string{stageElection}
	}
}

// findDisturbance returns why the round cannot continue in this state, or "".
func (r *round) findDisturbance(s *State) string {
	exited := s.Message.Exited
	replaced := s.Elected().Status.Epoch > r.first.Status.Epoch && s.Node(r.first.ID).Up && !slices.Contains(exited, r.first.ID)
	switch {
	case len(exited) > 1:
		return fmt.Sprintf("%s stopped after %s, but a round allows one kill", exited[1], exited[0])
	case r.first.ID == "" && len(exited) > 0:
		return exited[0] + " stopped before the round began"
	case r.first.ID != "" && replaced:
		return "the leader changed without a kill"
	}
	return ""
}

// followMessage reacts to a kill, whoever caused it. It reports whether the current step is still the same, and
// can be evaluated. The caller must hold s.mu.
func (s *Session) followMessage() bool {
	r := s.round
	m := &s.mu
	now := &m.observation.Now
	if reason := r.findDisturbance(now); reason != "" {
		s.failLesson(reason)
		return false
	}
	if m.acting { // the action can still change the held links
		return false
	}
	if r.killed != "" || len(now.Message.Exited) == 0 {
		return true
	}

	node := now.Message.Exited[0]
	wasChosen := node == r.chosen
	r.recordKill(node)
	if !wasChosen {
		s.skipTo(r.killedStep(node))
		return false
	}
	if !m.observation.Acted {
		s.beginAction(m.steps[m.view.Step], time.Now())
	}
	return true
}

// skipTo leaves the current step unfinished, and continues with a new one. The steps only ever grow, so that
// the index of a step identifies its question. The caller must hold s.mu.
func (s *Session) skipTo(step Step) {
	m := &s.mu
	m.view.Steps[m.view.Step].Do = ""
	s.appendStep(step)
	m.view.Step++
	m.stepBegun = false
	m.explained = false
	m.observation.Acted = false
}

// killCandidates returns the nodes that the learner can choose now. The caller must hold s.mu.
func (s *Session) killCandidates() []string {
	r := s.round
	m := &s.mu
	isMoving := m.acting || (m.stepBegun && m.observation.Acted)
	if r == nil || r.first.ID == "" || r.killed != "" || m.finished || isMoving {
		return nil
	}
	var ids []string
	for _, n := range m.observation.Now.Nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// ChooseKill selects the node that the learner wants to kill at the current stage. It kills nothing and
// does no I/O. The next step asks for a prediction, and its action is the kill. An empty node cancels the
// choice. ChooseKill returns an error that wraps [ErrNoKill] unless the node is in [MessageView.Candidates].
func (s *Session) ChooseKill(node string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.round
	candidates := s.killCandidates()
	switch {
	case r == nil:
		return fmt.Errorf("%w: this lesson chooses its own faults", ErrNoKill)
	case node == r.chosen:
		return nil
	case r.killed != "" || s.mu.finished:
		return fmt.Errorf("%w: start the lesson again for another kill", ErrNoKill)
	case len(candidates) == 0:
		return fmt.Errorf("%w: wait until the step has ended", ErrNoKill)
	case node != "" && !slices.Contains(candidates, node):
		return fmt.Errorf("%w: choose %s", ErrNoKill, joinNames(candidates, "or"))
	}
	r.chosen = node
	s.skipTo(r.nextStep(&s.mu.observation.Now))
	return nil
}

// addRound adds the state of the round to a view. A finished lesson no longer observes the cluster, so its
// view has no picture of the message. The caller must hold s.mu.
func (s *Session) addRound(v *View) {
	v.Kill = s.round.classifyKill()
	if !s.mu.finished {
		v.Message = s.messageView()
	}
}

// messageView returns the display state of the round. The caller must hold s.mu.
func (s *Session) messageView() *MessageView {
	r := s.round
	now := &s.mu.observation.Now
	leader := now.Elected().ID
	v := &MessageView{
		Leader:       leader,
		Sends:        now.Message.Sends,
		Receipt:      now.Message.Receipt,
		Deliveries:   now.Message.Deliveries,
		Acknowledged: now.isAcknowledged(),
		Stages:       slices.Clone(r.stages),
		Candidates:   s.killCandidates(),
		Chosen:       r.chosen,
		Killed:       r.killed,
	}
	for _, n := range now.Nodes {
		v.Nodes = append(v.Nodes, MessageNode{
			ID:                 n.ID,
			Down:               !n.Up,
			AwaitsFollowers:    n.ID == leader && now.awaitsFollowers(),
			HasMessage:         now.HasMessage(n.ID),
			HasAcknowledgement: v.Acknowledged && r.acknowledgement.isOnDisk(&n.Status),
			Note:               describeNode(now, n),
		})
	}
	for _, l := range now.Message.Held {
		if l.From == leader || l.To == leader { // the other links carry no log
			v.Held = append(v.Held, l)
		}
	}

	if last := len(v.Stages) - 1; last >= 0 && v.Stages[last].State == StageDone {
		v.Stages[last].State = StageCurrent
	}
	for _, title := range r.planned {
		v.Stages = append(v.Stages, Stage{title, StagePlanned})
	}
	return v
}
