package report

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"baton/demo/runreport"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/data"
)

// NewFailover builds the report for one failover and explains it. The events must be sorted by
// time, and may cover the whole run.
func NewFailover(e failover.Election, events []adminapi.Event) runreport.Failover {
	f := runreport.NewFailover(e)
	run := e.Run
	runEvents := eventsOfRun(run, events)
	f.Candidates, f.Rule = data.Ballots(runEvents, run.Epoch)
	for i := range f.Phases {
		f.Phases[i].Why = explainPhase(run, i, runEvents, f)
	}
	delayed := slices.IndexFunc(e.PhaseEnds(), e.ZooKeeperBack.Before)
	if e.WaitedForZooKeeper() && delayed >= 0 {
		f.Phases[delayed].Why = "This phase waited for ZooKeeper. " + f.Phases[delayed].Why
	}
	if e.Outage.Recovery != "" {
		sealed := &f.Phases[failover.PhaseSealed]
		sealed.Why = "This phase waited for a " + e.Outage.Recovery + ". " + sealed.Why
	}
	return f
}

// runEventsMax limits the events that explain one failover, and with them the time for a report.
const runEventsMax = 10_000

// eventsOfRun returns the first events around a failover, from 1 s before it to at least 30 s after it.
// If the end of the failover is not known from a producer's receipt, it assumes 10 minutes.
func eventsOfRun(run failover.Run, events []adminapi.Event) []adminapi.Event {
	end := run.FirstReceipt
	if end.IsZero() || !run.Heard {
		end = run.Fault.Add(10 * time.Minute)
	}
	end = end.Add(30 * time.Second)
	begin := run.Fault.Add(-time.Second)
	first := sort.Search(len(events), func(i int) bool { return events[i].At.After(begin) })
	events = events[first:]
	count := sort.Search(len(events), func(i int) bool { return !events[i].At.Before(end) })
	return events[:min(count, runEventsMax)]
}

const electionRuleText = "Among the nodes that sealed the epoch, the one with the newest log wins. " +
	"Reachability, weight and join order break ties."

// explainPhase returns the explanation of a failover phase, given its index in run.PhaseEnds.
func explainPhase(run failover.Run, phase int, events []adminapi.Event, f runreport.Failover) string {
	missing := run.PhaseEnds()[phase].IsZero()
	pendingOrPlanned := !run.Served() || run.Planned
	optional := phase == failover.PhaseSuspected && pendingOrPlanned // such a failover is explained even without a detection
	if missing && !optional {
		return explainMissingPhase(run, phase)
	}

	leader := cmp.Or(run.LeaderAfter, "the elected node")
	epoch := max(run.Epoch, run.EpochBefore+1) // run.Epoch is 0 until the new epoch is known
	switch phase {
	case failover.PhaseSuspected:
		return explainDetection(run, events)
	case failover.PhaseSealed:
		return explainSeal(run, epoch, f.Candidates)
	case failover.PhaseElected:
		if f.Rule == "" {
			return electionRuleText
		}
		return fmt.Sprintf("%s won because %s. The result was stored in ZooKeeper.", leader, f.Rule.Explain())
	case failover.PhasePromoted:
		return fmt.Sprintf("%s committed the first record of epoch %d and started to accept clients.", leader, epoch)
	}

	return explainFirstReceipt(run, leader) // only failover.PhaseFirstReceipt remains
}

// explainFirstReceipt explains the last phase, which ends when the new leader confirms a send.
func explainFirstReceipt(run failover.Run, leader string) string {
	if !run.Heard { // the time comes from the leader, and not from a producer
		return leader + " confirmed its first send. The producers may have been idle until then."
	}
	return "A producer reconnected and its send was confirmed."
}

// explainSeal explains the phase in which a quorum seals the new epoch. It lists the log positions if they are
// known.
func explainSeal(run failover.Run, epoch uint64, ballots []runreport.Ballot) string {
	if len(ballots) == 0 {
		return fmt.Sprintf("A quorum must seal epoch %d on disk before a leader can be elected.", epoch)
	}
	var positions []string
	for _, b := range ballots {
		positions = append(positions, fmt.Sprintf("%s at %d", b.Node, b.Position))
	}
	return fmt.Sprintf("A quorum sealed epoch %d on disk and published its log positions: %s.",
		run.Epoch, strings.Join(positions, ", "))
}

// explainMissingPhase explains a phase that has no time, because it is pending or was not observed.
func explainMissingPhase(run failover.Run, phase int) string {
	if run.Served() {
		switch phase {
		case failover.PhaseFirstReceipt:
			return "The new leader is ready, but the console has seen no confirmed send."
		case failover.PhaseSuspected:
			if run.HasKnownFault() {
				return "No failure detection was needed, because the leader stepped down."
			}
		}
		return "The console did not observe this phase."
	}

	newEpoch := max(run.Epoch, run.EpochBefore+1) // run.Epoch is 0 until the new epoch is known
	switch phase {
	case failover.PhaseSealed:
		return fmt.Sprintf("A quorum must seal epoch %d on disk before a leader can be elected.", newEpoch)
	case failover.PhaseElected:
		return electionRuleText
	case failover.PhasePromoted:
		return fmt.Sprintf("The new leader must replicate the first record of epoch %d to a quorum.", newEpoch)
	case failover.PhaseFirstReceipt:
		return "This phase ends when the new leader confirms a send."
	}
	return ""
}

// explainDetection explains how the failure of the leader was detected, and names the node that was first.
func explainDetection(run failover.Run, events []adminapi.Event) string {
	action := run.Action
	shutdown := action == "stop" || action == "restart"
	if action == "transfer" || (run.Planned && !shutdown) {
		return "The leader started the election after its successor had caught up."
	}

	text := explainFault(action)
	if shutdown {
		return text
	}
	for _, e := range events {
		suspectsOldLeader := e.Kind == adminapi.KindSuspected && e.Epoch == run.EpochBefore
		if !suspectsOldLeader || e.At.Before(run.Fault) {
			continue
		}
		if e.Node == run.LeaderBefore {
			return text + " " + e.Node + " started the election itself."
		}
		return text + " " + e.Node + " detected the failure first."
	}
	return text
}

// explainFault explains how the followers notice the given action on the leader.
func explainFault(action string) string {
	switch action {
	case "kill":
		return "The killed leader's connections closed immediately, so the followers did not wait for its ZooKeeper session to expire."
	case "pause", "cut", "cut-peers":
		return "The leader stopped responding. Followers suspect a leader after one election timeout without a heartbeat."
	case "stop", "restart":
		return "On a clean shutdown, the leader transfers leadership before it closes its connections."
	case "wipe":
		return "The leader was killed and its disk was erased. Its connections closed immediately."
	case "blackout", "kill-all":
		return "All nodes stopped, so the election could begin only after a restart."
	default:
		return "A node had no contact with a working leader."
	}
}
