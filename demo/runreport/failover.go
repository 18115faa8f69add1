package runreport

import (
	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
)

// NewFailover converts an election. It leaves out what only the events of the run show: the
// candidates and the explanations.
func NewFailover(e failover.Election) Failover {
	f := Failover{
		Cause:             e.Outage.Cause,
		At:                e.Outage.Start,
		LeaderBefore:      e.LeaderBefore,
		LeaderAfter:       e.LeaderAfter,
		EpochBefore:       e.EpochBefore,
		Epoch:             e.Epoch,
		Accuracy:          e.Outage.Accuracy,
		Outcome:           "not finished",
		WaitedForOperator: e.WaitedForOperator(),
		Clients:           e.Impact(),
	}
	if e.Served() {
		f.TotalMS = new(textfmt.Millis(e.Outage.Duration))
		f.Outcome = e.Outage.Label(e.Promoted)
	}
	for _, p := range e.Phases() {
		phase := Phase{Name: p.Name, Elapsed: p.Text}
		if p.At >= 0 {
			phase.AtMS = new(textfmt.Millis(p.At))
		}
		f.Phases = append(f.Phases, phase)
	}
	return f
}
