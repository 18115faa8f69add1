package lesson

import (
	"fmt"
	"slices"
)

// The two power-loss lessons inject the same faults and differ only in the sync policy.

func powerMemLesson() Lesson {
	return powerLesson("power-mem", "quorum_mem", "The power fails, under quorum_mem", "all nodes lose their power under sync quorum_mem: receipted messages are lost, and counted", true)
}

func powerDiskLesson() Lesson {
	return powerLesson("power-disk", "quorum_disk", "The power fails, under quorum_disk", "all nodes lose their power under sync quorum_disk: nothing receipted is lost", false)
}

func powerLesson(name, policy, title, about string, loses bool) Lesson {
	promise := "A receipt means: two of three nodes have the message on their disks. The disk of each was asked to sync before anybody said so."
	if loses {
		promise = "A receipt means: two of three nodes have the message in the memory of their machines. The disks get it within some fraction of a second."
	}
	return policyLesson(name, policy, title, about, promise, func() []Step {
		return []Step{
			slowDisksStep(loses),
			{
				Title:    "The power fails",
				Story:    "All three machines go off at the same moment. A killed process would leave its writes to the operating system; here that is gone, too: only what a disk was made to sync is there when the power is back.",
				Question: "Will receipted messages be lost?", Choices: []string{"no", "yes: those that no disk had yet"},
				CorrectChoice: func(*Observation) int { return choiceIndex(loses) },
				Hint:          "Three copies help against the loss of one machine. Where is each of the three?",
				Verb:          blackout,
				Checks: []Check{{"all three nodes are down", func(s *Observation) bool {
					return s.Acted && !slices.ContainsFunc(s.Now.Nodes, func(n Node) bool { return n.Up })
				}}},
				Explain: func(*Observation) string {
					return "What was written and not synced has been taken from the files of each node, as a machine finds them when its power is back."
				},
			},
			powerOnStep(loses),
			countPowerLossStep(loses),
		}
	})
}

// slowDisksStep delays every sync, so that enough writes are unsynced when the power fails.
func slowDisksStep(loses bool) Step {
	return Step{
		Title:    "Slow disks",
		Story:    "Each sync takes 200 ms longer now, as on a disk that is busy.",
		Question: "Will producers notice?", Choices: []string{"no: nobody waits for a disk", "yes: every receipt waits for the disks"},
		CorrectChoice: func(*Observation) int { return choiceIndex(!loses) },
		Verb:          slowAll,
		Checks: []Check{{"producers hear success while every disk is slow", func(s *Observation) bool {
			return s.Acted && s.Now.Messages.Receipted > s.AtAction.Messages.Receipted+20
		}}},
		Explain: func(s *Observation) string {
			rate := float64(s.Now.Messages.Receipted-s.AtAction.Messages.Receipted) / max(0.1, s.Elapsed().Seconds())
			if loses {
				return fmt.Sprintf("%.0f receipts a second, as before: they do not wait for a disk. That is what quorum_mem buys.", rate)
			}
			return fmt.Sprintf("%.0f receipts a second: each waits until two disks have synced. That is what quorum_disk costs.", rate)
		},
	}
}

// powerOnStep restarts the nodes. The first two form a quorum and elect a leader. Under quorum_mem,
// the third may have synced more than both of them. It then stops instead of truncating its log.
func powerOnStep(loses bool) Step {
	back := allInSync()
	if loses {
		back = Check{"all three nodes are in sync again, or one has stopped because it has more than the others", func(s *Observation) bool {
			return s.Acted && (s.Now.AllInSync || stoppedNode(s) != "")
		}}
	}
	return Step{
		Title:     "The power is back",
		Story:     "The nodes start, with disks as good as ever. Each reads its log up to where it ends, they elect the one whose log is the longest, and the others follow it.",
		Verb:      VerbPowerOn,
		Checks:    []Check{back, sendsConfirmed("producers hear success again")},
		Forbidden: []Check{duplicateSeen()},
		Explain: func(s *Observation) string {
			if n := stoppedNode(s); n != "" {
				return fmt.Sprintf("%s leads. %s came after the election, with a log that ends later: it would have to cut off what was committed, and has stopped rather than do that. Take from its log what you need, then wipe it.", s.Now.Leader, n)
			}
			return fmt.Sprintf("%s leads epoch %d.", s.Now.Leader, s.Now.Epoch)
		},
	}
}

// stoppedNode returns a node that is down although the cluster has a leader, or "" if there is
// none.
func stoppedNode(s *Observation) string {
	for _, n := range s.Now.Nodes {
		if !n.Up && s.Now.Leader != "" {
			return n.ID
		}
	}
	return ""
}

func countPowerLossStep(loses bool) Step {
	st := countLossStep(loses)
	st.Explain = func(s *Observation) string {
		m := s.Now.Messages
		if loses {
			return fmt.Sprintf("%d messages were receipted and are lost: three machines had them in memory, and no disk. Replicas in one room share its fuse; with quorum_mem they need power supplies of their own, or senders that can send again.", m.Outstanding)
		}
		return fmt.Sprintf("%d receipted, none lost. What no disk had was receipted to nobody: %d sends were in doubt when the power went, and their producers knew it and sent them again.", m.Receipted, m.Resent+m.InDoubt)
	}
	return st
}

// choiceIndex returns 1 if second is true, and 0 otherwise.
func choiceIndex(second bool) int {
	if second {
		return 1
	}
	return 0
}
