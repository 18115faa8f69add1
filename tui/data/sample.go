package data

import (
	"cmp"
	"slices"

	"baton/node/adminapi"
	"baton/node/adminapi/history"
)

// observedActivities holds the states that a node does not report itself.
var observedActivities = map[State]history.Activity{
	StateUnknown:       history.Silent,
	StateRejected:      history.Silent,
	StateDown:          history.Down,
	StatePaused:        history.Paused,
	StateStarting:      history.Starting,
	StateElected:       history.Electing,
	StateStaleLeader:   history.Replaced,
	StateStaleFollower: history.Following,
}

// activityOf classifies the state of a node.
func activityOf(n *Node) history.Activity {
	observed, isObserved := observedActivities[n.State]
	switch {
	case n.Fresh == Stale && n.State.Alive():
		return history.Silent
	case observed == history.Silent && n.awaitsFirstResponse():
		return history.Unobserved
	case isObserved:
		return observed
	case n.State == StateLeader: // this state and the next can come from the reports of other nodes
		return history.Serving
	case n.State == StateInSync:
		return history.Following
	}
	role := n.Status.Role
	if n.Fresh == Never || n.Fresh == Unknown { // only the leader reports on the node
		role = adminapi.RoleFollower
	}
	if role == adminapi.RoleFollower && n.Follower != nil {
		return history.ActivityOf(role, cmp.Or(n.Follower.State, n.Status.State))
	}
	return history.ActivityOf(role, n.Status.State)
}

// NewSample returns the sample of a derived snapshot. It counts the sends since the previous snapshot, which
// is nil if the console did not observe the time before s.
func NewSample(previous, s *Snapshot) history.Sample {
	sample := history.Sample{
		From:      s.At.UnixMilli(),
		To:        s.At.UnixMilli(),
		AfterGap:  previous == nil,
		Outage:    s.hasOutage() || s.hasDiskOutage(),
		Epoch:     s.Epoch,
		Winner:    s.Leader,
		ZooKeeper: s.zooKeeperActivity(),
	}
	if s.Tree.Epoch == s.Epoch && s.Tree.Phase == "elected" {
		sample.Winner = s.Tree.Leader
	}
	if previous != nil {
		sample.Sends, sample.SendsMS = history.SendsBetween(previous.servingStatus(), s.servingStatus())
	}
	for i := range s.Nodes {
		n := s.sampleNode(&s.Nodes[i])
		if previous == nil && n.Activity == history.Silent { // the console has not asked the node yet
			n.Activity = history.Unobserved
		}
		sample.Nodes = append(sample.Nodes, n)
	}
	if s.QueuesStale {
		return sample
	}
	for _, q := range RankQueues(s.Queues, history.QueuesMax, (*QueueRow).recentDepths) {
		sample.Queues = append(sample.Queues, s.sampleQueue(previous, q))
	}
	return sample
}

// sampleQueue returns the sample of a queue. The previous snapshot may be nil.
func (s *Snapshot) sampleQueue(previous *Snapshot, q *QueueRow) history.QueueSample {
	sample := history.QueueSample{Name: q.Name, Depth: q.Depth, Planned: q.Name == s.Ledger.PausedQueue}
	if previous == nil || previous.QueuesAt.IsZero() {
		sample.Low = q.Depth
	} else if before := previous.QueueByName(q.Name); before != nil {
		sample.Low = min(q.Depth, before.Depth)
		sample.Depth = max(q.Depth, before.Depth)
	}
	return sample
}

// hasOutage reports whether clients are known not to be served. The first election is no outage.
func (s *Snapshot) hasOutage() bool {
	sawService := func(n Node) bool { return n.Status.History.ServicePeriods > 0 }
	firstElection := s.Epoch <= 1 && s.LastFailover() == nil && s.LeaderCommit == 0 && !slices.ContainsFunc(s.Nodes, sawService)
	unavailable := slices.Contains([]Health{HealthFailover, HealthNoQuorum, HealthStalled, HealthNoLeader}, s.Health)
	return unavailable && !firstElection
}

func (s *Snapshot) zooKeeperActivity() history.Activity {
	stillConnecting := s.Tree.At.IsZero() && (s.Launched || s.ZooKeeperUnobserved())
	switch {
	case s.Health == HealthStarting || s.Health == HealthUnknown || stillConnecting:
		return history.Unobserved
	case s.ZooKeeperUnobserved() && !s.ConnectsToZooKeeper():
		return history.Unobserved
	case s.ZooKeeperUnobserved():
		return history.Silent
	case !s.ZooKeeperUp():
		return history.Down
	case s.Tree.Phase == "sealing":
		return history.Electing
	}
	return history.Serving
}

func (s *Snapshot) sampleNode(n *Node) history.NodeSample {
	sample := history.NodeSample{ID: n.ID, Activity: activityOf(n)}
	if n.State.Follows() {
		sample.Leader = s.Leader
		if n.Fresh == Fresh {
			sample.Leader = n.Status.Leader
		}
	}
	sample.SetLag(n.LagBytes, n.LagSeconds)
	return sample
}

// servingStatus returns the current status of the leader if it serves clients, and nil otherwise.
func (s *Snapshot) servingStatus() *adminapi.Status {
	leader := s.LeaderNode()
	if leader == nil || leader.Fresh != Fresh || leader.State != StateLeader {
		return nil
	}
	return &leader.Status
}
