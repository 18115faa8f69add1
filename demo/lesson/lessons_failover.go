package lesson

import (
	"fmt"
	"time"

	"baton/node/admin/adminapi"
)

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
