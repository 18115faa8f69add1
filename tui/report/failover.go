package report

import (
	"cmp"
	"fmt"
	"sort"
	"strings"
	"time"

	"baton/demo/runreport"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
	"baton/tui/data"
)

// NewFailover builds the report for one failover and explains it. The events must be sorted by
// time, and may cover the whole run.
func NewFailover(run failover.Run, events []adminapi.Event) runreport.Failover {
	f := runreport.NewFailover(run)
	own := eventsOfRun(run, events)
	f.Candidates, f.Rule = data.Ballots(own, run.Epoch)
	if at := firstInSyncTime(run, own); !at.IsZero() {
		f.RedundantMS = new(textfmt.Millis(at.Sub(run.Fault)))
	}
	for i := range f.Phases {
		f.Phases[i].Why = explainPhase(run, i, own, f)
	}
	return f
}

// runEventsMax limits the events that explain one failover, and with them the time for a report.
const runEventsMax = 10_000

// eventsOfRun returns the first events around a failover, from 1 s before it to at least 30 s after it.
func eventsOfRun(run failover.Run, events []adminapi.Event) []adminapi.Event {
	end := run.FirstReceipt
	if end.IsZero() || !run.Heard {
		end = run.Fault.Add(10 * time.Minute)
	}
	end = end.Add(30 * time.Second)
	begin := run.Fault.Add(-time.Second)
	events = events[sort.Search(len(events), func(i int) bool { return events[i].At.After(begin) }):]
	count := sort.Search(len(events), func(i int) bool { return !events[i].At.Before(end) })
	return events[:min(count, runEventsMax)]
}

// firstInSyncTime returns when the first follower caught up with the new leader, or the zero time.
func firstInSyncTime(run failover.Run, events []adminapi.Event) time.Time {
	for _, e := range events {
		if e.Kind == adminapi.KindInSync && e.Epoch == run.Epoch && !e.At.Before(run.Fault) {
			return e.At
		}
	}
	return time.Time{}
}

const electionRuleText = "Among the nodes that sealed the epoch, the one with the newest log wins. Ties are broken by weight, then by join order."

// explainPhase returns the explanation of a failover phase, given its index in run.Phases.
func explainPhase(run failover.Run, phase int, events []adminapi.Event, f runreport.Failover) string {
	if run.Phases()[phase].At < 0 && (phase > 0 || run.Served() && !run.Planned) {
		return explainMissingPhase(run, phase)
	}
	after := cmp.Or(run.LeaderAfter, "the elected node")
	switch phase {
	case 0:
		return explainDetection(run, events)
	case 1:
		if len(f.Candidates) == 0 {
			return fmt.Sprintf("A quorum must seal epoch %d on disk before a leader can be elected.", max(run.Epoch, run.EpochBefore+1))
		}
		var positions []string
		for _, b := range f.Candidates {
			positions = append(positions, b.Node+" at "+b.Position)
		}
		return fmt.Sprintf("A quorum sealed epoch %d on disk and published its log positions: %s.",
			run.Epoch, strings.Join(positions, ", "))
	case 2:
		if f.Rule == "" {
			return electionRuleText
		}
		return fmt.Sprintf("%s won because %s. The result was stored in ZooKeeper.", after, f.Rule.Explain())
	case 3:
		return fmt.Sprintf("%s committed the first record of epoch %d and started to accept clients.",
			after, max(run.Epoch, run.EpochBefore+1))
	}
	if !run.Heard {
		return fmt.Sprintf("The first send was confirmed %s after %s was ready. The producer may have been idle during that time.",
			textfmt.Duration(max(0, run.FirstReceipt.Sub(run.Promoted))), after)
	}
	return "A producer reconnected and its send was confirmed. This ends the outage for clients."
}

// explainMissingPhase returns the explanation of a phase that was not reached or not observed.
func explainMissingPhase(run failover.Run, phase int) string {
	next := max(run.Epoch, run.EpochBefore+1)
	switch {
	case run.Served() && phase == 4:
		return "The new leader is ready, but no producer has sent a message yet."
	case run.Served() && phase == 0:
		return "No failure detection was needed, because the leader stepped down."
	case run.Served():
		return "The console did not observe this phase."
	}
	return []string{"",
		fmt.Sprintf("A quorum must seal epoch %d on disk before a leader can be elected.", next),
		electionRuleText,
		fmt.Sprintf("The new leader must replicate the first record of epoch %d to a quorum.", next),
		"The outage ends when the new leader confirms a send."}[phase]
}

func explainDetection(run failover.Run, events []adminapi.Event) string {
	detector := ""
	for _, e := range events {
		if e.Kind == adminapi.KindSuspected && e.Epoch == run.EpochBefore && !e.At.Before(run.Fault) {
			detector = " " + e.Node + " detected the failure first."
			break
		}
	}
	verb := run.Action
	if run.Planned && verb != "stop" && verb != "restart" {
		verb = "transfer"
	}
	switch verb {
	case "kill":
		return "The killed leader's connections closed immediately, so the followers did not wait for its ZooKeeper session to expire." + detector
	case "pause", "cut":
		return "The leader stopped responding. Followers suspect a leader after one election timeout without a heartbeat." + detector
	case "stop", "restart":
		return "On a clean shutdown, the leader transfers leadership before it closes its connections." + detector
	case "transfer":
		return "This was a planned transfer. The leader started the election after its successor had caught up."
	case "wipe":
		return "The leader was killed and its disk was erased. Its connections closed immediately." + detector
	}
	return "A follower lost its connection to the leader and could not reconnect." + detector
}
