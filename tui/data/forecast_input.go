package data

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/repl/election"
	"baton/repl/election/forecast"
	"baton/repl/quorum"
	"baton/store/record"
)

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// SyncMode returns the cluster's sync mode, or the default if no node has reported a valid one.
func (s *Snapshot) SyncMode() quorum.Policy {
	policy, err := quorum.Parse(s.syncPolicy())
	if err != nil {
		return quorum.Default
	}
	return policy
}

// situation converts the snapshot to the input of the election simulator.
func (s *Snapshot) situation() forecast.Situation {
	view := s.electionView()
	leader := s.LeaderNode()
	sit := forecast.Situation{
		ZooKeeper: s.ZooKeeperUp() || s.ZooKeeperUnobserved(),
		Exists:    view.Exists,
		Cluster:   view.Cluster,
		Policy:    s.SyncMode(),
		Busy:      leader != nil && (leader.ByteRate > 0 || !leader.isResponding()), // an unobserved leader may be writing
		Cut:       s.partitionedRoutes(view, leader),
	}
	for i := range s.Nodes {
		sit.Nodes = append(sit.Nodes, s.forecastNode(&s.Nodes[i], view, leader))
		sit.Busy = sit.Busy || s.Nodes[i].mayCatchUpBeforeElection()
	}
	normalizePositions(sit.Nodes)
	return sit
}

// partitionedRoutes returns the replication routes that are known to be partitioned. It also assumes a
// partition if a member suspects a healthy leader. The leader may be nil.
func (s *Snapshot) partitionedRoutes(view election.View, leader *Node) map[forecast.Route]bool {
	routes := map[forecast.Route]bool{}
	for _, l := range s.Links {
		if l.Kind == LinkReplication && l.Cut {
			routes[forecast.Route{From: l.From, To: l.To}] = true
		}
	}
	if leader == nil || leader.State != StateLeader {
		return routes
	}
	for _, m := range view.Members {
		suspectsLeader := m.Suspect != 0 && m.Suspect == view.Cluster.Epoch
		if suspectsLeader && m.Node != leader.ID {
			routes[forecast.Route{From: m.Node, To: leader.ID}] = true
		}
	}
	return routes
}

// normalizePositions replaces log positions with their ranks. Elections depend only on the order of
// positions, and ranks keep the forecast cache key stable on a busy cluster.
func normalizePositions(nodes []forecast.Node) {
	var positions []record.Position
	for _, n := range nodes {
		positions = append(positions, n.End)
		if n.Loss != (record.Loss{}) {
			positions = append(positions, n.Loss.Known.Position, n.Loss.Possible.Position)
		}
	}
	slices.Sort(positions)
	positions = slices.Compact(positions)
	replaceWithRank := func(p *record.Position) {
		rank, _ := slices.BinarySearch(positions, *p)
		*p = record.Position(10 * (rank + 1))
	}
	for i := range nodes {
		n := &nodes[i]
		replaceWithRank(&n.End)
		if n.Loss != (record.Loss{}) {
			replaceWithRank(&n.Loss.Known.Position)
			replaceWithRank(&n.Loss.Possible.Position)
		}
	}
}

// forecastNode converts a node to the input of the election simulator. An unreachable node keeps
// its last reported log position, unless the leader reports one. A node with an unknown log is assumed to be up to date.
func (s *Snapshot) forecastNode(n *Node, view election.View, leader *Node) forecast.Node {
	status := &n.Status
	replicas := max(0, cmp.Or(status.Quorum.Replicas, view.Cluster.Replicas)) // a recording can contain any number
	f := forecast.Node{
		ID:                   n.ID,
		Incarnation:          status.Incarnation,
		Replicas:             replicas,
		LastEpoch:            record.Epoch(status.Epoch),
		End:                  record.Position(min(status.Positions.Flush, status.Positions.Append)),
		Sealed:               record.Epoch(status.Sealed),
		Down:                 !n.State.isRunning(),
		ZooKeeperUnreachable: s.isDisconnectedFromZooKeeper(n),
		Isolated:             s.isIsolated(n.ID),
		Halted:               status.Halt != nil,
		Damaged:              status.Storage.Corruption != "" && replicas > 1,
	}
	applyNewestMember(&f, view.Members)
	if n.Member != nil {
		f.UnhealthyReason = n.Member.UnhealthyReason
	}

	// Take what the node has not reported from the cluster state in ZooKeeper.
	neverSeen := n.SeenAt.IsZero()
	if neverSeen || status.Incarnation == "" {
		f.Incarnation = view.Cluster.Members[n.ID]
	}
	if neverSeen {
		f.LastEpoch = view.Cluster.Epoch
		f.Sealed = view.Cluster.Epoch
	}
	if !n.isResponding() && n.State.Follows() {
		f.End = record.Position(n.Log.Flushed)
	}
	if !f.Down {
		s.setForecastRole(&f, n)
	}
	if s.willVoteAfterRestart(n) { // it has no role yet, and needs a new session
		f.Down = false
		f.Sequence = 0
	}

	if s.DiskFaultOf(n) != "" { // the simulation has no disk faults, and a node that cannot write confirms nothing
		f.Down = true
		f.UnhealthyReason = "" // the reason is the disk fault, so a repair ends it
	}

	// Ignore position differences caused by polling at different times.
	isCurrent := n.State == StateInSync && !(n.LagSeconds >= 1) // the lag is NaN if it is unknown
	logUnknown := neverSeen && !n.Log.Known
	if leader != nil && (isCurrent || logUnknown || n.mayCatchUpBeforeElection()) {
		f.End = record.Position(leader.Status.Positions.Append)
		f.LastEpoch = record.Epoch(s.Epoch)
	}
	return f
}

// electionDelaySeconds is the longest usual time from a leader's failure to the election: the default session timeout.
const electionDelaySeconds = 4

// mayCatchUpBeforeElection reports whether a slow follower can have the whole log when an election starts.
// Data in transit still arrives after the leader has failed.
func (n *Node) mayCatchUpBeforeElection() bool {
	withinLagLimit := n.State == StateInSync || n.State == StateLagging
	return withinLagLimit && 0 < n.LagBytes && n.LagBytes < n.ByteRate*electionDelaySeconds // false if either is unknown
}

// cutActions lists the actions that partition their target from the other nodes, in at least one direction.
var cutActions = []string{ActionCut, fault.CutPeers, "cut-in", "cut-out"}

// isIsolated reports whether a demo has cut off the node, alone or in a group.
func (s *Snapshot) isIsolated(id string) bool {
	return slices.ContainsFunc(s.Faults, func(f Fault) bool {
		return f.Target == id && slices.Contains(cutActions, f.Action)
	})
}

// injectedDiskFaults maps the actions that stop all writes of a node to the fault that the node then reports.
var injectedDiskFaults = map[string]adminapi.DiskFault{
	"fill-disk": adminapi.DiskFull,
	"hang-disk": adminapi.DiskUnresponsive,
}

// DiskFaultOf returns the fault that keeps a node from writing to its log, or "". It knows the faults of a demo
// before the node reports them.
func (s *Snapshot) DiskFaultOf(n *Node) adminapi.DiskFault {
	// A node reports a full disk for some seconds after its repair, and it can also free space itself.
	keepsUp := n.State == StateInSync && n.LagSeconds < slowLagSeconds
	if (keepsUp || n.State == StateLeader) && n.isResponding() && !s.Idle() {
		return ""
	}
	for _, f := range s.Faults {
		if f.Target == n.ID && injectedDiskFaults[f.Action] != "" {
			return injectedDiskFaults[f.Action]
		}
	}
	var reported adminapi.DiskFault
	switch {
	case n.isResponding():
		reported = n.Status.DiskFault
	case n.Member != nil && !n.isStopped():
		reported = n.Member.DiskFault
	}
	if reported == adminapi.DiskFull || reported == adminapi.DiskUnresponsive {
		return reported
	}
	return ""
}

// applyNewestMember copies the election data of the node's newest ZooKeeper member, if it has one, to f.
func applyNewestMember(f *forecast.Node, members []election.Member) {
	for _, m := range members {
		sequence := m.Sequence + 1 // ZooKeeper sequence numbers start at 0, the simulator's at 1
		if m.Node == f.ID && sequence >= f.Sequence {
			f.Sequence = sequence
			f.Weight = m.Weight
			f.Unreachable = m.Unreachable
			f.LastEpoch = max(m.LastEpoch, 0)
			f.Loss = m.Loss
		}
	}
}

// setForecastRole sets the epoch that a running node leads or follows. If the node does not respond,
// its state comes from the reports of other nodes.
func (s *Snapshot) setForecastRole(f *forecast.Node, n *Node) {
	st := &n.Status
	switch {
	case n.State == StateElected && st.Sealed < s.Tree.Epoch: // the status is older than the election
		f.Leading = record.Epoch(s.Tree.Epoch)
		f.LastEpoch = f.Leading
		f.Sealed = f.Leading
	case !n.isResponding() && n.State == StateLeader:
		f.Leading = record.Epoch(s.Epoch)
		f.LastEpoch = f.Leading
		f.Sealed = f.Leading
	case !n.isResponding() && n.State.Follows():
		f.Following = record.Epoch(s.Epoch)
		f.Sealed = f.Following
	case n.StaleLeader: // it has been replaced, although a weak sync mode lets it confirm sends
	case st.Role == adminapi.RoleLeader:
		f.Leading = record.Epoch(st.Epoch)
		f.LastEpoch = f.Leading
		f.End = record.Position(st.Positions.Append)
	case n.State.Follows() && st.Link != nil && st.Link.Connected:
		f.Following = record.Epoch(st.Epoch)
	}
}

// electionView returns the election state in ZooKeeper. If the tree has no View, it builds one from
// the other fields of the snapshot.
func (s *Snapshot) electionView() election.View {
	tree := &s.Tree
	if tree.View.Exists {
		return tree.View
	}
	const placeholder = "-" // stands for an unknown cluster ID or incarnation
	view := election.View{
		Exists: tree.Epoch > 0,
		Cluster: election.Cluster{
			ID:       placeholder,
			Replicas: cmp.Or(tree.Replicas, s.Quorum.Replicas, len(s.Nodes)),
			Members:  map[string]string{},
			Epoch:    record.Epoch(tree.Epoch),
			Phase:    election.Phase(cmp.Or(tree.Phase, string(election.PhaseElected))),
			Leader:   tree.Leader,
		},
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		isVoter := len(tree.Registered) == 0 || slices.Contains(tree.Registered, n.ID)
		if isVoter {
			view.Cluster.Members[n.ID] = cmp.Or(n.Status.Incarnation, placeholder)
		}
	}
	view.Members = electionMembers(tree.Members, view.Cluster.Members)
	return view
}

// electionMembers converts the members of a Tree, given the incarnations by node ID. It skips a member whose
// Eid is not a sequence number.
func electionMembers(members []Member, incarnations map[string]string) []election.Member {
	var out []election.Member
	for _, m := range members {
		sequence, err := strconv.ParseUint(m.Eid, 10, 64)
		if err != nil {
			continue
		}
		out = append(out, election.Member{
			Node:        m.Node,
			Incarnation: incarnations[m.Node],
			Sequence:    sequence,
			LastEpoch:   record.Epoch(m.Epoch),
			Position:    m.Position,
			Sealed:      record.Epoch(m.Sealed),
			Suspect:     record.Epoch(m.Suspect),
			Weight:      m.Weight,
			Unreachable: m.Unreachable,
			Address:     m.Address,
		})
	}
	return out
}

// isDisconnectedFromZooKeeper reports whether the node says that it has lost ZooKeeper, is known to run
// without a session, or has all of its links to ZooKeeper cut.
func (s *Snapshot) isDisconnectedFromZooKeeper(n *Node) bool {
	if n.Fresh == Fresh && n.hasLostZooKeeper() {
		return true
	}
	if !n.isResponding() && n.State.Alive() && s.lacksSession(n) {
		return true
	}
	var links, cut int
	for _, l := range s.Links {
		if l.Kind == LinkZooKeeper && l.From == n.ID {
			links++
			if l.Cut {
				cut++
			}
		}
	}
	return links > 0 && cut == links
}

// situationAfter returns the simulator input for the state after an action on the given target.
func (s *Snapshot) situationAfter(action, target string) forecast.Situation {
	sit := s.situation()
	if s.NodeByID(target) == nil && s.ProcessByName(target) != nil { // the target is a ZooKeeper server
		total, remaining := s.countZooKeeperServers(target)
		if effectOf(action).TakesDown() && remaining < quorum.Size(total) {
			sit.ZooKeeper = false
		}
	}
	for i := range sit.Nodes {
		if fault.Includes(target, sit.Nodes[i].ID) {
			s.applyAction(sit, &sit.Nodes[i], action, target)
		}
	}
	return sit
}

// applyAction applies an action to one node of its target. It updates n and sit.Cut.
func (s *Snapshot) applyAction(sit forecast.Situation, n *forecast.Node, action, target string) {
	switch {
	case action == ActionStart:
		if s.DiskFaultOf(s.NodeByID(n.ID)) == "" {
			n.Down = false
			n.Sequence = 0
		}
	case action == ActionCutZooKeeper:
		n.ZooKeeperUnreachable = true
	case slices.Contains(cutActions, action):
		n.ZooKeeperUnreachable = n.ZooKeeperUnreachable || action != fault.CutPeers
		n.Isolated = true
		for _, peer := range sit.Nodes {
			if !fault.Includes(target, peer.ID) {
				sit.Cut[forecast.Route{From: n.ID, To: peer.ID}] = true
			}
		}
	case action == ActionWipe: // the node restarts at once, with an empty disk
		*n = forecast.Node{
			ID:                   n.ID,
			Incarnation:          n.Incarnation + "-wiped",
			Replicas:             n.Replicas,
			Weight:               n.Weight,
			ZooKeeperUnreachable: n.ZooKeeperUnreachable,
			Isolated:             n.Isolated,
		}
	case effectOf(action).TakesDown(), injectedDiskFaults[action] != "":
		n.Down = true
	}
}
