package lesson

import (
	"fmt"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
)

func wipedDiskLesson() Lesson {
	return Lesson{
		Name:  "wiped-disk",
		Title: "Disk replacement",
		About: "Wipe a follower's disk and see when the node may vote again",
		Rule: "A node with an empty disk may not vote until it has copied the log. Otherwise it could help to elect a " +
			"leader that lacks confirmed messages.",
		Steps: func() []Step {
			return []Step{
				introStep("A new disk is empty",
					"After a disk replacement, a node has its old name but an empty log. "+
						"The messages that the node had acknowledged to the leader are gone from its disk."),
				wipeFollowerStep(),
			}
		},
	}
}

func wipeFollowerStep() Step {
	return Step{
		Title:    "Wipe a follower",
		Story:    "A follower is killed and restarts with an empty data directory.",
		Question: "Can the node vote immediately?",
		Choices: []string{
			"yes, because it still has the same name",
			"no, it must copy the log first",
			"no, it is excluded forever",
		},
		Answer: 1,
		Hint:   "Could an empty node help to elect a leader with an incomplete log?",
		Verb:   "wipe",
		Target: func(s *Observation) string {
			id := rememberFollower(s)
			s.Notes["incarnation"] = s.Now.Node(id).Status.Incarnation
			return id
		},
		Checks: []Check{
			{
				Text: "the node restarted with a new incarnation (disk ID)",
				Holds: func(s *Observation) bool {
					n := s.Now.Node(s.Notes["follower"])
					hasNewDisk := n.Status.Incarnation != "" && n.Status.Incarnation != s.Notes["incarnation"]
					return s.Acted && n.Responding && hasNewDisk
				},
			},
			{
				Text: "the node joined as a non-voting learner",
				Holds: func(s *Observation) bool {
					isLearner := s.Now.Node(s.Notes["follower"]).Status.Role == adminapi.RoleLearner
					// The node may have become a voter between two polls.
					return s.Acted && (isLearner || incarnationRegistered(s))
				},
			},
			{
				Text:  "the node copied the log and became a voter",
				Holds: func(s *Observation) bool { return s.Acted && s.Now.AllInSync && incarnationRegistered(s) },
			},
			sendsConfirmed("sends are still confirmed"),
		},
		Forbidden: []Check{duplicateSeen()},
		Explain: func(s *Observation) string {
			copied := fmt.Sprintf("%s copied the whole log in %.1f s. ", s.Notes["follower"], s.Elapsed().Seconds())
			return copied +
				"The node did not count toward the quorum until the leader had registered the new disk." +
				describeUnrelatedElection(s)
		},
	}
}

// incarnationRegistered reports whether the leader has registered the new disk ID (incarnation) of
// the wiped node.
func incarnationRegistered(s *Observation) bool {
	status := s.Now.Node(s.Notes["follower"]).Status
	if status.Incarnation == s.Notes["incarnation"] {
		return false
	}
	return slices.ContainsFunc(s.NewEvents(), func(e adminapi.Event) bool {
		return e.Kind == adminapi.KindRegistered && e.Fields["incarnation"] == status.Incarnation
	})
}

// backlogStep pauses the consumers, so that the queues hold messages that a fault could lose.
func backlogStep() Step {
	const backlogMin = 30
	return Step{
		Title: "Build a backlog",
		Story: "The consumers are paused, so that messages stay in the queues. A failure can lose only messages that are still queued. " +
			"Above " + textfmt.Count(backlogMax, "message") + ", the producers pause between the steps.",
		Verb: holdConsumers,
		Checks: []Check{{
			Text: "the queues have a backlog",
			Holds: func(s *Observation) bool {
				return s.Acted && s.Now.Messages.Outstanding > backlogMin
			},
		}},
	}
}

// policyIntroStep returns the first step of a lesson about a sync mode. promise is the sentence that says
// when the mode confirms a send.
func policyIntroStep(mode, promise string) Step {
	return introStep("The sync mode", "This cluster uses the sync mode "+mode+". "+promise)
}

func syncLocalLesson() Lesson {
	return syncLesson(Lesson{
		Name:  "sync-local",
		Title: "Partition with local_disk",
		About: "Isolate the leader under local_disk and count the lost messages",
		Rule:  "With local_disk, a confirmed message may be on only one disk, so a failover can lose it.",
		Sync:  "local_disk",
	}, losesMessages)
}

func syncQuorumLesson() Lesson {
	return syncLesson(Lesson{
		Name:  "sync-quorum",
		Title: "Partition with quorum_disk",
		About: "Isolate the leader under quorum_disk and verify that no message is lost",
		Rule:  "With quorum_disk, a confirmed message is on a majority of the disks, so every new leader has it.",
		Sync:  "quorum_disk",
	}, keepsMessages)
}

// durability says whether the sync mode of a lesson loses confirmed messages in its fault.
type durability uint8

const (
	keepsMessages durability = iota
	losesMessages
)

// syncLesson adds the steps that partition the leader to l.
func syncLesson(l Lesson, mode durability) Lesson {
	expectsLoss := mode == losesMessages
	promise := "A send is confirmed after a quorum (2 of 3 nodes) has the message on disk."
	if expectsLoss {
		promise = "A send is confirmed as soon as the leader has the message on its own disk. " +
			"This policy is faster, but is no safer than a single broker."
	}
	l.Steps = func() []Step {
		return []Step{
			policyIntroStep(l.Sync, promise),
			backlogStep(),
			isolateUnderPolicyStep(expectsLoss),
			healPartitionStep(),
			countLossStep(expectsLoss),
		}
	}
	return l
}

// isolateUnderPolicyStep partitions the leader. expectsLoss says whether the sync mode then loses confirmed messages.
func isolateUnderPolicyStep(expectsLoss bool) Step {
	return Step{
		Title: "Isolate the leader",
		Story: "A network partition separates the leader from the followers and from ZooKeeper. " +
			"The leader's clients stay connected for a while. " +
			"The followers elect a new leader, which lacks the old leader's latest messages.",
		Question: "Will confirmed messages be lost?",
		Choices: []string{
			"no, the new leader has every confirmed message",
			"yes, some exist only on the isolated leader",
		},
		Answer: choiceIndex(expectsLoss),
		Verb:   VerbIsolateAndSend,
		Target: rememberLeader,
		Checks: []Check{
			leaderChanged(),
			{
				Text: "the old leader kept appending to its log",
				Holds: func(s *Observation) bool {
					n := s.Now.Node(s.Notes["leader"])
					return s.Acted && n.Status.Positions.Append > s.AtAction.Node(n.ID).Status.Positions.Append
				},
			},
		},
		Explain: func(*Observation) string {
			return "For a moment, two nodes acted as the leader. Only the new leader had a quorum. " +
				"The sync mode determines whether the old leader could still confirm sends."
		},
	}
}

func healPartitionStep() Step {
	return Step{
		Title:  "Heal the partition",
		Story:  "The old leader rejoins as a follower. It removes the records that the new leader does not have.",
		Verb:   "heal",
		Target: rememberedLeader,
		Checks: []Check{allInSync(), sendsConfirmed("the new leader confirms sends")},
	}
}

// queuesDrained reports whether the queues have been empty, and the message counts stable, for three seconds
// since the action. A confirmed message that is still missing is then lost.
func queuesDrained(s *Observation) bool {
	// Measure the time between two queue lists, so that neither a failed request nor a paused machine counts.
	listed := *s
	listed.Now.At = s.Now.QueuesAt
	counts := s.Now.Messages
	mayBeQueued := s.Now.Leader == "" || totalDepth(&s.Now) > 0
	value := fmt.Sprint(counts.Received, counts.Outstanding)
	if !s.Acted || mayBeQueued {
		restartTimer(&listed, "counts", value)
		return false
	}
	return unchangedFor(&listed, "counts", value, 3*time.Second)
}

// messagesMissing detects confirmed messages that can no longer reach the consumers. It is meant for Step.Forbidden
// in a step that stops the producers. The demo cannot distinguish a loss from a delivery to another client.
func messagesMissing() Check {
	return Check{
		Text: "confirmed messages are missing. They were lost, or they left the queues without reaching " +
			"the demo's consumers, for example through \"baton receive\"",
		Holds: func(s *Observation) bool {
			drained := queuesDrained(s) && smallQueue(&s.Now).Depth == 0
			leader := s.Now.Node(s.Now.Leader)
			allApplied := leader.Responding && leader.Status.Positions.Applied >= leader.Status.Positions.Commit
			return drained && allApplied && s.Now.Messages.Outstanding > 0
		},
	}
}

// noLossByChance explains a run in which a sync mode that can lose messages has lost none.
const noLossByChance = "No confirmed message was lost this time. Your fault came at a moment when every confirmed " +
	"message was safe, which this sync mode does not guarantee. To see a loss, start again and let the lesson inject the fault."

// countLossStep returns a step that waits until the queues are drained. If expectsLoss is true, a confirmed
// message must then be missing, unless the learner has chosen the time of the fault. Otherwise, none may be missing.
func countLossStep(expectsLoss bool) Step {
	text := "no confirmed message is missing"
	forbidden := []Check{messagesMissing()}
	if expectsLoss {
		text = "the queues are empty, and the lost messages are counted"
		forbidden = nil
	}
	return Step{
		Title: "Count the lost messages",
		Story: "The producers stop and the consumers drain the queues. Any confirmed message that does not arrive is lost.",
		Verb:  stopProducers,
		Checks: []Check{{
			Text: text,
			Holds: func(s *Observation) bool {
				drained := queuesDrained(s)
				lost := s.Now.Messages.Outstanding > 0
				lossIsUncertain := expectsLoss && s.LearnerActed
				return drained && (lost == expectsLoss || lossIsUncertain)
			},
		}},
		Forbidden: forbidden,
		Explain: func(s *Observation) string {
			counts := s.Now.Messages
			if expectsLoss && counts.Outstanding == 0 {
				return noLossByChance
			}
			if expectsLoss {
				return fmt.Sprintf("%d confirmed messages were lost, because local_disk guarantees only one copy. "+
					"Use this policy only if you can accept the loss of recent messages in a failover.",
					counts.Outstanding)
			}
			return fmt.Sprintf("%d messages were confirmed and none was lost. "+
				"The isolated leader had no quorum, so it could not confirm any sends.",
				counts.Confirmed)
		},
	}
}
