package lesson

import (
	"fmt"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/node/admin/adminapi"
)

// Catalog returns all lessons in the recommended order.
func Catalog() []Lesson {
	return []Lesson{failoverLesson(), transferLesson(), catchUpLesson(), fencingLesson(), noQuorumLesson(), zooKeeperOutageLesson(), divergentTailLesson(), wipedDiskLesson(), syncLocalLesson(), syncQuorumLesson(), powerMemLesson(), powerDiskLesson(),
		deadLetterLesson(), slowConsumerLesson(), fullQueueLesson()}
}

// Find returns the lesson with the given name, or [ErrUnknown].
func Find(name string) (Lesson, error) {
	var names []string
	for _, l := range Catalog() {
		if l.Name == name {
			return l, nil
		}
		names = append(names, l.Name)
	}
	return Lesson{}, fmt.Errorf("%w: %q; there are %s", ErrUnknown, name, strings.Join(names, ", "))
}

func isHealthy(s *Observation) bool { return s.Now.Healthy }

// allInSync checks that all three nodes are in sync after the action.
func allInSync() Check {
	return Check{"all three nodes are in sync again", func(s *Observation) bool { return s.Acted && s.Now.AllInSync }}
}

// sendsConfirmed checks that producers have received more than 20 receipts since the action.
func sendsConfirmed(text string) Check {
	return Check{text, func(s *Observation) bool {
		return s.Acted && s.Now.Messages.Receipted > s.AtAction.Messages.Receipted+20
	}}
}

// nothingLost checks that every confirmed message has been received.
func nothingLost() Check {
	return Check{"every receipted message was received, none was lost", func(s *Observation) bool {
		m := s.Now.Messages
		return s.Acted && m.Outstanding == 0 && m.Receipted > 0
	}}
}

// duplicateSeen detects a duplicate delivery. It is meant for Step.Forbidden.
func duplicateSeen() Check {
	return Check{"a message came twice", func(s *Observation) bool { return s.Now.Messages.Duplicates > 0 }}
}

// Verbs that the lessons use. The exported ones are not in package fault. They combine several
// faults, and the [Environment] must implement them.
const (
	stopProducers     = "stop-producers" // stop the producers, so that the queues drain
	holdConsumers     = "hold-consumers" // pause the consumers, so that messages accumulate
	slowConsumers     = "slow-consumers"
	normalLoad        = "normal-load"
	poison            = "poison"
	VerbPoisonAndKill = "poison-and-kill" // send a poison message and kill the target after its second NACK
	VerbCutAndSend    = "cut-and-send"    // partition the target and send to it, so that its log diverges
	fillQueue         = "fill-queue"
	drainQueue        = "drain-queue"
	slowAll           = "slow-disk"
	blackout          = "blackout"
	VerbPowerOn       = "power-on" // clear all faults and start all nodes
)

// describeVerb returns the text that the lesson screen shows for a verb.
func describeVerb(verb string) string {
	text, ok := map[string]string{
		stopProducers: "stop the producers", holdConsumers: "hold the consumers", slowConsumers: "slow the consumers down", normalLoad: "let the consumers be fast again",
		VerbCutAndSend: "cut", poison: "send a poisoned message", VerbPoisonAndKill: "send another one, and then kill",
		fillQueue: "send to the queue " + fault.SmallQueue, drainQueue: "consume from the queue " + fault.SmallQueue,
		slowAll: "slow down every disk", blackout: "take the power from all nodes", VerbPowerOn: "heal the disks and start all nodes",
		"start-all": "start every node that is down", "stop-zookeeper": "stop ZooKeeper", "start-zookeeper": "start ZooKeeper",
	}[verb]
	if !ok {
		return verb
	}
	return text
}

// introStep returns the first step of a lesson, which waits for a healthy cluster under load.
func introStep(story string) Step {
	return Step{
		Title: "The cluster and its quorum", Story: story,
		Checks: []Check{
			{"a leader serves and two followers are in sync", func(s *Observation) bool { return s.Now.AllInSync && s.Now.Leader != "" }},
			{"producers hear success", func(s *Observation) bool { return s.Now.Messages.Receipted > 50 }},
		},
		Explain: func(s *Observation) string {
			return fmt.Sprintf("%s leads epoch %d. Three replicas, so a quorum is two: every receipt so far means that two disks hold the message.", s.Now.Leader, s.Now.Epoch)
		},
	}
}

// verifyStep returns the last step of a lesson, which stops the producers and checks that no
// message was lost.
func verifyStep() Step {
	return Step{
		Title:     "Was anything lost?",
		Story:     "The producers stop now, and the consumers take what is left. Every message carries a number, so a ledger knows which were receipted and which arrived.",
		Verb:      stopProducers,
		Checks:    []Check{nothingLost(), {"the cluster is healthy", isHealthy}},
		Forbidden: []Check{duplicateSeen()},
		Explain: func(s *Observation) string {
			m := s.Now.Messages
			return fmt.Sprintf("%d sent, %d receipted, %d received. %d were in doubt: their connection broke before the receipt, and of those nobody was promised anything. Lost: %d.", m.Sent, m.Receipted, m.Received, m.InDoubt, m.Outstanding)
		},
	}
}

// rememberLeader returns the node that was the leader before the action, and stores it in the notes
// for later steps.
func rememberLeader(s *Observation) string {
	if s.Notes["leader"] == "" || !s.Acted {
		s.Notes["leader"] = s.Now.Leader
	}
	return s.Notes["leader"]
}

// chosenFollower picks a follower on the first call, and returns the same node for the rest of the
// lesson.
func chosenFollower(s *Observation) string {
	if s.Notes["follower"] == "" {
		if f := s.Now.Followers(); len(f) > 0 {
			s.Notes["follower"] = f[0]
		}
	}
	return s.Notes["follower"]
}

// leaderChanged checks that a different node is the leader, in a higher epoch.
func leaderChanged() Check {
	return Check{"another node leads, in a higher epoch", func(s *Observation) bool {
		return s.Acted && s.Now.Leader != "" && s.Now.Leader != s.Notes["leader"] && s.Now.Epoch > s.AtStart.Epoch
	}}
}

// outageDuration returns the time from the fault to the first receipt, or -1 if the failover is
// incomplete.
func outageDuration(s *Observation) time.Duration {
	if r, ok := s.LastFailover(); ok && r.Done() {
		return r.FirstReceipt.Sub(r.Fault)
	}
	return -1
}

// failoverComplete checks that a producer has received a receipt from the new leader.
func failoverComplete() Check {
	return Check{"a producer heard success from the new leader", func(s *Observation) bool { return outageDuration(s) >= 0 }}
}

func failoverLesson() Lesson {
	return Lesson{Name: "failover", Title: "A leader is killed", About: "kill the leader, guess how long producers wait, see who takes over and why",
		Steps: func() []Step {
			return []Step{
				introStep("Producers send messages, and each send is receipted only when the leader and at least one follower have it on disk. That is what makes it safe to lose a node: what was receipted is somewhere else, too."),
				{
					Title:    "Guess, then kill the leader",
					Story:    "Now the leader dies: SIGKILL, no goodbye, nothing flushed. Its ZooKeeper session stays open for seconds, as nobody closes it.",
					Question: "How long will producers wait?", Choices: []string{"not at all", "a few tenths of a second at most", "until the ZooKeeper session has expired (4 s)"},
					CorrectChoice: func(s *Observation) int {
						switch d := outageDuration(s); {
						case d < 2*time.Millisecond:
							return 0
						case d < 2*time.Second:
							return 1
						}
						return 2
					},
					Hint: "The followers hold a connection to the leader. What happens to the connections of a process that is killed?",
					Verb: "kill", Target: rememberLeader,
					Checks:    []Check{leaderChanged(), failoverComplete()},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						r, _ := s.LastFailover()
						return fmt.Sprintf("%s took over after %d ms. A killed process loses its sockets at once, and a link that cannot be opened again is reason enough to suspect: nobody waits for the session.",
							r.LeaderAfter, outageDuration(s).Milliseconds())
					},
				},
				{
					Title: "Bring the old leader back",
					Story: "The node that was killed comes back with its old log. It does not resume its old epoch: it joins as any member and follows.",
					Verb:  "start", Target: rememberedLeader,
					Checks: []Check{allInSync(), {"the old leader follows", func(s *Observation) bool {
						return s.Acted && s.Now.Node(s.Notes["leader"]).Status.Role == adminapi.RoleFollower
					}}},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return s.Notes["leader"] + " asked where its log continues, fetched what it had missed, and counts in the quorum again."
					},
				},
				verifyStep(),
			}
		}}
}

// rememberedLeader returns the node that rememberLeader stored in an earlier step.
func rememberedLeader(s *Observation) string { return s.Notes["leader"] }

func transferLesson() Lesson {
	return Lesson{Name: "transfer", Title: "A planned transfer", About: "hand leadership over on request and compare it with a crash",
		Steps: func() []Step {
			return []Step{
				introStep("Before maintenance nobody wants a crash. The leader can be asked to hand over: it waits until its successor has everything, then lets it be elected."),
				{
					Title:    "Hand over",
					Story:    "Leadership moves to a follower that is in sync. Nobody has to suspect anybody: that phase, which a crash begins with, is missing.",
					Question: "What will producers notice?", Choices: []string{"nothing: not even a new connection", "a short wait and a new connection", "some messages are lost"},
					CorrectChoice: func(*Observation) int { return 1 },
					Verb:          "transfer", Target: func(s *Observation) string { rememberLeader(s); return chosenFollower(s) },
					Checks: []Check{
						{"the follower that was named leads", func(s *Observation) bool { return s.Acted && s.Now.Leader == s.Notes["follower"] }},
						failoverComplete(),
						{"the old leader follows, its process never stopped", func(s *Observation) bool {
							return s.Acted && s.Now.Node(s.Notes["leader"]).Status.Role == adminapi.RoleFollower
						}},
					},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("Producers waited %d ms. No phase was spent on noticing that something is wrong, for nothing was.", outageDuration(s).Milliseconds())
					},
				},
				verifyStep(),
			}
		}}
}

func catchUpLesson() Lesson {
	return Lesson{Name: "catch-up", Title: "A follower was away", About: "stop a follower, let the log grow, watch it catch up",
		Steps: func() []Step {
			return []Step{
				introStep("A follower that is stopped misses records. The leader goes on: it and the other follower are a quorum."),
				{
					Title:    "Stop a follower, and let the log grow",
					Story:    "One follower is stopped cleanly. Producers go on sending.",
					Question: "What will producers notice?", Choices: []string{"nothing", "they wait until the follower is back", "they wait for a failover"},
					CorrectChoice: func(s *Observation) int {
						if _, failed := s.LastFailover(); failed {
							return 2
						}
						return 0
					},
					Verb: "stop", Target: chosenFollower,
					Checks: []Check{
						{"the follower is down", func(s *Observation) bool { return s.Acted && !s.Now.Node(s.Notes["follower"]).Up }},
						sendsConfirmed("producers hear success all the same"),
						{"the log has grown by 256 KiB", func(s *Observation) bool {
							return s.Acted && s.Now.Node(s.Now.Leader).Status.Positions.Commit > s.AtAction.Node(s.AtAction.Leader).Status.Positions.Commit+256<<10
						}},
					},
					Forbidden: []Check{{"leadership moved", func(s *Observation) bool { return s.Now.Leader != "" && s.Now.Leader != s.AtStart.Leader }}},
					Explain: func(s *Observation) string {
						return "Two of three are a quorum, so every receipt still means two disks. One more loss, and producers would have to wait."
					},
					Timeout: time.Minute,
				},
				{
					Title: "Bring it back",
					Story: "The follower starts, tells the leader where its log ends, and gets the rest, beside the records that are new.",
					Verb:  "start", Target: chosenFollower,
					Checks: []Check{
						{"it follows again", func(s *Observation) bool {
							return s.Acted && s.Now.Node(s.Notes["follower"]).Status.Role == adminapi.RoleFollower
						}},
						allInSync(),
						{"it holds as much as was committed when it came", func(s *Observation) bool {
							return s.Acted && s.Now.Node(s.Notes["follower"]).Status.Positions.Append >= s.AtAction.Node(s.AtAction.Leader).Status.Positions.Commit
						}},
					},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("%s was in sync again after %.1f s. It fetched only what it had missed, because its log and the leader's agree up to where it stopped.", s.Notes["follower"], s.Elapsed().Seconds())
					},
				},
				verifyStep(),
			}
		}}
}
