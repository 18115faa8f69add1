package record

import (
	"slices"
	"sort"
	"strconv"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/failover"
	"baton/tui/data"
)

// Interpolate reconstructs the cluster state at a time between two snapshots. The later snapshot
// must contain all events up to that time.
//
// A failover is often shorter than the polling interval, so no snapshot shows it. Interpolate
// derives the intermediate roles from the timestamped node events. Counters keep their values from
// the earlier snapshot.
func Interpolate(before, after *data.Snapshot, at time.Time) *data.Snapshot {
	s := *before
	s.At = at
	s.Nodes, s.Tree.Members = slices.Clone(before.Nodes), slices.Clone(before.Tree.Members)
	s.Processes = processesAt(before, after, at)
	s.Failovers = runsAt(after.Failovers, at)
	n := sort.Search(len(after.Events), func(i int) bool { return after.Events[i].At.After(at) })
	s.Events, s.EventsTotal = after.Events[:n:n], after.EventsTotal-min(after.EventsTotal, uint64(len(after.Events)-n))
	lines := len(after.Logs)
	for lines > 0 && after.Logs[lines-1].At.After(at) {
		lines--
	}
	s.Logs, s.LogsTotal = after.Logs[:lines:lines], after.LogsTotal-min(after.LogsTotal, uint64(len(after.Logs)-lines))
	from := sort.Search(n, func(i int) bool { return after.Events[i].At.After(before.At.Add(-maxStatusAge)) })
	for _, e := range s.Events[from:] {
		applyEvent(&s, after, e)
	}
	s.Derive()
	return &s
}

// maxStatusAge is the maximum age of a node status in a snapshot. Interpolate also applies the
// events from this long before the snapshot, because they may be newer than the status.
const maxStatusAge = 2 * time.Second

func processesAt(before, after *data.Snapshot, at time.Time) []data.Process {
	out := slices.Clone(after.Processes)
	for i, p := range out {
		if was := before.ProcessByName(p.Name); was != nil && p.Since.After(at) {
			out[i] = *was
		}
	}
	return out
}

// clockSlack is the tolerance for comparing parsed timestamps with local clock readings.
const clockSlack = 100 * time.Microsecond

// runsAt returns the failovers as they were at the given time, without later phases.
func runsAt(runs []failover.Run, at time.Time) []failover.Run {
	n := len(runs)
	for n > 0 && runs[n-1].Fault.After(at) {
		n--
	}
	if n == 0 {
		return nil
	}
	out := slices.Clone(runs[:n])
	r := &out[n-1]
	for _, t := range []*time.Time{&r.Detected, &r.Sealed, &r.Elected, &r.Promoted, &r.FirstReceipt} {
		if t.After(at.Add(clockSlack)) {
			*t = time.Time{}
		}
	}
	if r.Elected.IsZero() {
		r.LeaderAfter = ""
	}
	return out
}

// applyEvent updates the node status and the ZooKeeper tree in s with an event. It ignores an event
// that is older than the node's status.
func applyEvent(s, after *data.Snapshot, e adminapi.Event) {
	if e.Kind == adminapi.KindSuspected {
		if l := s.NodeByID(leaderOf(s, e.Epoch)); l != nil && l.Process == nil && l.SeenAt.Before(e.At) {
			l.Fresh = data.Unknown // on an attached cluster, only this event shows that the leader failed
		}
	}
	n := s.NodeByID(e.Node)
	if n == nil || !e.At.After(n.SeenAt) {
		return
	}
	m := &data.Member{}
	for i := range s.Tree.Members {
		if s.Tree.Members[i].Node == e.Node {
			m = &s.Tree.Members[i]
		}
	}
	st := &n.Status
	switch e.Kind {
	case adminapi.KindLinkLost:
		if st.Link != nil {
			l := *st.Link
			l.Connected, st.Link = false, &l
		}
	case adminapi.KindSuspected:
		st.Role, st.State, m.Suspect = adminapi.RoleElecting, adminapi.StateWaiting, e.Epoch
	case adminapi.KindSealing:
		s.Tree.Epoch, s.Tree.Phase, s.Tree.Leader = e.Epoch, "sealing", ""
	case adminapi.KindSealed:
		st.Role, st.State, m.Suspect = adminapi.RoleElecting, adminapi.StateSealed, 0
		st.Sealed, m.Sealed = e.Epoch, e.Epoch
		if p, err := strconv.ParseUint(e.Fields["position"], 10, 63); err == nil {
			m.Position, st.Positions.Append, st.Positions.Flush = int64(p), p, p
		}
	case adminapi.KindElected:
		s.Tree.Epoch, s.Tree.Phase, s.Tree.Leader = e.Epoch, "elected", e.Fields["leader"]
	case adminapi.KindServing:
		st.Role, st.State, st.Epoch, st.Leader = adminapi.RoleLeader, adminapi.StateServing, e.Epoch, e.Node
		if a := after.NodeByID(e.Node); a != nil && a.Status.Role == adminapi.RoleLeader && a.Status.Epoch == e.Epoch {
			n.Status = a.Status // use the later snapshot's status, which includes the followers
		}
	case adminapi.KindFollowing:
		st.Role, st.State, st.Epoch, st.Leader = adminapi.RoleFollower, adminapi.StateProbing, e.Epoch, e.Fields["leader"]
	case adminapi.KindInSync:
		if e.Fields["follower"] == "" { // the follower itself emitted the event
			st.Role, st.State = adminapi.RoleFollower, adminapi.StateInSync
		}
	case adminapi.KindSteppedDown, adminapi.KindFenced, adminapi.KindResigned:
		st.Role, st.State = adminapi.RoleElecting, adminapi.StateWaiting
	}
}

// leaderOf returns the ID of the node that claims to lead an epoch, or "".
func leaderOf(s *data.Snapshot, epoch uint64) string {
	for i := range s.Nodes {
		if st := &s.Nodes[i].Status; st.Role == adminapi.RoleLeader && st.Epoch == epoch {
			return s.Nodes[i].ID
		}
	}
	return ""
}

// ReconstructBefore estimates the cluster state just before a failover that the console did not
// observe. It assumes that all followers were in sync with the old leader, and keeps the current
// counters. It returns nil if the events of the failover are no longer available.
func ReconstructBefore(now *data.Snapshot, r failover.Run) *data.Snapshot {
	if !slices.ContainsFunc(now.Events, func(e adminapi.Event) bool { return e.Kind == adminapi.KindServing && e.Epoch == r.Epoch }) {
		return nil
	}
	s := *now
	s.At = r.Fault.Add(-time.Second)
	s.Nodes, s.Processes, s.Tree.Members = slices.Clone(now.Nodes), slices.Clone(now.Processes), slices.Clone(now.Tree.Members)
	s.Tree.Epoch, s.Tree.Phase, s.Tree.Leader, s.Tree.Error = r.EpochBefore, "elected", r.LeaderBefore, ""
	for i := range s.Tree.Members {
		m := &s.Tree.Members[i]
		m.Sealed, m.Suspect = r.EpochBefore, 0
	}
	for i := range s.Processes {
		s.Processes[i].State, s.Processes[i].Since = data.ProcessRunning, s.At
	}
	q := s.Quorum
	q.Have, q.OK, q.Missing = q.Replicas, true, nil
	var followers []adminapi.Follower
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.Fresh, n.SeenAt, n.Refused = data.Fresh, s.At, false
		st := &n.Status
		st.Node, st.Epoch, st.Leader, st.Sealed, st.Reason, st.Quorum = n.ID, r.EpochBefore, r.LeaderBefore, r.EpochBefore, "", q
		st.Role, st.State, st.Followers = adminapi.RoleFollower, adminapi.StateInSync, nil
		st.Link = &adminapi.Link{Leader: r.LeaderBefore, Connected: true}
		st.ZooKeeper.Connected = true
		if n.ID != r.LeaderBefore {
			followers = append(followers, adminapi.Follower{Node: n.ID, State: adminapi.StateInSync, Voter: true, Connected: true})
		}
	}
	if l := s.NodeByID(r.LeaderBefore); l != nil {
		l.Status.Role, l.Status.State, l.Status.Link, l.Status.Followers = adminapi.RoleLeader, adminapi.StateServing, nil, followers
	}
	return Interpolate(&s, now, s.At)
}
