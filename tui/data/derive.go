package data

import (
	"cmp"
	"math"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/health"
	"baton/repl/quorum"
)

// firstReceiptTimeout is how long a failover waits for the first confirmed send after the new
// leader is promoted. Without this timeout, a failover on an idle cluster would never end.
const firstReceiptTimeout = 5 * time.Second

// startupTime is the time that a node of a demo may need to respond, and that a new demo may need for its first
// election, on a busy machine.
const startupTime = 10 * time.Second

// Derive computes the leader, the node states, the logs and the cluster health from the collected data.
// Call it once, before the snapshot is published.
func (s *Snapshot) Derive() {
	if s.forecasts == nil {
		s.forecasts = &forecastCache{}
	}
	s.linkNodeData()
	if s.Tree.Foreign { // an ActiveMQ cluster
		s.deriveActiveMQ()
		return
	}

	s.findLeader()
	for i := range s.Nodes {
		s.deriveNode(&s.Nodes[i])
	}
	verdict := health.Find(s.healthInput())
	s.applyPeerReports(verdict)
	s.deriveQuorum()
	s.deriveLogs()
	for i := range s.Nodes {
		s.deriveLag(&s.Nodes[i])
	}

	leader := s.LeaderNode()
	fromLeader := leader != nil && leader.Fresh == Fresh && s.QueuesFrom == s.Leader
	s.QueuesStale = !fromLeader || IsOverdue(s.At.Sub(s.QueuesAt), s.QueuesInterval)
	s.setHealth(verdict, leader)
	s.explainDrills()
	s.applyHolds()
}

// setHealth stores the condition and the problems of the cluster. During an incident exercise, it stores only
// the symptom and hides the reason.
func (s *Snapshot) setHealth(verdict health.Health, leader *Node) {
	s.Condition = verdict.Condition
	s.DegradedReason = verdict.Reason
	s.Ensemble = verdict.ZooKeeper
	s.Health = s.labelHealth(verdict, leader)
	s.Problems = s.visibleProblems(verdict.Problems)
	if s.InIncident() {
		s.Problems = symptomOf(verdict)
		s.DegradedReason = "the exercise hides the reason"
	}
}

// applyPeerReports sets the state of each node that does not respond to the console, but is connected
// to other nodes.
// If such a node is the leader, it also sets s.Leader.
func (s *Snapshot) applyPeerReports(h health.Health) {
	for _, id := range h.Connected {
		n := s.NodeByID(id)
		switch {
		case id == h.LeaderID:
			s.Leader = id
			n.State = StateLeader
		case n.Follower != nil:
			n.State = cmp.Or(followerStates[n.Follower.State], StateProbing)
		default:
			n.State = StateInSync
		}
	}
}

// linkNodeData sets the process, the member znode and the drill of each node. It clears Node.Follower,
// which deriveNode sets.
func (s *Snapshot) linkNodeData() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.Process = s.ProcessByName(n.ID)
		n.Member = nil
		n.Follower = nil
		n.Drill = s.drillOf(n)
		for j := range s.Tree.Members { // if a node has two znodes, the newest wins
			if s.Tree.Members[j].Node == n.ID {
				n.Member = &s.Tree.Members[j]
			}
		}
	}
}

// findLeader sets s.Epoch to the newest known epoch and s.Leader to that epoch's leader. It ignores
// nodes that are down, paused or have an expired status.
func (s *Snapshot) findLeader() {
	s.Leader = ""
	s.Epoch = s.Tree.Epoch
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Fresh == Fresh {
			s.Epoch = max(s.Epoch, n.Status.Epoch)
		}
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		hasStatus := n.Fresh == Fresh || n.Fresh == Stale
		if !hasStatus || n.isStopped() {
			continue
		}
		if n.Status.Role == adminapi.RoleLeader && n.Status.Epoch >= s.Epoch {
			s.Leader = n.ID
		}
	}
}

// isStopped reports whether the console knows that the node's process does not run.
func (n *Node) isStopped() bool { return n.Process.Stopped() || n.Drill != nil }

// Stopped reports whether the process has exited or is paused. It returns false for a nil process.
func (p *Process) Stopped() bool {
	return p != nil && (p.State == ProcessExited || p.State == ProcessPaused)
}

// deriveNode sets the state of a node. The leader must be known.
func (s *Snapshot) deriveNode(n *Node) {
	leader := s.LeaderNode()
	if leader != nil && leader != n && leader.Fresh == Fresh {
		n.Follower = leader.Status.FollowerByID(n.ID)
	}

	fresh := n.Fresh == Fresh
	n.StaleLeader = s.isStaleLeader(n)
	n.State = s.stateOf(n)
	n.NoSession = fresh && n.hasLostZooKeeper() && s.ZooKeeperUp()
}

// isStaleLeader reports whether a node claims to lead, but is not the leader of the newest epoch.
func (s *Snapshot) isStaleLeader(n *Node) bool {
	return n.Fresh == Fresh && n.Status.Role == adminapi.RoleLeader && n.ID != s.Leader
}

// followsStaleLeader reports whether a node remains connected to a leader that has been replaced, as in the
// minority of a partition. It is false for the moment that any follower needs to learn of an election.
func (s *Snapshot) followsStaleLeader(n *Node) bool {
	link := n.Status.Link
	if n.Status.Role != adminapi.RoleFollower || link == nil || !link.Connected {
		return false
	}
	own := s.NodeByID(link.Leader)
	if own == nil || own.isStopped() || !s.isStaleLeader(own) {
		return false
	}
	if n.Follower != nil { // the new leader reports on the node
		return !n.Follower.Connected
	}
	return s.isDisconnectedFromZooKeeper(n)
}

// hasLostZooKeeper reports whether the node's last status lacks a ZooKeeper connection that it should have.
func (n *Node) hasLostZooKeeper() bool {
	usesZooKeeper := n.Status.ZooKeeper.Path != ""
	return usesZooKeeper && !n.Status.ZooKeeper.Connected && n.Status.Role != adminapi.RoleStarting
}

// deriveLag sets the lag of a node. The logs must be known.
//
// The lag in bytes is the distance from the node's log, without a divergent tail, to the end of the leader's log.
// A connected follower also lags by the records that it has received but not acknowledged.
//
// The leader measures the lag in seconds, but knows nothing about a node that has not connected to it, such as its
// failed predecessor. The time then counts from the node's last known commit. Below one second, the leader's figure
// rises and falls with every write. The lag of a follower that is in sync is then the time that it needs to
// acknowledge a write, or 0 in an idle cluster.
func (s *Snapshot) deriveLag(n *Node) {
	n.LagBytes = math.NaN()
	n.LagSeconds = math.NaN()
	leader := s.LeaderNode()
	if leader == nil || leader == n || leader.Fresh != Fresh {
		return
	}
	f := n.Follower
	measured := f != nil && f.LagBytes != nil && f.LagSeconds != nil
	if !measured && n.LastCommit.At.IsZero() {
		return
	}

	end := n.Log.ValidEnd
	switch {
	case !n.Log.Known && measured:
		end = f.Flushed
	case !n.Log.Known:
		end = n.LastCommit.Position
	}
	n.LagBytes = float64(leader.Log.End - min(leader.Log.End, end))
	if measured && f.State != adminapi.StateProbing && !n.isStopped() {
		n.LagBytes = max(n.LagBytes, float64(*f.LagBytes))
	}

	switch {
	case measured && f.State == adminapi.StateInSync && *f.LagSeconds < 1:
		n.LagSeconds = s.acknowledgementSeconds(f)
	case measured:
		n.LagSeconds = *f.LagSeconds
	case n.LagBytes > 0:
		n.LagSeconds = max(0, s.At.Sub(n.LastCommit.At).Seconds())
	default:
		n.LagSeconds = 0
	}
}

// acknowledgementSeconds returns the time that a follower needs to acknowledge a write. It returns 0 in an idle
// cluster, because the leader measures that time only when it writes.
func (s *Snapshot) acknowledgementSeconds(f *adminapi.Follower) float64 {
	if s.Idle() {
		return 0
	}
	return f.RTTMillis / 1000
}

// stateOf combines a node's process, its status and the election state into the state to display.
func (s *Snapshot) stateOf(n *Node) State {
	if n.Drill != nil {
		return StateDown
	}
	if state, ok := s.stateFromProcess(n); ok {
		return state
	}
	if n.Fresh == Never || n.Fresh == Unknown {
		return s.stateWithoutStatus(n)
	}

	elected := s.Tree.Up() && s.Tree.Phase == "elected" && s.Tree.Leader == n.ID
	reportsLeader := n.Status.Role == adminapi.RoleLeader
	switch {
	case elected && s.Tree.Epoch > n.Status.Epoch && !reportsLeader:
		return StateElected
	case n.StaleLeader:
		return StateStaleLeader
	case s.followsStaleLeader(n):
		return StateStaleFollower
	case reportsLeader && n.ID != s.Leader:
		return StateUnknown // the node has not responded since a newer epoch began
	}
	return roleState(n)
}

// stateFromProcess returns the state of a node whose process has exited, is paused, or has just started and not
// yet responded. Otherwise, it returns false.
func (s *Snapshot) stateFromProcess(n *Node) (state State, ok bool) {
	p := n.Process
	if p == nil {
		return StateUnknown, false
	}
	switch p.State {
	case ProcessExited:
		return StateDown, true
	case ProcessPaused:
		return StatePaused, true
	}
	fromPreviousProcess := n.Status.PID != 0 && n.Status.PID != p.PID
	justStarted := s.At.Sub(p.Since) < startupTime
	if n.Fresh != Fresh && fromPreviousProcess && justStarted {
		return StateStarting, true
	}
	return StateUnknown, false
}

// stateWithoutStatus returns the state of a node that has never responded, or whose status has expired.
func (s *Snapshot) stateWithoutStatus(n *Node) State {
	launched := n.Process != nil
	switch {
	case n.Startup != nil:
		return StateStarting
	case n.Failure == adminapi.NodeIncompatible:
		return StateUnknown // the problem list has the cause
	case launched && (n.Process.State == ProcessStarting || n.Fresh == Never):
		return StateStarting
	case n.Failure == adminapi.NodePortClosed && s.lacksSession(n):
		return StateDown // the port is closed and the ZooKeeper session has ended
	case n.Failure.IsRejection():
		return StateRejected
	}
	return StateUnknown
}

// roleState maps the role and state that a node reports to a State.
func roleState(n *Node) State {
	state := n.Status.State
	switch n.Status.Role {
	case adminapi.RoleLeader:
		return leaderState(state)
	case adminapi.RoleFollower:
		if n.Follower != nil && n.Follower.State != "" {
			state = n.Follower.DisplayState() // prefer the state that the leader reports for this follower
		}
		return cmp.Or(followerStates[state], StateProbing)
	case adminapi.RoleLearner:
		return StateLearner
	case adminapi.RoleElecting:
		if state == adminapi.StateSealed {
			return StateSealed
		}
		return StateElecting
	case adminapi.RoleStarting:
		return StateStarting
	case adminapi.RoleRefused:
		return StateRefused
	case adminapi.RoleFailed:
		return StateFailed
	case adminapi.RoleStopping:
		return StateStopping
	}
	return StateUnknown
}

// leaderState maps the state that a leader reports to a State.
func leaderState(state string) State {
	switch state {
	case adminapi.StatePromoting:
		return StatePromoting
	case adminapi.StateNoQuorum:
		return StateNoQuorum
	case adminapi.StateStalled:
		return StateStalled
	case adminapi.StateHalted:
		return StateHalted
	}
	return StateLeader
}

// followerStates maps the state that a follower reports to a State. Any other state means StateProbing.
var followerStates = map[string]State{
	adminapi.StateInSync:     StateInSync,
	adminapi.StateCatchingUp: StateCatchingUp,
	adminapi.StateLagging:    StateLagging,
	adminapi.StateDataLost:   StateFailed,
	adminapi.StateUnwritable: StateFailed,
	adminapi.StateSealed:     StateSealed,
	adminapi.StateWaiting:    StateWaiting,
}

// deriveQuorum copies the quorum from the leader's fresh status. Without one, it estimates the quorum from
// the nodes that can vote, and clears s.QuorumKnown.
func (s *Snapshot) deriveQuorum() {
	if l := s.LeaderNode(); l != nil && l.Fresh == Fresh {
		s.Quorum = l.Status.Quorum
		s.QuorumKnown = true
		s.discountFollowers()
		return
	}
	q := adminapi.Quorum{Replicas: s.Tree.Replicas}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		q.Replicas = max(q.Replicas, n.Status.Quorum.Replicas)
		if s.canVote(n) {
			q.InSync++
		} else {
			q.Missing = append(q.Missing, n.ID)
		}
	}
	q.Replicas = cmp.Or(q.Replicas, len(s.Nodes))
	q.Size = quorum.Size(q.Replicas)
	q.OK = q.InSync >= q.Size
	s.Quorum = q
	s.QuorumKnown = false
}

// discountFollowers removes from the count of s.Quorum the followers of a demo or a drill that are not shown as in
// sync. The leader counts a paused follower until a timeout, and its status can be older than a kill.
func (s *Snapshot) discountFollowers() {
	q := &s.Quorum
	for i := range s.Nodes {
		n := &s.Nodes[i]
		counted := n.Follower != nil && n.Follower.Voter && !slices.Contains(q.Missing, n.ID)
		knownState := s.Launched || n.Drill != nil // an attached console may only be unable to reach the node
		if counted && knownState && n.State != StateInSync {
			q.InSync--
			q.Missing = append(slices.Clip(q.Missing), n.ID)
		}
	}
}

// labelHealth selects the label for the condition of the cluster. It adds only what the console itself
// knows: whether its data is current, and whether a failover is in progress.
func (s *Snapshot) labelHealth(h health.Health, leader *Node) Health {
	anyAnswered := slices.ContainsFunc(s.Nodes, func(n Node) bool { return !n.SeenAt.IsZero() })
	if !anyAnswered {
		if s.Launched {
			return HealthStarting
		}
		if len(s.Nodes) == 0 || slices.ContainsFunc(s.Nodes, Node.awaitsFirstResponse) {
			return HealthUnknown
		}
	}

	if h.Condition == health.Undetermined {
		return HealthUndetermined
	}

	if s.AwaitsFirstLeader() {
		return HealthElecting
	}

	outdated := s.isOutdated(h, leader)
	leaderUnknown := outdated || h.LeaderID == ""
	inquorate := h.Condition == health.Inquorate
	switch {
	case leaderUnknown && !inquorate && s.Quorum.OK && s.isFailingOver():
		return HealthFailover
	case outdated: // the cluster may be running but unreachable
		return HealthUnreachable
	case inquorate:
		return HealthNoQuorum
	case h.Condition == health.Healthy:
		return HealthHealthy
	case h.Condition == health.Degraded && slices.ContainsFunc(h.Problems, isZooKeeperOutage):
		return HealthZKDown
	case h.Condition == health.Degraded:
		return HealthDegraded
	case h.Condition == health.Stalled:
		return HealthStalled
	case h.Condition == health.Promoting:
		return HealthFailover
	case s.Epoch == 0: // no epoch is known, so this is the first election
		return HealthElecting
	}
	return HealthNoLeader
}

// AwaitsFirstLeader reports whether a demo has just been launched, has had no fault, and serves no clients yet.
// s.Condition must be set.
func (s *Snapshot) AwaitsFirstLeader() bool {
	hadFault := len(s.Failovers) > 0 || len(s.Faults) > 0
	if !s.Launched || hadFault || s.Condition.Serves() {
		return false
	}
	return !slices.ContainsFunc(s.Processes, func(p Process) bool {
		isLate := p.Kind != KindZooKeeper && s.At.Sub(p.Since) >= startupTime
		return isLate || p.Stopped()
	})
}

// isFailingOver reports whether a failover is making progress, or has ended since the last status of its new leader.
func (s *Snapshot) isFailingOver() bool {
	if s.ActiveFailover() != nil {
		return !s.FailoverLacksZooKeeper()
	}
	run := s.LastFailover()
	if run == nil || !run.Served() {
		return false
	}
	successor := s.NodeByID(run.LeaderAfter)
	return successor != nil && successor.Fresh == Fresh && !successor.isStopped() && successor.SeenAt.Before(run.Promoted)
}

// FailoverLacksZooKeeper reports whether a failover cannot elect a leader, because ZooKeeper is down.
func (s *Snapshot) FailoverLacksZooKeeper() bool {
	run := s.ActiveFailover()
	return run != nil && run.LeaderAfter == "" && !s.ZooKeeperUp() && !s.ZooKeeperUnobserved()
}

// isOutdated reports whether h depends on a stale status: either the leader's status is stale, or the statuses
// of all responding nodes are.
func (s *Snapshot) isOutdated(h health.Health, leader *Node) bool {
	anyResponding := slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.isResponding() })
	anyFresh := slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Fresh == Fresh })
	allStale := anyResponding && !anyFresh
	leaderStale := h.Leader != nil && leader != nil && leader.Fresh != Fresh
	return allStale || leaderStale
}

func isZooKeeperOutage(p health.Problem) bool {
	return p.Kind == health.ZooKeeperLost && p.Object == health.OnZooKeeper
}

// isNonMember reports whether a node is neither a registered member nor in the process of joining.
// It returns false if the registered members are unknown.
func (s *Snapshot) isNonMember(n *Node) bool {
	if n.State.Leads() || n.State.Follows() {
		return false
	}
	registered := s.Tree.Registered
	return len(registered) > 0 && !slices.Contains(registered, n.ID)
}

// ZooKeeperUp reports whether the console can read the election state, from ZooKeeper or through a node.
func (s *Snapshot) ZooKeeperUp() bool { return s.Tree.Up() }

// ZooKeeperUnobserved reports whether the console cannot reach ZooKeeper, but has no evidence that
// ZooKeeper is down.
func (s *Snapshot) ZooKeeperUnobserved() bool {
	if s.Launched || s.ZooKeeperUp() {
		return false
	}
	reportsLoss := func(n Node) bool { return n.Fresh == Fresh && n.hasLostZooKeeper() }
	if !s.ConnectsToZooKeeper() && !slices.ContainsFunc(s.Nodes, reportsLoss) {
		return true
	}
	return s.Condition == health.Undetermined || s.anyNodeHasSession()
}

func (s *Snapshot) anyNodeHasSession() bool {
	return slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Fresh == Fresh && n.Status.ZooKeeper.Connected })
}

// LastFailover returns the most recent failover, or nil if there was none.
func (s *Snapshot) LastFailover() *failover.Run {
	if len(s.Failovers) == 0 {
		return nil
	}
	return &s.Failovers[len(s.Failovers)-1]
}

// ActiveFailover returns the failover in progress, or nil. A failover ends when the new leader
// serves clients. If the demo's load generator is running, it ends with the first confirmed send
// instead. A false alarm about a healthy leader is not a failover.
func (s *Snapshot) ActiveFailover() *failover.Run {
	run := s.LastFailover()
	if run == nil {
		return nil
	}
	if run.Served() {
		loadRunning := s.Ledger.OK && s.Ledger.Sent > 0
		confirmed := run.Done() && run.Heard // the leader's event can precede the producer's receipt
		if confirmed || !loadRunning || s.At.Sub(run.Promoted) > firstReceiptTimeout {
			return nil
		}
		return run
	}

	if s.servesDespite(run) {
		return nil
	}
	return run
}

// servesDespite reports whether a leader serves clients although run has not recorded a promotion. Either the
// new leader is unreachable for the console, or the old leader was never replaced.
func (s *Snapshot) servesDespite(run *failover.Run) bool {
	leader := s.LeaderNode()
	if leader == nil {
		return false
	}
	newEpochServes := s.Condition.Serves() && s.Epoch > run.EpochBefore
	if newEpochServes && !leader.isResponding() {
		return true // the console does not receive the events of the new leader
	}
	oldLeaderServes := leader.Fresh == Fresh && leader.State == StateLeader && leader.Status.Epoch <= run.EpochBefore
	timedOut := s.At.Sub(run.Fault) > firstReceiptTimeout
	return oldLeaderServes && (run.FalseAlarm() || timedOut)
}
