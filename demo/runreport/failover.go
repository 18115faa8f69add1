package runreport

import (
	"cmp"
	"time"

	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
)

// NewFailover converts a measured failover. It leaves out what only the events of the run show: the
// election, the explanations and RedundantMS.
func NewFailover(run failover.Run) Failover {
	f := Failover{
		ID:                run.ID,
		Cause:             run.Cause,
		At:                run.Fault,
		LeaderBefore:      run.LeaderBefore,
		LeaderAfter:       run.LeaderAfter,
		EpochBefore:       run.EpochBefore,
		Epoch:             run.Epoch,
		Outcome:           describeElection(run),
		WaitedForOperator: run.WaitedForOperator(),
		Clients:           run.Clients,
	}
	if run.Served() {
		f.TotalMS = new(textfmt.Millis(run.Duration()))
	}
	f.Phases = convertPhases(run)
	return f
}

// convertPhases returns the phases of a run. A phase that was reached has its time since the fault, and its
// duration since the latest earlier phase.
func convertPhases(run failover.Run) []Phase {
	var phases []Phase
	previousEnd := time.Duration(0)
	for _, p := range run.Phases() {
		phase := Phase{Name: p.Name}
		reached := p.At >= 0
		if reached {
			phase.AtMS = new(textfmt.Millis(p.At))
			phase.DurationMS = new(textfmt.Millis(max(0, p.At-previousEnd)))
			previousEnd = max(previousEnd, p.At)
		}
		phases = append(phases, phase)
	}
	return phases
}

// describeElection states the time from the first suspicion, or else from the start of the run, to the promotion.
func describeElection(run failover.Run) string {
	if !run.Served() {
		return "not finished"
	}
	if run.Action == failover.ActionElection {
		return "start not observed"
	}
	name := "election"
	if run.Planned { // includes the time in which the old leader still serves
		name = "transfer"
	}
	start := cmp.Or(run.Detected, run.Fault)
	end := cmp.Or(run.Promoted, run.FirstReceipt)
	return name + " took " + textfmt.Duration(max(0, end.Sub(start)))
}
