package lesson

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
)

// service tracks the latest interruption, which is a time without a serving leader or without receipts. The nodes
// record an outage only after its end, so an interruption is the first sign of it.
type service struct {
	confirmed   uint64    // receipts in the latest state
	confirmedAt time.Time // when that number last changed
	ledAt       time.Time // time of the latest state with a leader

	leaderless  bool      // the latest state has no leader
	interrupted bool      // the interruption lasts in the latest state
	from, to    time.Time // last sign of service before the interruption, and its latest state
}

// observe notes the latest state. lastLeader is the latest leader of an earlier state.
func (v *service) observe(state *State, lastLeader string) {
	if v.confirmedAt.IsZero() || state.Messages.Confirmed != v.confirmed {
		v.confirmed = state.Messages.Confirmed
		v.confirmedAt = state.At
	}
	v.leaderless = state.Leader == "" && !statusIsLate(state, state.Node(lastLeader))
	if !v.leaderless {
		v.ledAt = state.At
	}
	wasInterrupted := v.interrupted
	v.interrupted = v.leaderless || state.At.Sub(v.confirmedAt) >= time.Second
	if !v.interrupted {
		return
	}
	if !wasInterrupted {
		v.from = v.confirmedAt
	}
	if v.leaderless && v.ledAt.After(v.from) {
		v.from = v.ledAt
	}
	v.to = state.At
}

// compareOutage reports whether the latest outage that has ended since the action meets the bound of the condition.
func (c *condition) compareOutage(o *Observation) bool {
	c.missed = ""
	for _, outage := range slices.Backward(o.Now.Outages) {
		if !outage.End().After(o.AtAction.At) {
			continue
		}
		mayBeLonger := outage.Accuracy == failover.AtLeast
		if cmp.Compare(outage.Duration, c.Bound) == c.Order && (c.Order > 0 || !mayBeLonger) {
			return true
		}
		c.missed = "the outage lasted " + outage.DurationText()
		if outage.DurationUnknown() {
			c.missed = "the outage lasted an unknown time"
		}
		break
	}
	return false
}

// selectOutage returns a function that formats the duration of one outage in a list. That is the last outage between
// the action and now. For a step without an interruption, it is the one that the election of the current leader has ended.
func (s *scriptStep) selectOutage(o *Observation) func([]failover.Outage) string {
	epoch := s.run.last.epoch
	from, to := o.AtAction.At, o.Now.At
	acceptsElection := epoch > s.run.firstEpoch
	// The recorded start of an outage can be too early, so an outage of a later step can seem to begin in this one.
	mayEndLater := s.endangers && epoch == s.before.epoch
	unrecorded := "an unknown time"
	switch v := s.run.service; {
	case v.interrupted:
		from = v.from
		acceptsElection = false
		mayEndLater = true
		if v.leaderless && to.Sub(from) >= time.Second {
			unrecorded = "at least " + textfmt.Duration(to.Sub(from))
		}
	case o.Acted && !v.to.Before(s.begunAt):
		from = slices.MinFunc([]time.Time{from, v.from}, time.Time.Compare)
		acceptsElection = epoch > s.before.epoch
		mayEndLater = false
	}
	return func(outages []failover.Outage) string {
		for _, outage := range slices.Backward(outages) {
			endsInStep := (outage.Epoch > epoch && mayEndLater) || (outage.Epoch == epoch && outage.End().After(from))
			isOfStep := endsInStep && outage.Start.Before(to)
			isOfElection := acceptsElection && outage.HasElection() && outage.Epoch == epoch
			switch {
			case !isOfStep && !isOfElection:
			case outage.DurationUnknown():
				return unrecorded
			default:
				return outage.DurationText()
			}
		}
		return unrecorded
	}
}
