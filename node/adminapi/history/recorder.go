package history

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/health"
)

// SampleInterval is the time between two samples of a node.
const SampleInterval = time.Second

const (
	sampleGap = 3 * time.Second // a longer time between two samples of a node is not observed
	minStep   = time.Second     // smallest change of the clock that counts as a step
	// settleTime is the time that the nodes need to connect to a new leader, or to a node that was paused. Missing
	// connections are no problem until then.
	settleTime  = 5 * time.Second
	jumpsMax    = 16
	silentBeats = 5 // missed heartbeats after which a follower no longer knows the state of its leader
)

// Recorder builds the [Record] of a node from its statuses. It is not safe for concurrent use.
type Recorder struct {
	record   Record
	status   *adminapi.Status // previous status; nil before the first
	problems Observation      // problems of that status
	led      time.Duration    // time for which the node has led its epoch
	outdated time.Duration    // remaining time in which the status may still reflect a pause of this process
	queues   []QueueSample
	depths   map[string]uint64 // depths from which queues was selected
}

// NewRecorder returns a recorder that continues the record of an earlier process, which may be the zero Record.
func NewRecorder(earlier Record) *Recorder { return &Recorder{record: earlier.Shifted(0).closed()} }

// Record returns the record so far.
func (r *Recorder) Record() Record {
	if len(r.record.Samples) > 0 {
		r.record.Samples = r.record.Samples.compacted()
	}
	return r.record
}

// ObserveDepths sets the queues of the following samples. It retains the map, which has the depth of each queue by name.
func (r *Recorder) ObserveDepths(depths map[string]uint64) {
	all := make([]QueueSample, 0, len(depths))
	for name, depth := range depths {
		before := depth
		if r.depths != nil {
			before = r.depths[name]
		}
		all = append(all, QueueSample{Name: name, Depth: max(depth, before), Low: min(depth, before)})
	}
	r.depths = depths
	r.queues = selectQueues(all, QueuesMax)
}

// Observe adds a status, and retains it. elapsed is the time since the previous status on the monotonic clock.
func (r *Recorder) Observe(s *adminapi.Status, elapsed time.Duration) {
	now := s.Now.Round(0) // the wall clock
	isForeign := r.record.Node != s.Node || s.ClusterID != "" && s.ClusterID != cmp.Or(r.record.ClusterID, s.ClusterID)
	if isForeign {
		r.record = Record{Version: Version, Node: s.Node}
	}
	r.record.ClusterID = cmp.Or(s.ClusterID, r.record.ClusterID)

	previous := r.status
	if previous == nil {
		r.problems = Observation{At: now, Undetermined: true}
	} else {
		r.noteStep(now, now.Sub(r.problems.At)-elapsed)
	}
	sample := sampleOf(s)
	sample.AfterGap = previous == nil || now.Sub(r.problems.At) > sampleGap
	if isCurrent(s) {
		sample.Queues = r.queues
		if !sample.AfterGap && isCurrent(previous) { // a catch-up applies old records
			sample.Sends, sample.SendsMS = SendsBetween(previous, s)
		}
	}
	r.record.Samples = r.record.Samples.Append(sample)
	r.led += elapsed
	if previous == nil || previous.Role != adminapi.RoleLeader || previous.Epoch != s.Epoch {
		r.led = 0
	}
	r.outdated = max(0, r.outdated-elapsed)
	if previous != nil && sample.AfterGap {
		r.outdated = settleTime
	}
	r.logProblems(s)
	r.status = s
	r.dropBefore(now.Add(-Retention))
}

// noteStep handles a step of the clock. After a step back, the whole record moves with the clock.
func (r *Recorder) noteStep(now time.Time, step time.Duration) {
	switch {
	case step <= -minStep:
		r.record = r.record.Shifted(step)
		r.problems.At = r.problems.At.Add(step)
	case step > sampleGap:
		newest := r.record.Jumps[max(0, len(r.record.Jumps)+1-jumpsMax):]
		r.record.Jumps = append(slices.Clip(newest), Jump{To: now.UnixMilli(), By: step.Milliseconds()})
	}
}

// logProblems adds the problems of s. A node that does not lead logs only its own, because it may be isolated from
// a healthy cluster. A node that has just resumed logs no new problem.
func (r *Recorder) logProblems(s *adminapi.Status) {
	leads := s.Role == adminapi.RoleLeader && r.led >= settleTime
	isOwn := func(p *health.Problem) bool { return p.Object == health.OnNode && p.Name == s.Node }
	isDoubtful := func(p health.Problem) bool {
		return !leads && !isOwn(&p) || r.outdated > 0 && !slices.ContainsFunc(r.problems.Problems, p.Same)
	}
	next := Observation{
		At:           s.Now.Round(0),
		Problems:     slices.DeleteFunc(health.FindLocal(s), isDoubtful),
		Undetermined: r.outdated > 0,
		WouldReport: func(p *health.Problem) bool {
			return isOwn(p) || leads && !s.Stopping && (s.State == adminapi.StateServing || !p.Kind.ConcernsWorkload())
		},
	}
	log := (&ProblemLog{Episodes: r.record.Episodes, Dropped: r.record.Dropped}).Next(&r.problems, &next)
	r.record.Episodes = log.Episodes
	r.record.Dropped = log.Dropped
	r.problems = next
}

// dropBefore removes the samples and the episodes that have ended before a time.
func (r *Recorder) dropBefore(oldest time.Time) {
	for len(r.record.Samples) > 0 && r.record.Samples[0].To < oldest.UnixMilli() {
		r.record.Samples = r.record.Samples[1:]
	}
	hasExpired := func(e Episode) bool { return e.Ended() && e.End.Before(oldest) }
	if slices.ContainsFunc(r.record.Episodes, hasExpired) {
		r.record.Episodes = slices.DeleteFunc(slices.Clone(r.record.Episodes), hasExpired)
		r.record.Dropped = 0 // the dropped episodes were older
	}
}

// Shrink halves the number of queues in each sample, or else the number of episodes. It reports false if there is
// nothing to remove.
func (r *Recorder) Shrink() bool {
	const queuesMin = 2
	samples := slices.Clone(r.record.Samples)
	shrunk := false
	for i, s := range samples {
		if len(s.Queues) > queuesMin {
			samples[i].Queues = selectQueues(s.Queues, max(queuesMin, len(s.Queues)/2))
			shrunk = true
		}
	}
	r.record.Samples = samples
	if shrunk {
		return true
	}
	log := ProblemLog{Episodes: slices.Clone(r.record.Episodes)}
	log.dropOldest(len(log.Episodes) / 2)
	r.record.Episodes = log.Episodes
	r.record.Dropped += log.Dropped
	return log.Dropped > 0
}

// isCurrent reports whether the index of a node shows the queues of a serving leader.
func isCurrent(s *adminapi.Status) bool {
	return s.State == adminapi.StateServing || s.State == adminapi.StateInSync && leaderActivity(s) == Serving
}

// leaderActivity returns what a follower knows about its leader.
func leaderActivity(s *adminapi.Status) Activity {
	link := s.Link
	switch {
	case link == nil || !link.Connected || link.LastHeardMS > max(silentBeats*s.HeartbeatMS, SampleInterval.Milliseconds()):
		return Unobserved
	case link.CannotServe != "":
		return Stalled
	}
	return Serving
}

// sampleOf returns the roles that a status shows. A leader knows all members, and a follower knows its leader.
func sampleOf(s *adminapi.Status) Sample {
	sample := Sample{From: s.Now.UnixMilli(), To: s.Now.UnixMilli(), Epoch: s.Epoch, ZooKeeper: Silent}
	if s.ZooKeeper.Connected {
		sample.ZooKeeper = Serving
	}
	own := NodeSample{ID: s.Node, Activity: ActivityOf(s.Role, s.State)}
	if leader := leaderActivity(s); leader != Unobserved {
		own.Leader = s.Link.Leader
		sample.Winner = s.Link.Leader
		sample.Nodes = []NodeSample{{ID: s.Link.Leader, Activity: leader}}
	}
	sample.Nodes = append(sample.Nodes, own)
	if s.Role != adminapi.RoleLeader {
		return sample
	}

	sample.Winner = s.Node
	for _, f := range s.Followers {
		sample.Nodes = append(sample.Nodes, sampleFollower(s, f))
	}
	for _, id := range s.Quorum.Missing {
		if sample.Node(id).ID == "" {
			sample.Nodes = append(sample.Nodes, sampleFollower(s, adminapi.Follower{Node: id}))
		}
	}
	return sample
}

// sampleFollower returns a leader's view of a follower.
func sampleFollower(leader *adminapi.Status, f adminapi.Follower) NodeSample {
	n := NodeSample{ID: f.Node, Activity: Silent}
	hasSession := slices.ContainsFunc(leader.Peers, func(p adminapi.Peer) bool { return p.Node == f.Node })
	switch {
	case f.Connected:
		n.Activity = ActivityOf(adminapi.RoleFollower, f.State)
		n.Leader = leader.Node
	case leader.ZooKeeper.Connected && !hasSession:
		n.Activity = Down
	}
	if f.LagBytes != nil && f.LagSeconds != nil {
		n.SetLag(float64(*f.LagBytes), *f.LagSeconds)
	}
	return n
}
