package report

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/failover"
	"baton/tui/component"
	"baton/tui/data"
)

// NewFailover builds the report for one failover. The events may cover the whole run.
func NewFailover(run failover.Run, events []adminapi.Event) Failover {
	f := Failover{ID: run.ID, Cause: run.Cause, At: run.Fault, LeaderBefore: run.LeaderBefore, LeaderAfter: run.LeaderAfter,
		EpochBefore: run.EpochBefore, Epoch: run.Epoch}
	own := eventsOfRun(run, events)
	f.Candidates, f.Rule = data.Ballots(own, run.Epoch)
	f.Outcome = Outcome(run)
	if run.Served() {
		f.TotalMS = millisPtr(run.Outage())
	}
	if at := firstInSyncTime(run, own); !at.IsZero() {
		f.RedundantMS = millisPtr(at.Sub(run.Fault))
	}
	before := time.Duration(0)
	for i, p := range run.Phases() {
		ph := Phase{Name: p.Name, Why: explainPhase(run, i, own, f)}
		if p.At >= 0 {
			ph.AtMS, ph.TookMS = millisPtr(p.At), millisPtr(max(0, p.At-before))
			before = max(before, p.At)
		}
		f.Phases = append(f.Phases, ph)
	}
	return f
}

// Outcome describes the duration of the outage, and whether it was measured to the first confirmed
// send.
func Outcome(run failover.Run) string {
	span := component.Span(run.Outage())
	switch {
	case !run.Served():
		return "not finished"
	case !run.Done():
		return "serves again after " + span + "; nobody has sent since"
	case run.Heard || run.Promoted.IsZero():
		return span + " to the first receipt"
	}
	return "serves again after " + span
}

// eventsOfRun returns the events from one second before the fault until at least 30 seconds after
// the failover.
func eventsOfRun(run failover.Run, events []adminapi.Event) []adminapi.Event {
	end := run.FirstReceipt
	if end.IsZero() || !run.Heard {
		end = run.Fault.Add(10 * time.Minute)
	}
	end = end.Add(30 * time.Second)
	var out []adminapi.Event
	for _, e := range events {
		if e.At.After(run.Fault.Add(-time.Second)) && e.At.Before(end) {
			out = append(out, e)
		}
	}
	return out
}

// firstInSyncTime returns the time at which the first follower was in sync with the new leader, or
// the zero time.
func firstInSyncTime(run failover.Run, events []adminapi.Event) time.Time {
	for _, e := range events {
		if e.Kind == adminapi.KindInSync && e.Epoch == run.Epoch && !e.At.Before(run.Fault) {
			return e.At
		}
	}
	return time.Time{}
}

// explainPhase returns the explanation of a failover phase, given its index in run.Phases.
func explainPhase(run failover.Run, phase int, events []adminapi.Event, f Failover) string {
	if run.Phases()[phase].At < 0 && (phase > 0 || run.Served() && !run.Planned) {
		return explainMissingPhase(run, phase)
	}
	after := cmp.Or(run.LeaderAfter, "the elected node")
	switch phase {
	case 0:
		return explainDetection(run, events)
	case 1:
		if len(f.Candidates) == 0 {
			return fmt.Sprintf("A quorum has to seal epoch %d on disk before anybody may lead it.", max(run.Epoch, run.EpochBefore+1))
		}
		var who []string
		for _, b := range f.Candidates {
			who = append(who, b.Node+" at "+component.GroupedText(b.Position))
		}
		return fmt.Sprintf("A quorum sealed epoch %d on disk and published where its durable logs end: %s.", run.Epoch, strings.Join(who, ", "))
	case 2:
		rule := f.Rule
		if rule == "" {
			rule = "the highest epoch and position wins, then the weight, then who arrived first"
		}
		return fmt.Sprintf("One version-checked write in ZooKeeper. The rule: %s.", strings.TrimSuffix(rule, "."))
	case 3:
		return fmt.Sprintf("%s appended the first record of epoch %d, a quorum committed it, and its connectors opened.", after, max(run.Epoch, run.EpochBefore+1))
	}
	if !run.Heard {
		return fmt.Sprintf("A producer sent, and its receipt came back, %s after %s was ready. Whether it had waited is not known here.",
			component.Span(max(0, run.FirstReceipt.Sub(run.Promoted))), after)
	}
	return "A producer reconnected, sent, and the receipt came back: the outage as clients feel it ends here."
}

// explainMissingPhase returns the explanation of a phase that was not reached or not observed.
func explainMissingPhase(run failover.Run, phase int) string {
	next := max(run.Epoch, run.EpochBefore+1)
	switch {
	case run.Served() && phase == 4:
		return "Nobody has sent since. The first who does will hear success."
	case run.Served() && phase == 0:
		return "Nobody had to suspect the leader: it gave up by itself."
	case run.Served():
		return "It was not seen from here."
	}
	return []string{"",
		fmt.Sprintf("A quorum has to seal epoch %d on disk before anybody may lead it.", next),
		"Then the newest log among those that sealed is elected: the highest epoch and position, then the weight, then who arrived first.",
		fmt.Sprintf("Then a quorum has to commit the first record of epoch %d.", next),
		"Then producers hear success again."}[phase]
}

func explainDetection(run failover.Run, events []adminapi.Event) string {
	who := ""
	for _, e := range events {
		if e.Kind == adminapi.KindSuspected && e.Epoch == run.EpochBefore && !e.At.Before(run.Fault) {
			who = " " + e.Node + " was the first to say so."
			break
		}
	}
	verb := CauseVerb(run.Cause)
	if run.Planned && verb != "stop" && verb != "restart" {
		verb = "transfer"
	}
	switch verb {
	case "kill":
		return "A killed process loses its sockets at once, and the link could not be opened again: nobody waits for the ZooKeeper session to expire." + who
	case "pause", "cut":
		return "Silence is only noticed when it has lasted: a follower suspects a leader that it has not heard for the election timeout." + who
	case "stop", "restart":
		return "A leader that is stopped cleanly hands over first; what is left is its link going down." + who
	case "transfer":
		return "Planned: the leader waited for its successor to be caught up and asked for the election itself."
	case "wipe":
		return "The process was killed and its disk emptied: its sockets closed at once." + who
	}
	return "A follower lost its leader and could not reach it again." + who
}

func millisPtr(d time.Duration) *float64 { v := millis(d); return &v }

func millis(d time.Duration) float64 {
	return math.Round(float64(d)/float64(time.Millisecond)*10) / 10
}

func plural(n uint64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.FormatUint(n, 10) + " " + many
}
