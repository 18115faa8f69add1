package runreport

import (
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
		Outcome:           Outcome(run),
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

// Unfinished is the outcome of a failover whose outage lasts.
const Unfinished = "not finished"

// Outcome describes how long the outage lasted and how it ended.
func Outcome(run failover.Run) string {
	outage := textfmt.Duration(run.Duration())
	endsWithReceipt := run.Heard || run.Promoted.IsZero() // otherwise Run.Duration ends with the promotion
	switch {
	case !run.Served():
		return Unfinished
	case run.WaitedForOperator():
		return outage + " outage; waited for an operator"
	case !run.Done():
		return "service restored after " + outage + "; no sends yet"
	case endsWithReceipt:
		return outage + " outage for clients"
	}
	return "service restored after " + outage
}
