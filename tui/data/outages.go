package data

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi/failover"
)

const (
	// recentService is the age up to which a record of service contradicts an outage whose start no node has seen.
	recentService = 1500 * time.Millisecond
	// startJitter is the change in the start of an ongoing outage that is ignored. Each heartbeat moves that start a little.
	startJitter = 100 * time.Millisecond
)

// outageList builds [Snapshot.Outages] for consecutive snapshots.
type outageList struct {
	shared    []failover.Outage // list of the previous snapshot
	gapEnd    time.Time         // last time at which the console could not observe the cluster
	firstSeen time.Time         // since when the console has seen no service; zero if it sees no outage
	lastSeen  time.Time         // last time at which the console saw no service
}

// update returns the outages of a derived snapshot, given the results of [failover.OutageHistory.Outages].
// afterGap means that the console did not run just before s. Snapshots share a list that has not changed.
func (l *outageList) update(s *Snapshot, ended []failover.Outage, next *failover.Outage, afterGap bool) []failover.Outage {
	if afterGap || s.Health == HealthUndetermined {
		l.gapEnd = s.At
	}
	recentlyServed := next != nil && next.Accuracy != failover.Exact && s.At.Sub(next.Start) < recentService
	unavailable := s.hasOutage() && !s.Condition.Serves()
	if !afterGap && (unavailable || s.hasDiskOutage()) && !recentlyServed {
		l.firstSeen = cmp.Or(l.firstSeen, s.At)
		l.lastSeen = s.At
	} else if !l.awaitsRecord(s, next) {
		l.firstSeen = time.Time{}
	}
	list := ended
	if !l.firstSeen.IsZero() {
		list = append(list, l.ongoing(s, next))
	}
	for i := range list {
		list[i].Start = list[i].Start.In(s.At.Location())
	}
	if s.Launched {
		failover.NameFaults(list, s.Failovers)
	}
	failover.NoteZooKeeperWaits(list, s.Failovers)
	if !slices.Equal(list, l.shared) {
		l.shared = list
	}
	return l.shared
}

// hasDiskOutage reports whether full disks block all sends, and the leader has ended its service period. The condition
// does not show this outage, because consumers are still served.
func (s *Snapshot) hasDiskOutage() bool {
	leader := s.LeaderNode()
	if leader == nil || !leader.isResponding() {
		return false
	}
	return leader.Status.DiskShortage.HeadroomBytes > 0 && leader.Status.History.Service.Cause != ""
}

// awaitsRecord reports whether service has just returned, but no node has recorded that yet. The outage must not
// vanish from the list meanwhile.
func (l *outageList) awaitsRecord(s *Snapshot, next *failover.Outage) bool {
	hasEnded := next != nil && next.Accuracy == failover.Exact && next.Start.Before(l.firstSeen)
	return hasEnded && s.Condition.Serves() && s.At.Sub(l.lastSeen) < recentService
}

// ongoing returns the outage in progress. If the records do not date it, it starts at the console's first observation.
func (l *outageList) ongoing(s *Snapshot, next *failover.Outage) failover.Outage {
	if next == nil || next.Accuracy == failover.AtLeast || l.mayHaveMissedService(s, next) {
		o := failover.Outage{Start: l.firstSeen, Accuracy: failover.AtLeast, Ongoing: true, Cause: failover.UnknownCause}
		run := s.ActiveFailover()
		if run != nil {
			o.LeaderBefore = run.LeaderBefore
			o.EpochBefore = run.EpochBefore
		}
		return o
	}
	o := *next
	if len(l.shared) > 0 {
		previous := l.shared[len(l.shared)-1]
		if previous.Ongoing && previous.Start.Sub(o.Start).Abs() < startJitter {
			o.Start = previous.Start
		}
	}
	return o
}

// mayHaveMissedService reports whether next rests on records from before a gap in the observation. Its leader and a
// quorum have then not responded since the gap, so they may have served clients during it.
func (l *outageList) mayHaveMissedService(s *Snapshot, next *failover.Outage) bool {
	silent := 0
	hasOldRecords := false
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.SeenAt.Before(l.gapEnd) {
			silent++
			hasOldRecords = hasOldRecords || !n.SeenAt.IsZero()
		} else if n.ID == next.LeaderBefore {
			return false
		}
	}
	return hasOldRecords && silent >= s.Quorum.Size
}

// LastOutage returns the newest outage, which may be ongoing, or nil if none is known.
func (s *Snapshot) LastOutage() *failover.Outage {
	if len(s.Outages) == 0 {
		return nil
	}
	return &s.Outages[len(s.Outages)-1]
}

// LastElection returns the newest failover with its outage, or nil if either is unknown.
func (s *Snapshot) LastElection() *failover.Election {
	r := s.LastFailover()
	if r == nil {
		return nil
	}
	return r.FindElection(s.Outages)
}

// OutagesByAction returns the sorted durations of the outages that one known action caused, such as "kill", and that
// ended without a repair.
func (s *Snapshot) OutagesByAction() map[string][]time.Duration {
	durations := map[string][]time.Duration{}
	for _, o := range s.Outages {
		r := o.FindRun(s.Failovers)
		measured := !o.Ongoing && o.Accuracy == failover.Exact && o.Recovery == ""
		if measured && r != nil && r.HasKnownFault() && !o.Predates(*r) && !r.Compound && r.Automatic() {
			durations[r.Action] = append(durations[r.Action], o.Duration)
		}
	}
	for _, list := range durations {
		slices.Sort(list)
	}
	return durations
}
