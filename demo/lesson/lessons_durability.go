package lesson

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"baton/node/admin/adminapi"
)

func divergentTailLesson() Lesson {
	return Lesson{Name: "divergent", Title: "A divergent tail", About: "cut the leader off while it writes: what nobody else has is moved aside",
		Steps: func() []Step {
			return []Step{
				introStep("A leader writes to its own log first. If it is cut off at that moment, its log holds records that no other node has, and that nobody was promised."),
				{
					Title:    "Cut the leader off",
					Story:    "Its links to the followers and to ZooKeeper go silent. Its clients stay, and keep sending: it appends what they send, and waits for followers that hear nothing.",
					Question: "What happens to those sends?", Choices: []string{"they are receipted: the leader has them on disk", "they are not receipted: one disk is no quorum", "the leader refuses them at once"},
					CorrectChoice: func(*Observation) int { return 1 },
					Verb:          VerbCutAndSend, Target: rememberLeader,
					Checks: []Check{
						leaderChanged(),
						{"producers found the new leader", func(s *Observation) bool {
							return s.Acted && s.Now.Messages.Receipted > s.AtAction.Messages.Receipted+50 && outageDuration(s) >= 0
						}},
						{"the old leader's log is longer than what it could commit", func(s *Observation) bool {
							n := s.Now.Node(s.Notes["leader"])
							return s.Acted && n.Status.Positions.Append > n.Status.Positions.Commit
						}},
					},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						n := s.Now.Node(s.Notes["leader"])
						return fmt.Sprintf("The log of %s goes on %d bytes beyond what it committed. The new leader went another way from there: the two logs diverge.", n.ID, n.Status.Positions.Append-n.Status.Positions.Commit)
					},
				},
				{
					Title:    "Heal the network",
					Story:    "The old leader hears of the higher epoch and follows. Its tail contradicts the log of the cluster.",
					Question: "What becomes of the tail?", Choices: []string{"it is merged into the new leader's log", "it is moved aside and cut", "the node is refused until somebody wipes it"},
					CorrectChoice: func(*Observation) int { return 1 },
					Verb:          "heal", Target: rememberedLeader,
					Checks: []Check{
						{"the old leader says that it moved its tail aside", func(s *Observation) bool { return s.HasEvent(adminapi.KindTruncated, s.Notes["leader"]) }},
						allInSync(),
					},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return "The tail lies in the directory diverged of " + s.Notes["leader"] + ", with its epoch and positions. It is never merged: nobody was told that those sends succeeded, and the producers have sent them again or know that they are in doubt."
					},
				},
				verifyStep(),
			}
		}}
}

func wipedDiskLesson() Lesson {
	return Lesson{Name: "wiped-disk", Title: "A wiped disk", About: "empty a follower's disk: it learns before it votes",
		Steps: func() []Step {
			return []Step{
				introStep("A disk dies and is replaced. The node comes back with its old name and an empty log: it has forgotten everything it ever promised."),
				{
					Title:    "Wipe a follower",
					Story:    "A follower is killed, its data directory emptied, and it starts again. Producers go on.",
					Question: "May it vote right away?", Choices: []string{"yes: it has the same name", "no: it learns first, and counts in no quorum until then", "never again"},
					CorrectChoice: func(*Observation) int { return 1 },
					Hint:          "If an empty log counted, two of three might elect a leader that lacks what was acknowledged.",
					Verb:          "wipe", Target: func(s *Observation) string {
						id := chosenFollower(s)
						if s.Notes["incarnation"] == "" {
							s.Notes["incarnation"] = s.Now.Node(id).Status.Incarnation
						}
						return id
					},
					Checks: []Check{
						{"it came back with another incarnation", func(s *Observation) bool {
							n := s.Now.Node(s.Notes["follower"])
							return s.Acted && n.Responding && n.Status.Incarnation != "" && n.Status.Incarnation != s.Notes["incarnation"]
						}},
						{"it was a learner, or its leader registered it", func(s *Observation) bool {
							return s.Acted && (s.Now.Node(s.Notes["follower"]).Status.Role == adminapi.RoleLearner || incarnationRegistered(s))
						}},
						{"it was registered when it had everything, and is in sync", func(s *Observation) bool { return s.Acted && s.Now.AllInSync && incarnationRegistered(s) }},
						sendsConfirmed("producers heard success all the while"),
					},
					Forbidden: []Check{duplicateSeen(), {"leadership moved", func(s *Observation) bool { return s.Now.Epoch > s.AtStart.Epoch }}},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("%s had everything again after %.1f s. Until its leader registered the new incarnation, its acknowledgements counted for nothing.", s.Notes["follower"], s.Elapsed().Seconds())
					},
				},
				verifyStep(),
			}
		}}
}

// incarnationRegistered reports whether the leader has registered the new incarnation of the wiped
// node.
func incarnationRegistered(s *Observation) bool {
	now := s.Now.Node(s.Notes["follower"]).Status
	return now.Incarnation != s.Notes["incarnation"] && slices.ContainsFunc(s.NewEvents(), func(e adminapi.Event) bool {
		return e.Kind == adminapi.KindRegistered && e.Fields["incarnation"] == now.Incarnation
	})
}

// backlogStep pauses the consumers, so that the queues hold messages that a fault could lose.
func backlogStep() Step {
	return Step{
		Title:  "Let messages wait",
		Story:  "The consumers are held, so that messages stay in the queues: what was consumed already cannot be lost any more.",
		Verb:   holdConsumers,
		Checks: []Check{{"messages wait in the queues", func(s *Observation) bool { return s.Acted && s.Now.Messages.Outstanding > 30 }}},
	}
}

// policyLesson returns a lesson for a cluster with the given sync policy. It builds a backlog
// before it runs steps.
func policyLesson(name, policy, title, about, promise string, steps func() []Step) Lesson {
	return Lesson{Name: name, Title: title, About: about,
		Sync: policy,
		Steps: func() []Step {
			first := introStep("This cluster runs with sync " + policy + ". " + promise)
			first.Explain = func(s *Observation) string { return s.Now.Leader + " leads. " + promise }
			return append([]Step{first, backlogStep()}, steps()...)
		}}
}

// The two sync policy lessons inject the same faults and differ only in the policy.

func syncLocalLesson() Lesson {
	return syncLesson("sync-local", "local_disk", "What local_disk promises", "the same fault under sync local_disk: receipted messages are lost, and counted", true)
}

func syncQuorumLesson() Lesson {
	return syncLesson("sync-quorum", "quorum_disk", "What quorum_disk promises", "the same fault under sync quorum_disk: nothing receipted is lost", false)
}

func syncLesson(name, policy, title, about string, loses bool) Lesson {
	promise := "A receipt means: a quorum, two of three, has the message on disk."
	if loses {
		promise = "A receipt means: the leader has the message on its disk, and nothing about the others. That is faster, and what a single broker gives."
	}
	return policyLesson(name, policy, title, about, promise, func() []Step {
		return []Step{
			{
				Title:    "The leader is lost while it is alone",
				Story:    "The leader is cut off from its followers and from ZooKeeper, while its clients stay connected for a while. Then another node leads, and what only the old leader has is gone for the cluster.",
				Question: "Will receipted messages be lost?", Choices: []string{"no", "yes: those that only the cut off leader had"},
				CorrectChoice: func(*Observation) int {
					if loses {
						return 1
					}
					return 0
				},
				Verb: "cut", Target: rememberLeader,
				Checks: []Check{leaderChanged(), {"the old leader appended on", func(s *Observation) bool {
					n := s.Now.Node(s.Notes["leader"])
					return s.Acted && n.Status.Positions.Append > s.AtAction.Node(n.ID).Status.Positions.Append
				}}},
				Explain: func(*Observation) string {
					return "Two leaders for a moment: one with a quorum, one with clients. What counts is what each of them receipted."
				},
			},
			{
				Title: "Heal, and settle the account",
				Story: "The old leader comes back, follows, and moves its divergent tail aside. Then the producers stop, and the ledger is balanced.",
				Verb:  "heal", Target: rememberedLeader,
				Checks: []Check{allInSync(), sendsConfirmed("producers hear success from the new leader")},
			},
			countLossStep(loses),
		}
	})
}

// countLossStep waits until the message counts have been stable for three seconds. It then checks
// that confirmed messages are missing if and only if loses is true.
func countLossStep(loses bool) Step {
	text := "nothing that was receipted is missing"
	if loses {
		text = "receipted messages are missing, and stay so"
	}
	return Step{
		Title: "What was lost?", Story: "The producers stop. What was receipted and has not been received when nothing moves any more is lost.",
		Verb: stopProducers,
		Checks: []Check{{text, func(s *Observation) bool {
			m := s.Now.Messages
			key := strconv.FormatUint(m.Received, 10) + "/" + strconv.FormatUint(m.Outstanding, 10)
			if s.Notes["moves"] != key || !s.Acted {
				s.Notes["moves"], s.Notes["still"] = key, s.Now.At.Format(time.RFC3339Nano)
				return false
			}
			since, err := time.Parse(time.RFC3339Nano, s.Notes["still"])
			return err == nil && s.Now.At.Sub(since) > 3*time.Second && (m.Outstanding > 0) == loses
		}}},
		Explain: func(s *Observation) string {
			m := s.Now.Messages
			if loses {
				return fmt.Sprintf("%d messages were receipted and are lost. The policy was kept: it never promised more than one disk. Choose it when that is enough.", m.Outstanding)
			}
			return fmt.Sprintf("%d receipted, none lost. The sends that only the old leader had were never receipted: their producers know that they are in doubt.", m.Receipted)
		},
	}
}
