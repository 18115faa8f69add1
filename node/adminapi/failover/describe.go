package failover

import (
	"cmp"
	"time"
)

// HasElection reports whether the outage has ended with a new epoch.
func (o Outage) HasElection() bool { return o.Epoch > o.EpochBefore }

// FindRun returns the element of runs that holds the election of the outage, or nil if its phases are unknown.
func (o Outage) FindRun(runs []Run) *Run {
	for i := len(runs) - 1; i >= 0; i-- {
		r := &runs[i]
		endedIt := o.HasElection() && r.Epoch == o.Epoch
		followsIt := o.Ongoing && r.EpochBefore == o.EpochBefore
		hasPhases := r.Action != ActionElection || !r.Sealed.IsZero()
		if (endedIt || followsIt) && hasPhases && !r.FalseAlarm() {
			return r
		}
	}
	return nil
}

// HasKnownFault reports whether the fault was injected or announced.
func (r Run) HasKnownFault() bool { return r.Action != ActionSuspected && r.Action != ActionElection }

// Predates reports whether the outage began so long before the fault of r that it has another cause.
func (o Outage) Predates(r Run) bool {
	const startTolerance = 2500 * time.Millisecond
	return r.Fault.Sub(o.Start) >= startTolerance
}

// NameFaults replaces the cause of each outage with the injected fault of its election, such as "kill n2".
// An outage that began long before that fault keeps its cause.
func NameFaults(outages []Outage, runs []Run) {
	for i, o := range outages {
		r := o.FindRun(runs)
		if r != nil && r.HasKnownFault() && !o.Predates(*r) {
			outages[i].Cause = r.Cause
			outages[i].Details = ""
		}
	}
}

// Elapsed returns the duration of the outage. For an ongoing outage, it returns the time until now.
func (o Outage) Elapsed(now time.Time) time.Duration {
	if o.Ongoing {
		return max(0, now.Sub(o.Start))
	}
	return o.Duration
}

// DurationUnknown reports whether the outage has ended, and not even a lower bound of its duration is known.
func (o Outage) DurationUnknown() bool { return !o.Ongoing && o.Accuracy == AtLeast && o.Duration == 0 }

// ElapsedText formats [Outage.Elapsed] for a table, as in "about 21.0 s" or "unknown". It appends "+" if the
// outage is ongoing.
func (o Outage) ElapsedText(now time.Time) string {
	o.Duration = o.Elapsed(now)
	switch {
	case o.DurationUnknown():
		return "unknown"
	case o.Ongoing:
		return o.DurationText() + "+"
	}
	return o.DurationText()
}

// Label formats [Outage.Elapsed] as a phrase, such as "420 ms outage" or "at least 3.10 s outage so far".
func (o Outage) Label(now time.Time) string {
	o.Duration = o.Elapsed(now)
	switch {
	case o.DurationUnknown():
		return "outage of unknown duration"
	case o.Ongoing:
		return o.DurationText() + " outage so far"
	}
	return o.DurationText() + " outage"
}

// LeaderChange returns the old and the new leader with an arrow between them, or a phrase such as "n2 stayed".
// A question mark stands for an unknown leader.
func (o Outage) LeaderChange(arrow string) string {
	switch {
	case o.Ongoing || o.LeaderBefore != o.LeaderAfter:
		return cmp.Or(o.LeaderBefore, "?") + " " + arrow + " " + cmp.Or(o.LeaderAfter, "?")
	case o.HasElection():
		return o.LeaderAfter + " again"
	}
	return o.LeaderAfter + " stayed"
}
