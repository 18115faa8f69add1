package lesson

import (
	"fmt"
	"slices"

	"baton/node/adminapi"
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
		WhyWrong: []string{
			0: "The name is the same, but the log that it would vote with is gone.",
			2: "The node is still a member, and the leader can send it the whole log.",
		},
		Hint: "Could an empty node help to elect a leader with an incomplete log?",
		Verb: "wipe",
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
