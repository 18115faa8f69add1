package lesson

import (
	"fmt"
	"math"
	"slices"
	"time"

	"baton/node/pkg/textfmt"
)

func powerLossLesson() Lesson {
	const weakMode = "quorum_mem"
	return Lesson{
		Name:  "power-loss",
		Title: "Power loss and sync modes",
		About: "Power off all nodes under quorum_mem and quorum_disk, and compare the loss",
		Rule: "With quorum_mem, a confirmed message survives the loss of one node, but not a power loss on all nodes. " +
			"With quorum_disk, it survives both, but every send waits for the disks.",
		Sync:  weakMode,
		Steps: func() []Step { return compareSyncModes(weakMode, powerLossSteps) },
	}
}

func powerLossSteps(r *syncRun) []Step {
	start := r.startStep(pick(r,
		"This lesson powers off all nodes under two sync modes. With quorum_mem, a send is confirmed when 2 of the 3 "+
			"nodes have the message in memory. They sync it to disk (fsync) a moment later. "+
			"The consumers pause, so that messages stay queued. "+
			"Between the steps, the demo pauses the producers at "+textfmt.Count(backlogMax, "message")+".",
		"With quorum_disk, a send is confirmed only after 2 of the 3 nodes have synced the message. "+
			"The second run has its own message counts."))
	question := Step{
		Story: pick(r,
			"The cluster is back. The consumers now receive every message that has survived.",
			"The consumers show what has survived this time."),
		Question: pick(r, "Can this power loss lose confirmed messages?", "Can a power loss lose confirmed messages now?"),
		Choices: []string{
			"yes, those that no node had synced yet",
			"no, each of them was on two disks",
			"no, a node syncs when its power fails",
		},
		Answer: pick(r, 0, 1),
		WhyWrong: []string{
			0: "A send that no node had synced was not confirmed under quorum_disk.",
			1: "With quorum_mem, two nodes had each message, but only in memory.",
			2: "A power loss gives a node no time to write anything.",
		},
		Hint: "Where is each copy of a message when its send is confirmed?",
	}
	count := r.countStep(question, pick(r,
		"Copies in memory do not help if all hosts fail together. With quorum_mem, give each node an independent power supply.",
		"The power loss discarded only unconfirmed sends, which the producers resent."))
	return []Step{start, slowDisksStep(r), powerOffStep(r), powerOnStep(r), count}
}

// slowDisksStep delays every sync, so that enough writes are unsynced when the power fails. It measures the
// rate of confirmed sends.
func slowDisksStep(r *syncRun) Step {
	return Step{
		Title: "Slow down the disks",
		Story: pick(r,
			"Every sync now takes 200 ms longer, as it can on a busy disk.",
			"The disks become as slow as in the first run."),
		Question: "Will producers notice?",
		Choices:  []string{"no, confirmations do not wait for the disks", "yes, every confirmation waits for the disks"},
		Answer:   pick(r, 0, 1),
		WhyWrong: []string{
			0: "With quorum_disk, a receipt needs a completed sync on two disks.",
			1: "With quorum_mem, the nodes reply before they sync.",
		},
		Verb: slowAll,
		Checks: []Check{
			{
				Text:  "the disks have been slow for 2 s",
				Holds: func(s *Observation) bool { return s.Elapsed() > 2*time.Second },
			},
			sendsConfirmed("sends are confirmed while every disk is slow"),
		},
		Explain: func(s *Observation) string {
			confirmed := s.Now.Messages.Confirmed - s.AtAction.Messages.Confirmed
			r.result.SlowDiskRate = uint64(math.Ceil(float64(confirmed) / s.Elapsed().Seconds()))
			return fmt.Sprintf("With slow disks, the cluster confirmed %d sends per second. %s", r.result.SlowDiskRate,
				pick(r, "This is the benefit of quorum_mem.", "This is the cost of quorum_disk."))
		},
	}
}

// powerOffStep powers off all nodes. Under the weak mode, the power fails while a confirmed send is not synced,
// so that the loss is certain. The default mode has no such moment.
func powerOffStep(r *syncRun) Step {
	return Step{
		Title: "Power off all nodes",
		Story: pick(r,
			"All three hosts lose power at the same time. Unlike a process crash, a power loss discards the writes "+
				"that are not synced yet. The demo removes them from the files of each node.",
			"The power fails again while the nodes are writing."),
		Verb: pick(r, VerbBlackoutDuringSync, blackout),
		Checks: []Check{{
			Text: "all three nodes are down",
			Holds: func(s *Observation) bool {
				return s.Acted && !slices.ContainsFunc(s.Now.Nodes, func(n Node) bool { return n.Up })
			},
		}},
	}
}

// powerOnStep restarts the nodes. The first two elect a leader. With quorum_mem, the third node may
// have committed records that the leader lacks. That node then stops instead of discarding them.
func powerOnStep(r *syncRun) Step {
	recovered := allInSync()
	forbidden := []Check{duplicateSeen()}
	if r.isWeak() {
		forbidden = nil // the power loss can also discard acknowledgements, so a message may arrive twice
		recovered = Check{
			Text: "all nodes are in sync, or one stopped to keep records the leader lacks",
			Holds: func(s *Observation) bool {
				return s.Acted && (s.Now.AllInSync || stoppedNode(s) != "")
			},
		}
	}
	return Step{
		Title: "Restore the power",
		Story: pick(r,
			"The nodes restart, and their disks run at normal speed again. Each node recovers its log, and the first quorum elects a leader.",
			"The nodes recover their logs once more."),
		Verb:       VerbPowerOn,
		Leaderless: true,
		Checks:     []Check{recovered, sendsConfirmed("sends are confirmed again")},
		Forbidden:  forbidden,
		Explain: func(s *Observation) string {
			if stopped := stoppedNode(s); stopped != "" {
				return stopped + " started after the election, and has committed records that the leader lacks. It stopped " +
					"to avoid discarding them. An operator could recover them. The lesson will wipe the node before the second run."
			}
			text, _ := describeElection(&s.Now, actingLeader(&s.Now))
			return text
		},
	}
}

// stoppedNode returns a node that has stopped itself although the cluster has a leader, or "" if there is
// none.
func stoppedNode(s *Observation) string {
	for _, n := range s.Now.Nodes {
		if n.Crashed && s.Now.Leader != "" {
			return n.ID
		}
	}
	return ""
}
