package health

import (
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
)

// outageAge returns the time for which no leader has served clients, or unknownAge. If atLeast is true, the
// outage may be older. The caller's observation takes precedence over the service records of the members, and
// those take precedence over their symptoms.
func (f *finder) outageAge() (age time.Duration, atLeast bool) {
	observed := f.observedAge(NoLeader, wholeCluster)
	if observed != unknownAge {
		return observed, false
	}
	recorded := f.recordedOutage()
	if recorded != nil && recorded.Accuracy == failover.Exact {
		return ageAt(f.Now, recorded.Start), false
	}

	// A member can lose its leader while the others serve, so the shortest time without a leader counts.
	var ages []time.Duration
	for s := range f.members {
		if hasOwnProblem(s) && !f.local { // that problem may precede the outage
			continue
		}
		ages = append(ages, symptomAge(s, NoLeader, wholeCluster))
		atLeast = atLeast || s.History.Service.Restarted // a restart resets the symptoms
	}
	if len(ages) == 0 {
		return unknownAge, false
	}
	return slices.Min(ages), atLeast
}

// recordedOutage returns the outage that follows the newest service period of the members, on the caller's
// clock. It returns nil if no member has recorded a period.
func (f *finder) recordedOutage() *failover.Outage {
	var history failover.OutageHistory
	for s := range f.members {
		newestPeriod := func() ([]adminapi.ServicePeriod, error) {
			return []adminapi.ServicePeriod{s.History.Service}, nil
		}
		history.Observe(s, f.Now, f.Now, newestPeriod)
	}
	_, next := history.Outages()
	return next
}

// wasLastLeader reports whether a node led the newest service period that the members have recorded.
func (f *finder) wasLastLeader(id string) bool {
	recorded := f.recordedOutage()
	return recorded != nil && recorded.LeaderBefore == id
}
