package failover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/repl/quorum"
)

// Outage is a time in which no leader with a quorum could serve clients, with or without traffic. Every
// change of the leader is an outage. An interruption under the same leader counts from 1.5 s. Full disks that
// block every send are an outage, but a reached store limit or queue limit is not.
type Outage struct {
	Start    time.Time // on the observer's clock
	Duration time.Duration
	// Accuracy is Exact if a node saw the start; the error is then a few heartbeat intervals. It is About if the
	// start is the last saved sign of service, and AtLeast if the start is unknown.
	Accuracy Accuracy
	Ongoing  bool   `json:",omitempty"` // service has not returned; Duration, LeaderAfter and Epoch are zero
	Cause    string // short phrase, such as "n2 lost its quorum"
	Details  string `json:",omitempty"` // phrase that adds to Cause, such as "missing: n1, n3"
	// Recovery names the forced recovery that has ended the outage, and states what it may have lost. It is normally empty.
	Recovery string `json:",omitempty"`

	LeaderBefore, LeaderAfter string // empty if unknown
	EpochBefore, Epoch        uint64 // equal if there was no election; 0 if unknown
}

// End returns the time at which service returned.
func (o Outage) End() time.Time { return o.Start.Add(o.Duration) }

// DurationText formats the duration with its accuracy, as in "420 ms", "about 21.0 s" or "at least 3.10 s".
func (o Outage) DurationText() string {
	text := textfmt.Duration(o.Duration)
	switch o.Accuracy {
	case About:
		return "about " + text
	case AtLeast:
		return "at least " + text
	}
	return text
}

// UnknownCause is the cause of an outage whose start no record explains.
const UnknownCause = "unknown cause"

// A witness is one node's record of a period. Its times are shifted by a constant to the observer's clock.
type witness struct {
	adminapi.ServicePeriod
	node string
}

// A period holds all records of one service period. It is never empty.
type period []witness

// findOutages returns the outages between the recorded periods, oldest first. It also returns the outage that
// has begun if the newest period has ended, or nil if there are no records. It sorts the records.
func findOutages(records []witness, recoveries []adminapi.ForcedRecovery) (ended []Outage, next *Outage) {
	periods := groupPeriods(withoutSecondClusters(records, recoveries))
	if len(periods) == 0 {
		return nil, nil
	}
	first := periods[0].lowerBound()
	if periods[0][0].Number == 1 {
		first.Recovery = describeRecoveries(recoveries, first.Epoch-1, first.Epoch)
	}
	if first.Duration > 0 || first.Recovery != "" { // new nodes have not waited, so the first election is no outage
		ended = append(ended, first)
	}
	recorders := map[string]bool{} // nodes whose records reach back to the period
	for i, before := range periods[:len(periods)-1] {
		for _, w := range before {
			recorders[w.node] = true
		}
		o := outageBetween(before, periods[i+1], len(recorders))
		o.Recovery = describeRecoveries(recoveries, before[0].Epoch, o.Epoch)
		ended = append(ended, o)
	}
	newest := periods[len(periods)-1]
	for _, w := range newest {
		recorders[w.node] = true
	}
	ongoing := newest.outageAfter(len(recorders), true)
	ongoing.Ongoing = true
	return ended, &ongoing
}

// groupPeriods returns the periods in order. It omits those that a leader began after it had been replaced.
func groupPeriods(records []witness) []period {
	slices.SortFunc(records, func(a, b witness) int {
		return cmp.Or(a.Compare(b.ServicePeriod), cmp.Compare(b.node, a.node))
	})
	var periods []period
	for i, w := range records {
		if i == 0 || w.Compare(records[i-1].ServicePeriod) != 0 {
			periods = append(periods, nil)
		}
		last := len(periods) - 1
		periods[last] = append(periods[last], w)
	}
	for i := len(periods) - 2; i >= 0; i-- {
		if periods[i].isStale(periods[i+1]) {
			periods = slices.Delete(periods, i, i+1)
		}
	}
	return periods
}

// isStale reports whether the leader began p after it had been replaced. That can precede the start of next: after
// a pause or a partition, buffered acknowledgements begin a brief period that no follower records.
func (p period) isStale(next period) bool {
	const briefMax = 500 * time.Millisecond
	w := p[0]
	if w.Number == 1 || w.Epoch == next[0].Epoch {
		return false
	}
	onlyLeader := len(p) == 1 && w.node == w.Leader
	return w.Start.After(next[0].Start) || (onlyLeader && w.Length <= briefMax)
}

// outageBetween returns the outage between two periods. recorders is the number of nodes whose records reach
// back to the earlier one.
func outageBetween(before, after period, recorders int) Outage {
	before = before.withoutOverlap(after)
	a := before[0]
	b := after[0]
	leader, _ := before.recordOf(a.Leader)
	_, leaderResumed := after.recordOf(a.Leader)
	if a.Epoch == b.Epoch && leaderResumed && leader.Cause != "" { // the leader has measured the whole outage
		before = period{leader}
	}
	consecutive := (b.Epoch == a.Epoch && b.Number == a.Number+1) || (b.Epoch == a.Epoch+1 && b.Number == 1)
	o := before.outageAfter(recorders, consecutive)
	if o.Accuracy == AtLeast {
		return after.lowerBound()
	}
	o.LeaderAfter = b.Leader
	o.Epoch = b.Epoch

	// Each node that knows both periods measures the outage on its own clock.
	last := before.lastWitness()
	var durations []time.Duration
	for _, w := range before {
		next, found := after.recordOf(w.node)
		if !found {
			continue
		}
		missed := last.Length - w.Length
		duration := max(next.Start.Sub(w.End)-missed, 0)
		if w.node == last.node && !w.Restarted {
			o.Duration = duration
			return o
		}
		durations = append(durations, duration)
	}
	if len(durations) == 0 {
		o.Accuracy = About
		o.Duration = max(b.Start.Sub(o.Start), 0)
		return o
	}
	slices.Sort(durations)
	o.Duration = Median(durations) // a host can start with a wrong clock
	return o
}

// withoutOverlap returns p without the records that end after the start of next, if the others can date the end
// of p. In a weak sync mode, an isolated leader continues to serve, but its successor discards those writes.
func (p period) withoutOverlap(next period) period {
	earlier, hasEarlier := p.recordOf(next[0].Leader)
	later, hasLater := next.recordOf(next[0].Leader)
	if !hasEarlier || !hasLater || earlier.Restarted {
		return p
	}
	maxLength := earlier.Length + later.Start.Sub(earlier.End) // on the clock of one process
	rest := slices.DeleteFunc(slices.Clone(p), func(w witness) bool { return w.Length > maxLength })
	if len(rest) < p.blockingCount() {
		return p
	}
	return rest
}

// outageAfter returns the start and the cause of the outage that follows p. consecutive means that no period is
// known to be missing from the records. With the accuracy AtLeast, service may have lasted beyond the start.
func (p period) outageAfter(recorders int, consecutive bool) Outage {
	last := p.lastWitness()
	o := Outage{
		Start:        last.End,
		LeaderBefore: last.Leader,
		EpochBefore:  last.Epoch,
	}
	o.Cause, o.Details = p.describeEnd()

	_, hasLeader := p.recordOf(last.Leader)
	isComplete := recorders >= p.blockingCount() || (hasLeader && consecutive)
	sawEnd := last.Cause != ""
	switch {
	case isComplete && sawEnd:
		o.Accuracy = Exact
	case isComplete || (consecutive && sawEnd && !last.Restarted):
		o.Accuracy = About
	default:
		o.Accuracy = AtLeast
	}
	return o
}

// blockingCount returns the smallest number of nodes without which the others have no quorum.
func (p period) blockingCount() int {
	members := max(slices.MaxFunc(p, compareLengths).Members, 1)
	return members - quorum.Size(members) + 1
}

func compareLengths(a, b witness) int { return cmp.Compare(a.Length, b.Length) }

func (p period) recordOf(node string) (witness, bool) {
	for _, w := range p {
		if w.node == node {
			return w, true
		}
	}
	return witness{}, false
}

// lastWitness returns the record that dates the end of p. It prefers the followers if the leader had no quorum
// without them, so that the result does not change when a failed leader returns.
func (p period) lastWitness() witness {
	leader, _ := p.recordOf(p[0].Leader)
	followers := slices.DeleteFunc(slices.Clone(p), func(w witness) bool { return w.node == w.Leader })
	if len(followers) >= p.blockingCount() {
		last := slices.MaxFunc(followers, compareLengths)
		leaderServedAlone := leader.Length-last.Length > time.Second // a weak sync mode allows that
		if last.Cause != "" && !last.Restarted && !leaderServedAlone {
			return last
		}
	}
	if leader.Cause != "" {
		return leader
	}
	return slices.MaxFunc(p, compareLengths)
}

// lowerBound returns the outage before p if its start is unknown. There was no service while so many nodes
// waited that the others had no quorum.
func (p period) lowerBound() Outage {
	o := Outage{
		Accuracy:    AtLeast,
		Cause:       UnknownCause,
		LeaderAfter: p[0].Leader,
		Epoch:       p[0].Epoch,
	}
	byWait := slices.SortedFunc(slices.Values(p), func(a, b witness) int { return cmp.Compare(b.Waited, a.Waited) })
	if len(byWait) >= p.blockingCount() {
		o.Duration = byWait[p.blockingCount()-1].Waited
	}
	o.Start = p[0].Start.Add(-o.Duration)
	return o
}

// causePhrases holds the words that follow the leader's ID.
var causePhrases = map[adminapi.EndCause]string{
	adminapi.EndStop:         "was stopped",
	adminapi.EndRestart:      "was restarted",
	adminapi.EndKill:         "was killed in a drill",
	adminapi.EndTransfer:     "transferred leadership",
	adminapi.EndDataLost:     "lost its data",
	adminapi.EndCorruptLog:   "had a corrupt log",
	adminapi.EndHalted:       "halted",
	adminapi.EndClosedPort:   "could not open a client port",
	adminapi.EndNoQuorum:     "lost its quorum",
	adminapi.EndStalled:      "stalled",
	adminapi.EndFrozen:       "froze",
	adminapi.EndReplaced:     "was replaced",
	adminapi.EndSilent:       "stopped responding",
	adminapi.EndDisconnected: "failed",
}

// describeNodes names the nodes that have a record of p.
func (p period) describeNodes() string {
	if len(p) >= p.lastWitness().Members {
		return "all nodes"
	}
	var ids []string
	for _, w := range p {
		ids = append(ids, w.node)
	}
	slices.Sort(ids)
	return strings.Join(ids, ", ")
}

// describeEnd returns the cause and the details of the outage that follows p. The leader knows the cause best.
func (p period) describeEnd() (cause, details string) {
	last := p.lastWitness()
	leader, _ := p.recordOf(last.Leader)
	end := cmp.Or(leader.Cause, last.Cause)
	phrase := causePhrases[end]
	anySurvived := slices.ContainsFunc(p, func(w witness) bool { return !w.Restarted })
	leaderCrashed := leader.Restarted && leader.Cause == ""
	allRestarted := !anySurvived && len(p) > 1
	switch {
	case end == adminapi.EndDiskFull && len(leader.Missing) > 0:
		return "disk full on " + strings.Join(leader.Missing, ", "), ""
	case end == adminapi.EndDiskFull: // only the leader's record names the disks
		return "disk full", ""
	case allRestarted && leaderCrashed:
		return p.describeNodes() + " went down", "crash or power failure"
	case allRestarted && (end == "" || end == adminapi.EndDisconnected): // a follower does not record its own clean stop
		return p.describeNodes() + " went down", "the cause is unknown without the record of the leader " + last.Leader
	case allRestarted && (end == adminapi.EndStop || end == adminapi.EndRestart):
		return p.describeNodes() + " restarted", last.Leader + " " + phrase
	case leaderCrashed && (last.Cause == "" || last.Cause == adminapi.EndDisconnected):
		return last.Leader + " failed", "its process ended without a clean stop"
	case phrase == "":
		return UnknownCause, ""
	case allRestarted:
		details = p.describeNodes() + " restarted before service returned"
	case len(leader.Missing) > 0:
		details = "missing: " + strings.Join(leader.Missing, ", ")
	}
	return last.Leader + " " + phrase, details
}
