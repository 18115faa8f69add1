package lesson

import (
	"baton/demo/runreport"
	"baton/node/pkg/textfmt"
)

// syncRun is one of the two runs of a lesson that injects one fault under a weak sync mode, and then under
// [DefaultSync].
type syncRun struct {
	result runreport.SyncResult // the steps fill it in
	first  *syncRun             // run under the weak mode; nil in that run itself
}

// compareSyncModes returns the steps of both runs. The function steps returns those of one run, which must
// begin with syncRun.startStep and end with syncRun.countStep.
func compareSyncModes(weakMode string, steps func(*syncRun) []Step) (all []Step) {
	weak := &syncRun{result: runreport.SyncResult{Sync: weakMode}}
	safe := &syncRun{result: runreport.SyncResult{Sync: DefaultSync}, first: weak}
	for _, run := range []*syncRun{weak, safe} {
		for _, step := range steps(run) {
			step.Title = run.result.Sync + ": " + step.Title
			all = append(all, step)
		}
	}
	return all
}

func (r *syncRun) isWeak() bool { return r.first == nil }

// pick returns the first argument in the run under the weak mode, and the second in the other run.
func pick[T any](r *syncRun, weak, safe T) T {
	if r.isWeak() {
		return weak
	}
	return safe
}

// startStep returns the step that pauses the consumers, so that the queues hold messages that a fault could lose.
// In the second run, it first changes the sync mode.
func (r *syncRun) startStep(story string) Step {
	const backlogMin = 30
	hasMode := func(n Node) bool { return n.Status.Sync == r.result.Sync }
	return Step{
		Title: pick(r, "Build a backlog", "Start the second run"),
		Story: story,
		Verb:  pick(r, holdConsumers, VerbRestartWithDefaultSync),
		Label: pick(r, "", "restart all nodes with "+DefaultSync+", and pause the consumers"),
		Checks: []Check{{
			Text: "all nodes use " + r.result.Sync + ", and the queues have a backlog",
			Holds: func(s *Observation) bool {
				isReady := s.Now.AllInSync && everyNode(s.Now.Nodes, hasMode)
				return s.Acted && isReady && s.Now.Messages.Waiting() > backlogMin
			},
		}},
	}
}

// noLossByChance explains a run in which a sync mode that can lose messages has lost none.
const noLossByChance = "No confirmed message was lost this time. Your fault came at a moment when every confirmed " +
	"message was safe, which this sync mode does not guarantee. To see a loss, start again and let the lesson inject the fault."

// lossHiddenByRemoval explains a run in which the ledger cannot distinguish lost messages from removed ones.
const lossHiddenByRemoval = "The number of lost messages is unknown, because you also removed messages from the queues. " +
	"To see the loss, start again and leave the queues unchanged."

// countStep completes a step that has a story and a question. The step waits until the queues are drained. Under the weak
// mode, a confirmed message must then be missing, unless the learner has chosen the time of the fault or has
// removed messages. Otherwise, none may be missing.
func (r *syncRun) countStep(step Step, explanation string) Step {
	step.Title = "Count the lost messages"
	step.Verb = stopProducers
	step.Checks = []Check{{
		Text: "the queues are empty, and the messages are counted",
		Holds: func(s *Observation) bool {
			lost := s.Now.Messages.Lost > 0
			lossIsUncertain := r.isWeak() && (s.LearnerActed || s.Now.Messages.Removed > 0)
			return queuesDrained(s) && (lost == r.isWeak() || lossIsUncertain)
		},
	}}
	step.Forbidden = pick(r, nil, []Check{messagesMissing()})
	step.Explain = func(s *Observation) string {
		if s.Now.Messages.LossUnknown && s.Now.Messages.Lost == 0 {
			return lossHiddenByRemoval
		}
		if r.isWeak() && s.Now.Messages.Lost == 0 {
			return noLossByChance
		}
		return explanation
	}
	step.Results = func(s *Observation) runreport.SyncResults {
		r.result.Confirmed = s.Now.Messages.Confirmed
		r.result.Lost = s.Now.Messages.Lost
		r.result.LossUnknown = s.Now.Messages.LossUnknown && s.Now.Messages.Lost == 0
		if r.isWeak() {
			return runreport.SyncResults{r.result}
		}
		return runreport.SyncResults{r.first.result, r.result}
	}
	return step
}

func partitionLesson() Lesson {
	const weakMode = "local_disk"
	return Lesson{
		Name:  "partition",
		Title: "Partition and sync modes",
		About: "Isolate the leader under local_disk and quorum_disk, and compare the loss",
		Rule: "With local_disk, a confirmed message may be on only one disk, so a failover can lose it. " +
			"With quorum_disk, every new leader has it.",
		Sync:  weakMode,
		Steps: func() []Step { return compareSyncModes(weakMode, partitionSteps) },
	}
}

func partitionSteps(r *syncRun) []Step {
	start := r.startStep(pick(r,
		"The sync mode says when a send is confirmed. This lesson isolates the leader under two modes. "+
			"With local_disk, the leader confirms a send as soon as its own disk has the message. "+
			"A fault can lose only queued messages, so the consumers pause first. "+
			"Above "+textfmt.Count(backlogMax, "message")+", the producers pause between the steps.",
		"With quorum_disk, the default, the leader waits until 2 of the 3 disks have the message. "+
			"The message counts start again at zero."))
	question := Step{
		Story: pick(r,
			"The producers stop, and the consumers drain the queues. Any confirmed message that does not arrive is lost.",
			"The consumers drain the queues again."),
		Question: pick(r, "Can this partition lose confirmed messages?", "Can the same partition lose confirmed messages now?"),
		Choices: []string{
			"yes, those that only the isolated leader had",
			"no, the new leader has every confirmed message",
			"no, the old leader hands them over later",
		},
		Answer: pick(r, 0, 1),
		WhyWrong: []string{
			0: "Without a quorum, the isolated leader could not confirm those sends.",
			1: "With local_disk, the old leader confirmed sends that no follower had.",
			2: "Logs are never merged. The old leader discards what the new one lacks.",
		},
	}
	count := r.countStep(question, pick(r,
		"The isolated leader kept confirming sends, and had to discard them when it rejoined. "+
			"Their producers have receipts, so they will never resend them.",
		"The producers got no receipts from the isolated leader, so they resent those messages to the new one."))
	return []Step{start, isolateLeaderStep(r), healPartitionStep(r), count}
}

func isolateLeaderStep(r *syncRun) Step {
	return Step{
		Title: "Isolate the leader",
		Story: pick(r,
			"A network partition separates the leader from the followers and from ZooKeeper. "+
				"The leader's clients stay connected for a while, and keep sending.",
			"The same partition isolates the leader."),
		Verb:   VerbIsolateAndSend,
		Target: rememberLeader,
		Checks: []Check{
			leaderChanged(),
			failoverComplete(),
			{
				Text: "the old leader kept appending to its log",
				Holds: func(s *Observation) bool {
					n := s.Now.Node(s.Notes["leader"])
					return s.Acted && n.Status.Positions.Append > s.AtAction.Node(n.ID).Status.Positions.Append
				},
			},
		},
	}
}

func healPartitionStep(r *syncRun) Step {
	return Step{
		Title: "Heal the partition",
		Story: pick(r,
			"The logs of the two leaders now end with different records. The old leader rejoins as a follower.",
			"Again, the old leader has records that the new leader lacks."),
		Verb:   "heal",
		Target: rememberedLeader,
		Checks: []Check{allInSync(), sendsConfirmed("the new leader confirms sends")},
	}
}
