package lesson

import (
	"fmt"
	"slices"
	"time"

	"baton/node/admin/adminapi"
)

func fencingLesson() Lesson {
	return Lesson{Name: "fencing", Title: "A paused leader comes back", About: "pause the leader, let another be elected, wake it: the epoch fences it",
		Steps: func() []Step {
			return []Step{
				introStep("The worst kind of dead is the one that is not: a leader that stops for a while, by a pause of the machine, and wakes up believing that it still leads."),
				{
					Title:    "Pause the leader",
					Story:    "SIGSTOP: the process stays, its sockets stay open, it just says nothing. No connection breaks, so only silence can tell.",
					Question: "When will the others act?", Choices: []string{"at once, as after a kill", "after the election timeout (0.4 to 1 s) of silence", "never: the session is still open"},
					CorrectChoice: func(s *Observation) int {
						if d := outageDuration(s); d >= 250*time.Millisecond {
							return 1
						}
						return 0
					},
					Verb: "pause", Target: rememberLeader,
					Checks:    []Check{leaderChanged(), failoverComplete()},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("After %.1f s of outage another node leads. Compare with a kill: there the sockets told at once.", outageDuration(s).Seconds())
					},
				},
				{
					Title:    "Wake it up",
					Story:    "Now there are two processes that believe they lead, for a moment. The old one holds messages of clients, and may try to go on.",
					Question: "What can the old leader still do?", Choices: []string{"acknowledge writes until ZooKeeper tells it", "nothing: it can gather no quorum, and steps down", "take leadership back, as its log is older"},
					CorrectChoice: func(*Observation) int { return 1 },
					Hint:          "Every record and every acknowledgement carries the epoch. The followers have sealed a higher one on disk.",
					Verb:          "resume", Target: rememberedLeader,
					Checks: []Check{
						{"the old leader follows the new one", func(s *Observation) bool {
							n := s.Now.Node(s.Notes["leader"])
							return s.Acted && n.Responding && n.Status.Role == adminapi.RoleFollower && n.Status.Epoch >= s.Now.Epoch
						}},
						allInSync(),
						{"the new leader stayed", func(s *Observation) bool { return s.Acted && s.Now.Leader == s.AtStart.Leader }},
					},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(*Observation) string {
						return "It met the higher epoch and stepped down. It could not have done harm: a receipt needs a quorum, and a quorum had sealed the new epoch: it listens to nobody older."
					},
				},
				verifyStep(),
			}
		}}
}

func noQuorumLesson() Lesson {
	return Lesson{Name: "no-quorum", Title: "Loss of quorum", About: "kill both followers: the leader must stop acknowledging",
		Steps: func() []Step {
			other := func(s *Observation) string {
				first := chosenFollower(s)
				for _, id := range s.Now.Followers() {
					if id != first {
						s.Notes["second"] = id
					}
				}
				return s.Notes["second"]
			}
			return []Step{
				introStep("A leader alone is not a quorum. What should it do when both followers are gone: go on alone, or stop?"),
				{
					Title: "Kill the first follower", Story: "One follower dies. Two of three are left: still a quorum.",
					Verb: "kill", Target: chosenFollower,
					Checks: []Check{{"the follower is down", func(s *Observation) bool { return s.Acted && !s.Now.Node(s.Notes["follower"]).Up }}, sendsConfirmed("producers hear success all the same")},
				},
				{
					Title:    "Kill the second follower",
					Story:    "Now the other follower dies, too. The leader is alive and well, with its clients connected.",
					Question: "What will producers notice?", Choices: []string{"nothing: the leader goes on alone", "they wait, and get an error if it lasts", "they are sent to another node"},
					CorrectChoice: func(*Observation) int { return 1 },
					Verb:          "kill", Target: other,
					Checks: []Check{
						{"the leader says that it has no quorum", func(s *Observation) bool {
							return s.Acted && slices.ContainsFunc(s.Now.Nodes, func(n Node) bool {
								return n.Responding && n.Status.Role == adminapi.RoleLeader && !n.Status.Quorum.OK
							})
						}},
						{"for two seconds nobody heard success", func(s *Observation) bool {
							at := s.Notes["silent"]
							now := fmt.Sprint(s.Now.Messages.Receipted)
							if at != now {
								s.Notes["silent"], s.Notes["since"] = now, s.Now.At.Format(time.RFC3339Nano)
								return false
							}
							since, err := time.Parse(time.RFC3339Nano, s.Notes["since"])
							return err == nil && s.Acted && s.Now.At.Sub(since) > 2*time.Second
						}},
					},
					Explain: func(*Observation) string {
						return "It stops. If it went on alone and then died, what it had acknowledged would be on one lost disk. Not acknowledging is the only honest answer."
					},
				},
				{
					Title: "Bring them back", Story: "The followers start again. As soon as one of them is in sync, there is a quorum.",
					Verb:      "start-all",
					Checks:    []Check{sendsConfirmed("producers hear success again"), allInSync()},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("Producers went on after %.1f s at most.", s.Elapsed().Seconds())
					},
				},
				verifyStep(),
			}
		}}
}

func zooKeeperOutageLesson() Lesson {
	return Lesson{Name: "zookeeper", Title: "ZooKeeper is away", About: "stop ZooKeeper: the cluster serves on, but cannot fail over", OwnZooKeeper: true,
		Steps: func() []Step {
			return []Step{
				introStep("ZooKeeper arbitrates who leads. It is not on the path of a message: no send asks it anything."),
				{
					Title:    "Stop ZooKeeper",
					Story:    "The ZooKeeper server is stopped. Every session will be lost.",
					Question: "What will producers notice?", Choices: []string{"nothing", "a failover", "they wait until it is back"},
					CorrectChoice: func(s *Observation) int {
						if _, failed := s.LastFailover(); failed {
							return 1
						}
						return 0
					},
					Verb: "stop-zookeeper",
					Checks: []Check{
						{"ZooKeeper is down", func(s *Observation) bool { return s.Acted && s.Now.ZKDown }},
						{"every node has noticed", func(s *Observation) bool {
							return s.Acted && !slices.ContainsFunc(s.Now.Nodes, func(n Node) bool { return !n.Responding || n.Status.ZooKeeper.Connected })
						}},
						{"producers hear success five seconds later: longer than a session lasts", func(s *Observation) bool {
							return s.Elapsed() > 5*time.Second && s.Now.Messages.Receipted > s.AtAction.Messages.Receipted+20 && s.Now.Leader == s.AtStart.Leader
						}},
					},
					Forbidden: []Check{{"leadership moved", func(s *Observation) bool { return s.Now.Epoch > s.AtStart.Epoch }}},
					Explain: func(s *Observation) string {
						return s.Now.Leader + " has its quorum of followers, and that is what safety rests on. Only one thing is missing: if it dies now, nobody can be elected."
					},
				},
				{
					Title: "Start it again", Story: "ZooKeeper comes back. Everybody registers anew.",
					Question: "Who will lead?", Choices: []string{"whoever registers first", "the same node, in the same epoch", "the node with the longest log"},
					CorrectChoice: func(s *Observation) int {
						if s.Now.Epoch == s.AtStart.Epoch {
							return 1
						}
						return 0
					},
					Verb: "start-zookeeper",
					Checks: []Check{
						{"every node is registered again", func(s *Observation) bool {
							return s.Acted && !slices.ContainsFunc(s.Now.Nodes, func(n Node) bool { return !n.Responding || !n.Status.ZooKeeper.Connected })
						}},
						{"the same leader serves in the same epoch", func(s *Observation) bool {
							return s.Elapsed() > 2*time.Second && s.Now.Leader == s.AtStart.Leader && s.Now.Epoch == s.AtStart.Epoch && s.Now.AllInSync
						}},
					},
					Explain: func(*Observation) string {
						return "Nobody was demoted: losing ZooKeeper is no reason to doubt a leader whose followers are there."
					},
				},
				verifyStep(),
			}
		}}
}
