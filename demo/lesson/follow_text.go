package lesson

import (
	"fmt"
	"strings"

	"baton/repl/election"
)

// This file holds the texts of the lesson that follows one message. On a screen of 80 by 24 cells, a title has
// one line of 76 columns, and a story has five.

// followRules is the closing text of every round.
const followRules = "A message is safe once a majority of the disks has it. Only then does the producer get a receipt. " +
	"The longest log wins an election, so a new leader has every safe message. " +
	"If the leader fails before the acknowledgement, the consumer gets the message again."

// Titles of the stages to which the code refers.
const (
	stageLeaderDisk = "leader's disk"
	stageMajority   = "majority"
	stageDelivered  = "delivered"
	stageElection   = "election"
)

// stageTitle returns the title of the stage that a move reaches from the given state.
func (r *round) stageTitle(m move, before *State) string {
	switch m {
	case moveSend:
		return stageLeaderDisk
	case moveReplicate:
		return stageMajority
	case moveConfirm:
		return "confirmed"
	case moveDeliver:
		if before.Message.Deliveries > 0 {
			return "redelivered"
		}
		return stageDelivered
	case moveAcknowledge:
		return "acknowledged"
	case moveRelease:
		return "in sync"
	case moveCatchUp:
		return "catch-up"
	case moveResend:
		return "resent"
	}
	return r.killed + " returns"
}

// joinNames joins names as in "n1, n2 and n3".
func joinNames(names []string, conjunction string) string {
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
}

// withVerb joins names, and appends the singular or the plural form of a verb.
func withVerb(names []string, singular, plural string) string {
	if len(names) == 1 {
		return names[0] + " " + singular
	}
	return joinNames(names, "and") + " " + plural
}

// describeDisks returns a text such as "2 of 3 disks". It counts the disks that have A.
func describeDisks(s *State) string {
	count := 0
	for _, n := range s.Nodes {
		if s.HasMessage(n.ID) {
			count++
		}
	}
	return fmt.Sprintf("%d of %d disks", count, len(s.Nodes))
}

// describeStart returns the title and the story of a new round.
func describeStart(s *State) (title, story string) {
	return fmt.Sprintf("%d nodes and one message", len(s.Nodes)),
		"Each node keeps a log of messages on its disk. " + s.Elected().ID + " is the leader: clients talk only to it, " +
			"and it copies its log to the followers. ZooKeeper records who leads. A producer will send one message, A, to a consumer. " +
			"The lesson holds the network links, so A moves only when you press enter. At any step, you can kill one node."
}

// invite returns a sentence that suggests the kill of the leader, or "" after a kill.
func (r *round) invite(question string) string {
	if r.killed != "" {
		return ""
	}
	return " Kill " + r.first.ID + " now to see " + question + "."
}

// describeMove returns the title and the story of the stage that a move has reached.
func (r *round) describeMove(m move, before, now *State) (title, story string) {
	leader := now.Elected().ID
	with, without := now.splitByMessage()
	switch m {
	case moveSend:
		return "A is on the leader's disk",
			leader + " has appended A to its log. The copies for the followers are still held. " +
				"A is not safe yet, because only one disk has it. " +
				leader + " therefore sends no receipt, and the producer waits." + r.invite("whether A survives")
	case moveReplicate:
		next := leader + " does not know that until it gets a reply, so the producer still has no receipt."
		if now.Message.Receipt {
			next = "The consumer's acknowledgement will need this majority too."
		}
		return "A is on a majority of the disks",
			withVerb(with, "has", "have") + " stored A, so A is on " + describeDisks(now) + ". " +
				"A is safe: if one node fails, another still has it. " + next + r.invite("which node wins the election")
	case moveConfirm:
		return "A is confirmed",
			leader + " has learned that a majority has A, and has sent the receipt. A receipt is a promise that A will not be lost." +
				describeStragglers(leader, without) + r.invite("whether the promise holds")
	case moveDeliver:
		return r.describeDelivery(now)
	case moveAcknowledge:
		return "A is acknowledged",
			"The consumer has acknowledged A: it has finished its work. The acknowledgement is a log record too, " +
				"and a majority has stored it. A is still in the log, but it has left the queue." + r.invite("whether A comes back")
	case moveRelease:
		_, behind := before.splitByMessage()
		return "All running nodes have the same log",
			describeCopying(behind, leader) + " A slow follower delays no client, because the leader waits only for a majority."
	case moveCatchUp:
		return leader + " serves clients", describeCatchUp(before, now)
	case moveResend:
		return describeResend(before, now)
	}
	return r.describeRestart(now)
}

// describeStragglers returns a sentence about the followers that lack A, or "" if there are none.
func describeStragglers(leader string, without []string) string {
	if len(without) == 0 {
		return ""
	}
	return " " + leader + " did not wait for " + joinNames(without, "and") + "."
}

// describeCopying says that the followers have copied the log of the leader, and which of them lacked A.
func describeCopying(behind []string, leader string) string {
	if len(behind) == 0 {
		return "All running followers have the whole log of " + leader + "."
	}
	return withVerb(behind, "has", "have") + " copied the missing records from " + leader + ", including A."
}

// describeDelivery returns the title and the story of a first or a repeated delivery.
func (r *round) describeDelivery(now *State) (title, story string) {
	leader := now.Elected().ID
	if now.Message.Deliveries > 1 {
		return "The consumer has received A twice",
			leader + " found A in its log, but no acknowledgement. It cannot know whether the consumer has finished its work, " +
				"so it has delivered A again. A duplicate is better than a loss. A consumer must therefore expect duplicates."
	}
	return "A is delivered",
		leader + " has delivered A, and the consumer works on it. A stays in the queue until the consumer acknowledges it. " +
			"The followers do not know about this delivery." + r.invite("whether A arrives twice")
}

// describeCatchUp returns the story after the followers have connected to a new leader.
func describeCatchUp(before, now *State) string {
	leader := now.Elected().ID
	_, behind := before.splitByMessage()
	if !before.HasMessage(leader) {
		behind = nil
	}
	story := describeCopying(behind, leader) + " " + leader + " now has a majority, and accepts clients. "
	switch {
	case !now.Message.Receipt:
		return story + "The producer lost its connection without a receipt. It cannot know whether A was stored, so it must send A again."
	case now.isAcknowledged():
		return story + "Its log has the acknowledgement, so its queue is empty, and A is not delivered again."
	case now.Message.Deliveries > 0:
		return story + "The consumer lost its connection before it could acknowledge A. It must connect again."
	}
	return story + "The producer has its receipt, so it has nothing to do. A waits in the queue."
}

// describeResend returns the title and the story after the producer has sent A again.
func describeResend(before, now *State) (title, story string) {
	leader := now.Elected()
	if leader.Status.Counters.Enqueued > before.Elected().Status.Counters.Enqueued {
		return "The resend has replaced the lost message",
			leader.ID + " did not have A, so it stored A as a new message. A majority has it, and the producer has its receipt. " +
				"A producer that resends every message without a receipt loses nothing."
	}
	return "A was sent twice, but the queue stores it once",
		"The producer sent A again, with the same ID. " + leader.ID + " knew that ID from its log, " +
			"so it added no second message to the queue, and sent the receipt. " +
			"A producer without a receipt can therefore safely resend."
}

// describeRestart returns the title and the story after the killed node has rejoined.
func (r *round) describeRestart(now *State) (title, story string) {
	leader := now.Elected().ID
	if hasTruncated(now, r.killed) {
		return r.killed + " has removed its old copy of A",
			r.killed + " is a follower now. Its log ended with the first copy of A, which " + leader + " never had. " +
				"The leader's log always counts, so " + r.killed + " moved that copy to its directory diverged/. " +
				"It then copied the log of " + leader + ", with the resent A."
	}
	return r.killed + " is back",
		r.killed + " has compared its log with the log of " + leader + ". It had nothing to remove, " +
			"and has copied the records that it missed. A node that returns does not take over: it follows."
}

// describeVictim returns the title of the step that kills a node.
func describeVictim(s *State, node string) string {
	role := "a follower"
	if node == s.Elected().ID {
		role = "the leader"
	}
	title := "You are about to kill " + node + ", " + role
	if s.Message.Sends == 0 {
		return title
	}
	var holders []string
	for _, n := range s.Nodes {
		if s.HasMessage(n.ID) {
			holders = append(holders, n.ID)
		}
	}
	return title + ". A is on " + joinNames(holders, "and")
}

// A prediction is a possible answer to the question about a kill. Its reason says why it is right or wrong.
type prediction struct{ text, reason string }

// predictFates returns the answers to the question of what happens to A. The first one is right.
func (f forecast) predictFates(node string, isLeader bool) []prediction {
	switch f.fate {
	case fateSendable:
		return []prediction{
			{"A can be sent to a new leader", "The other nodes are a majority."},
			{"A cannot be sent until " + node + " returns", "The other nodes are a majority, so they do not need " + node + "."},
		}
	case fateGone:
		return []prediction{
			{"A is gone, unless it is resent", "Only " + node + " had it."},
			{"the new leader delivers A", "No follower had received A, so the new leader does not have it."},
			{"A is delivered when " + node + " returns", node + " returns as a follower, and removes the records that the leader lacks."},
		}
	case fateConfirmable:
		return []prediction{
			{"A can be confirmed", "The running nodes are a majority."},
			{"A cannot be confirmed", "A receipt needs a majority, and not every node."},
		}
	case fateSurvives:
		return []prediction{
			{"A survives", "It was on a majority of the disks."},
			{"A is gone", "One failure cannot remove A from a majority of the disks."},
		}
	case fateRedelivered:
		return []prediction{
			{"A is delivered again", "No log has an acknowledgement."},
			{"A is not delivered again", "A delivery is not in the log, so the new leader cannot know of it."},
		}
	}
	if isLeader {
		return []prediction{
			{"A is not delivered again", "A majority has the acknowledgement."},
			{"A is delivered again", "The acknowledgement is in the log, so the new leader knows of it."},
		}
	}
	return []prediction{
		{"A is not delivered again", "The consumer stays connected."},
		{"A is delivered again", "The same leader serves the consumer, and remembers the delivery."},
	}
}

// question returns the question about a kill, its choices, and why each wrong choice is wrong. The first choice
// is the right one.
func (f forecast) question(node string, isLeader bool) (question string, choices, whyWrong []string) {
	fates := f.predictFates(node, isLeader)
	fates[0].reason = "" // only the wrong part of a choice needs a reason
	question = "Who leads afterwards, and what happens to A?"
	rightLeader := prediction{text: joinNames(f.leaders, "or") + " leads, and "}
	var leaders []prediction
	switch {
	case len(f.losers) == 0: // the logs are equal
		question = "What happens to A?"
		leaders = []prediction{{}}
	case isLeader:
		reason := withVerb(f.losers, "lacks", "lack") + " A, and a shorter log cannot win."
		leaders = []prediction{rightLeader, {joinNames(f.losers, "or") + " leads, and ", reason}}
	default:
		leaders = []prediction{rightLeader, {"a follower leads, and ", "Only the leader's failure causes an election."}}
	}
	for _, leader := range leaders {
		for _, fate := range fates {
			choices = append(choices, leader.text+fate.text)
			whyWrong = append(whyWrong, strings.TrimSpace(leader.reason+" "+fate.reason))
		}
	}
	return question, choices, whyWrong
}

// describeNewLeader says which node won the election after the first leader, and why.
func describeNewLeader(s *State, first Node) string {
	winner := s.Elected().ID
	_, without := s.splitByMessage()
	if s.HasMessage(winner) && len(without) > 0 {
		return winner + " won because the longest log wins: it has A, and " + withVerb(without, "does", "do") + " not."
	}
	rule := election.Rule(electionAfter(s, first).Fields["rule"])
	return winner + " won because " + rule.Explain() + "."
}

// describeElection returns the title and the story after the kill of the leader.
func (r *round) describeElection(s *State) (title, story string) {
	m := &s.Message
	winner := s.Elected().ID
	story = describeNewLeader(s, r.first) + " "
	switch {
	case m.Sends == 0:
		return winner + " is the new leader",
			story + fmt.Sprintf("An election needs a majority: %d of the %d nodes. ", s.majority(), len(s.Nodes)) +
				"A was not sent yet, so the producer only has to connect to " + winner + "."
	case !s.HasMessage(winner):
		return "A is gone, and " + winner + " is the new leader",
			"A is gone, because only " + r.killed + " had it. " +
				"No promise was broken: the producer has no receipt, so it still has A and will send it again."
	}

	story += fmt.Sprintf("An election needs %d of the %d nodes, and A was on a majority of the disks, so at least one voter had it. ",
		s.majority(), len(s.Nodes))
	switch {
	case !m.Receipt:
		story += "The producer has no receipt, and cannot know that A survived."
	case m.Acknowledged:
		story += "The acknowledgement survived in the same way."
	case m.Deliveries > 0:
		story += "No log has an acknowledgement, so A is still in the queue."
	default:
		story += "The promise of the receipt holds."
	}
	return "A survives, and " + winner + " is the new leader", story
}

// describeFollowerKill returns the title and the story after the kill of a follower.
func (r *round) describeFollowerKill(s *State) (title, story string) {
	leader := r.first.ID
	story = fmt.Sprintf("Only the failure of the leader causes an election. %s still leads, and its clients stay connected. "+
		"%d of the %d nodes run, which is a majority. ", leader, len(s.Nodes)-1, len(s.Nodes))
	switch {
	case s.Message.Sends == 0:
		story += "A can be sent as before."
	case s.isAcknowledged():
		story += "A stays acknowledged, and is not delivered again."
	case !s.HasMessage(r.killed):
		story += r.killed + " did not have A, so no copy was lost."
	default:
		story += r.killed + " had a copy of A, but " + leader + " has one too. Another follower must now take its place in the majority."
	}
	return r.killed + " is down, and there is no election", story
}

// classifyKill returns the element of [KillsToTry] that describes the kill of this round, or "" if none does.
func (r *round) classifyKill() string {
	switch {
	case r.killed == "":
		return ""
	case r.killed != r.first.ID:
		return killFollower
	}
	return map[string]string{stageLeaderDisk: killOnOneDisk, stageMajority: killOnMajority, stageDelivered: killDelivered}[r.killStage]
}

// describeNode returns the note of a node in the diagram.
func describeNode(s *State, n Node) string {
	leader := s.Elected().ID
	switch {
	case n.Exited:
		return "killed"
	case !n.Up:
		return "starts"
	case leader == "":
		return "votes"
	case n.ID == leader && s.awaitsFollowers():
		return "waits for followers"
	case n.ID == leader && s.Message.SendEpoch == n.Status.Epoch && !s.Message.Receipt:
		return "waits for a reply"
	case s.isHeld(leader, n.ID) && s.HasMessage(leader) && !s.HasMessage(n.ID):
		return "waits for A"
	case s.isHeld(leader, n.ID):
		return "its link is held"
	case s.isHeld(n.ID, leader):
		return "its reply is held"
	}
	return ""
}
