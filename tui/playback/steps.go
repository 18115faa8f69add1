package playback

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
	"baton/repl/election"
	"baton/tui/data"
	"baton/tui/page"
)

// A timedStep is a step of a replay with its time since the start of the outage.
type timedStep struct {
	page.ReplayStep
	elapsed time.Duration
}

func newStep(elapsed time.Duration, text string) timedStep {
	return timedStep{page.ReplayStep{Since: "+" + textfmt.Duration(elapsed), Text: text}, elapsed}
}

// explainPhases explains the state before a failover, and each step that it has reached in s. The steps have no
// times until the outage has begun.
func explainPhases(s *data.Snapshot, r *failover.Run) []page.ReplayStep {
	e := r.FindElection(s.Outages)
	hasOutage := e != nil
	if !hasOutage {
		e = new(r.SinceFault())
	}
	timed := slices.Concat(faultSteps(e), actionSteps(s, e), phaseSteps(s, e), zooKeeperSteps(s, e))
	slices.SortStableFunc(timed, func(a, b timedStep) int { return cmp.Compare(a.elapsed, b.elapsed) })

	steps := []page.ReplayStep{leaderStep(r.LeaderBefore, r.EpochBefore)}
	for _, step := range timed {
		if !hasOutage {
			step.Since = ""
		}
		steps = append(steps, step.ReplayStep)
	}
	return steps
}

// faultSteps explains the start of the outage, and the fault that led to the election.
func faultSteps(e *failover.Election) (steps []timedStep) {
	fault := e.Cause
	if e.Compound { // actionSteps has the further faults
		fault, _, _ = strings.Cut(fault, ", ")
	}
	if e.Planned {
		return []timedStep{newStep(e.Elapsed(e.Fault), fault+". The leader starts the election itself.")}
	}
	if e.Outage.Cause != e.Cause {
		steps = append(steps, newStep(0, "The outage begins: "+e.Outage.Cause+"."))
	}
	faultPrecedesDetection := !e.Alarm && !e.Fault.Equal(e.Detected)
	if faultPrecedesDetection {
		steps = append(steps, newStep(e.Elapsed(e.Fault), fault+". No follower has detected the fault yet."))
	}
	return steps
}

// actionSteps lists the user's actions between the fault and the promotion, such as further faults and repairs.
func actionSteps(s *data.Snapshot, e *failover.Election) (steps []timedStep) {
	for _, event := range s.Events {
		duringElection := event.At.After(e.Fault) && (!e.Served() || event.At.Before(e.Promoted))
		if duringElection && event.Kind == data.KindConsole && event.Fields[data.FieldDescription] != "" {
			steps = append(steps, newStep(e.Elapsed(event.At), data.ShortText(event)+"."))
		}
	}
	return steps
}

// zooKeeperSteps explains a wait for ZooKeeper, both while it lasts and afterwards.
func zooKeeperSteps(s *data.Snapshot, e *failover.Election) []timedStep {
	switch {
	case !e.WaitedForZooKeeper():
		return nil
	case !e.ZooKeeperBack.After(s.At):
		return []timedStep{newStep(e.Elapsed(e.ZooKeeperBack), "The election waited for ZooKeeper until now.")}
	case !e.Detected.IsZero() && !s.ZooKeeperUp():
		return []timedStep{newStep(e.Elapsed(s.At), "The election waits for ZooKeeper.")}
	}
	return nil
}

// phaseSteps explains the phases that have ended.
func phaseSteps(s *data.Snapshot, e *failover.Election) (steps []timedStep) {
	epoch := max(e.Epoch, e.EpochBefore+1) // e.Epoch is 0 until the new epoch is known
	_, rule := data.Ballots(s.Events, epoch)
	texts := []string{
		failover.PhaseSuspected:    explainSuspicion(s, e),
		failover.PhaseSealed:       fmt.Sprintf("A quorum voted for epoch %d (sealed it), and now rejects epoch %d.", epoch, e.EpochBefore),
		failover.PhaseElected:      explainElection(e.LeaderAfter, rule),
		failover.PhasePromoted:     e.LeaderAfter + " committed a record and accepts clients. The outage ends.",
		failover.PhaseFirstReceipt: "Sends are confirmed again.",
	}
	for i, p := range e.Phases() {
		if p.At < 0 {
			continue
		}
		step := newStep(p.At, texts[i])
		if i == failover.PhasePromoted && e.Outage.Accuracy != failover.Exact {
			step.Since = p.Text
		}
		steps = append(steps, step)
	}
	return steps
}

// explainSuspicion explains the first suspicion. After a restart, it can come from the old leader.
func explainSuspicion(s *data.Snapshot, e *failover.Election) string {
	isOwnSuspicion := func(event adminapi.Event) bool {
		return event.Kind == adminapi.KindSuspected && event.Node == e.LeaderBefore && event.At.Equal(e.Detected)
	}
	if slices.ContainsFunc(s.Events, isOwnSuspicion) {
		return e.LeaderBefore + " no longer leads, and asks for an election."
	}
	return "A follower suspects that " + e.LeaderBefore + " failed."
}

// explainElection says why a node was elected. The rule is empty if it is unknown.
func explainElection(winner string, rule election.Rule) string {
	switch rule {
	case "":
		return winner + " is elected because no candidate has a newer log."
	case election.RuleJoinOrder:
		return "The newest log wins. Of the nodes that have it, " + winner + " joined first."
	}
	return winner + " is elected because " + rule.Explain() + "."
}
