package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/repl/quorum"
)

// maxLeaderSilence returns the longest time without a message from the leader for which the link of a
// follower shows that the leader is running. With a long --election-timeout, a link outlasts a paused leader.
func maxLeaderSilence(follower *adminapi.Status) time.Duration {
	const allowance = 1400 * time.Millisecond // for a heartbeat that is late
	return time.Duration(follower.HeartbeatMS)*time.Millisecond + allowance
}

// findWitness returns a follower that is connected to the leader of the newest epoch, if the caller has
// failed to get the status of that leader. It prefers a follower that is in sync.
func (f *finder) findWitness() (witness *adminapi.Status) {
	if f.leader != nil {
		return nil
	}
	for s := range f.members {
		link := s.Link
		hearsLeader := link != nil && link.Connected && link.LastHeardMS <= maxLeaderSilence(s).Milliseconds()
		if !hearsLeader || s.Epoch != f.Epoch {
			continue
		}
		leaderIsAbsent := slices.ContainsFunc(f.Nodes, func(n adminapi.NodeReport) bool {
			return n.Node == s.Leader && !mayBeRunning(n)
		})
		if leaderIsAbsent {
			continue
		}
		if witness == nil || s.State == adminapi.StateInSync {
			witness = s
		}
	}
	return witness
}

// mayBeRunning reports whether a node has no status, and is not known to be stopped.
func mayBeRunning(n adminapi.NodeReport) bool {
	if n.Status != nil || n.ExpectedDown {
		return false
	}
	return n.Unreachable.IsRequestFailure() || n.Unreachable == adminapi.NodeNoSession
}

// leaderID returns the ID of the leader, or "" if none is known.
func (f *finder) leaderID() string {
	switch {
	case f.leader != nil:
		return f.leader.Node
	case f.witness != nil:
		return f.witness.Leader
	}
	return ""
}

// isConnected reports whether a node has no status, but another node reports that it replicates.
func (f *finder) isConnected(n adminapi.NodeReport) bool {
	switch {
	case !mayBeRunning(n):
		return false
	case f.leader != nil:
		link := f.leader.FollowerByID(n.Node)
		return link != nil && link.Connected
	case f.witness != nil:
		return n.Node == f.witness.Leader || slices.Contains(f.witness.Link.Followers, n.Node)
	}
	return false
}

// isOnlyUnobserved reports whether the failed status request is the only known problem of a node.
func (f *finder) isOnlyUnobserved(n adminapi.NodeReport) bool {
	requestFailed := n.Status == nil && n.Unreachable.IsRequestFailure()
	if !requestFailed || publishedProblem(&n) != "" {
		return false
	}
	switch {
	case f.leader != nil:
		link := f.leader.FollowerByID(n.Node)
		if link == nil { // the caller knows only the address of the node
			return f.leader.Quorum.InSync >= f.leader.Quorum.Replicas
		}
		return link.Connected && link.State == adminapi.StateInSync
	case f.witness != nil && len(f.witness.Link.Followers) > 0: // the witness knows which nodes are connected
		return f.isConnected(n)
	}
	return f.isConnected(n) || f.unavailable == Undetermined || n.Unreachable.IsRejection()
}

// replicas returns the number of members, without relying on the leader's status. It is the highest number
// that the caller or a member knows, or else the number of queried nodes.
func (f *finder) replicas() int {
	replicas := len(f.Members)
	for s := range f.members {
		replicas = max(replicas, s.Quorum.Replicas)
	}
	for _, n := range f.Nodes {
		if replicas == 0 && n.Startup != nil { // a starting node knows only an earlier number
			replicas = max(n.Startup.Replicas, len(f.Nodes))
		}
	}
	return cmp.Or(replicas, len(f.Nodes))
}

// checkUnobservedLeader reports a missing status, a fault or a lost quorum of the leader that f.witness follows.
func (f *finder) checkUnobservedLeader() {
	witness := f.witness
	if !f.wasQueried(witness.Leader) {
		f.addReason("the status of the leader " + witness.Leader + " is missing")
	}
	if f.unavailable == Stalled && witness.Link.CannotServe != "" {
		f.addReason("leader " + witness.Leader + " cannot serve: " + witness.Link.CannotServe)
	}
	if f.unavailable != Inquorate {
		return
	}

	connected := f.countWitnessedMembers()
	replicas := f.replicas()
	required := quorum.Size(replicas)
	cause := fmt.Sprintf("%d of %d nodes connected, %d required", connected, replicas, required)
	p := Problem{
		Kind:   QuorumLost,
		Remedy: "Start or reconnect the followers.",
		reason: fmt.Sprintf("leader %s has no quorum (%s)", witness.Leader, cause),
	}
	f.addOutage(p, unknownAge, "no quorum", cause)
}

// countWitnessedMembers returns the number of members that are connected according to f.witness,
// including the leader.
func (f *finder) countWitnessedMembers() int {
	connected := 1 // the leader
	for _, id := range f.witness.Link.Followers {
		mayBeMember := len(f.Members) == 0 || slices.Contains(f.Members, id) // an empty list means unknown members
		if mayBeMember {
			connected++
		}
	}
	return connected
}

// mayHaveUnobservedQuorum reports whether the members without a status could serve clients on their own.
// They need no ZooKeeper session for that. A failed request counts as evidence against them if a responding
// member is connected to ZooKeeper and has no leader either.
func (f *finder) mayHaveUnobservedQuorum() bool {
	anyResponds := slices.ContainsFunc(f.Nodes, func(n adminapi.NodeReport) bool { return n.Startup != nil })
	anyHasSession := false
	for s := range f.members {
		anyResponds = true
		anyHasSession = anyHasSession || s.ZooKeeper.Connected
	}
	candidates := 0
	if !anyHasSession && !f.local {
		candidates = max(0, f.replicas()-len(f.Nodes)) // the members that the caller has not discovered
	}
	for _, n := range f.Nodes {
		if !mayBeRunning(n) {
			continue
		}
		failure := n.Unreachable
		lacksSession := n.Unreachable == adminapi.NodeNoSession
		if lacksSession {
			failure = n.RequestFailure
		}
		switch {
		case lacksSession && failure == adminapi.NodePortClosed: // the process has exited
		case lacksSession && failure == "", failure.IsRejection(), !anyResponds:
			candidates++
		case !anyHasSession && failure != adminapi.NodePortClosed:
			candidates++ // the caller and the responding members may be on the minority side of a partition
		}
	}
	return candidates >= quorum.Size(f.replicas())
}

// checkMissingStatuses explains an unknown availability if no failed request in f.unobserved does. The members
// without a status then have no ZooKeeper session, or the caller has not discovered them.
func (f *finder) checkMissingStatuses() {
	if f.unavailable != Undetermined || f.witness != nil || len(f.unobserved) > 0 {
		return
	}
	missing := f.replicas() - len(f.classifyVoters().starting)
	for range f.members {
		missing--
	}
	cause := fmt.Sprintf("the status of %d of %d members is missing; they may be down, or may still serve clients", missing, f.replicas())
	p := Problem{
		Kind:     StatusUnavailable,
		Object:   OnCluster,
		Degrades: true,
		Remedy:   "Check that the nodes are running, and pass the admin addresses of all nodes with --endpoints.",
		Command:  command("help troubleshooting/no-leader"),
		reason:   cause,
	}
	f.add(p, unknownAge, cause, "")
}

// accessFailure describes one cause of failed status requests.
type accessFailure struct {
	state  string // phrase that follows the names of the nodes
	remedy string
}

// accessFailureOf returns the description of a failed request.
func accessFailureOf(a adminapi.Absence) accessFailure {
	switch a {
	case adminapi.NodeRejecting:
		return accessFailure{
			state:  "credentials rejected",
			remedy: "Run the command again with a valid password, token or certificate, or correct the users file.",
		}
	case adminapi.NodeUntrusted:
		return accessFailure{
			state:  "certificate not trusted by this host",
			remedy: "Pass the cluster's CA with --ca.",
		}
	case adminapi.NodeSlow:
		return accessFailure{
			state:  "slow or not reachable from this host",
			remedy: "Check this host's network link to the admin port, and the load on the node.",
		}
	}
	return accessFailure{
		state:  "not reachable from this host",
		remedy: "Check this host's network, the firewall of the admin port, and --advertise-admin.",
	}
}

// checkAccess reports f.unobserved, with one problem for each cause. One network fault can produce
// different errors, so all failures other than rejections count as one cause.
func (f *finder) checkAccess() {
	var rejecting, untrusted, unreachable []adminapi.NodeReport
	for _, n := range f.unobserved {
		switch n.Unreachable {
		case adminapi.NodeRejecting:
			rejecting = append(rejecting, n)
		case adminapi.NodeUntrusted:
			untrusted = append(untrusted, n)
		default:
			unreachable = append(unreachable, n)
		}
	}
	f.addAccessFailure("rejecting", rejecting)
	f.addAccessFailure("untrusted", untrusted)
	f.addAccessFailure("unreachable", unreachable)
}

// addAccessFailure adds one problem for nodes whose status requests have failed for the same cause. It
// degrades the cluster if the leader is affected, because only the leader reports the state of the clients.
func (f *finder) addAccessFailure(cause string, nodes []adminapi.NodeReport) {
	if len(nodes) == 0 {
		return
	}
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.Node)
	}

	// Describe the failure as a problem of one node or of the cluster.
	failure := accessFailureOf(nodes[0].Unreachable)
	rejected := nodes[0].Unreachable.IsRejection()
	p := Problem{
		Kind:    StatusUnavailable,
		Object:  OnCluster,
		Remedy:  failure.remedy,
		Command: command("member list"),
		id:      cause,
		nodes:   ids,
	}
	if rejected {
		p.Command = command("help security")
	}
	names := joinList(ids)
	state := names + ": " + failure.state
	if len(ids) == 1 {
		p.Object = OnNode
		p.Name = ids[0]
		state = failure.state
	}

	evidence := f.assessAccessFailure(&p, rejected)
	p.reason = names + ": " + failure.state + evidence
	f.add(p, unknownAge, state, evidence+prefixed("; error: ", nodes[0].Error))
}

// assessAccessFailure returns what other sources show about the nodes of p, as clauses that start with "; ".
// It makes p degrade the cluster if the leader is affected or the availability is unknown. rejected says
// whether the nodes have rejected the status requests.
func (f *finder) assessAccessFailure(p *Problem, rejected bool) string {
	var evidence string
	leader := f.leaderID() // without the leader's status, the ID comes from f.witness
	affectsLeader := f.witness != nil && slices.Contains(p.nodes, leader)
	switch {
	case affectsLeader:
		p.Degrades = true
		evidence = fmt.Sprintf("; %s is the leader, and its follower %s is %s", leader, f.witness.Node, f.witness.State)
	case f.unavailable == Undetermined:
		p.Degrades = true
		evidence = "; the cluster may still serve clients"
		if !rejected && f.hasIsolatedMinority() {
			evidence = "; no reachable node serves clients, and the others can do so only behind a network partition"
		}
		if !rejected {
			p.Remedy = "Check that the nodes are running. " + p.Remedy
		}
	case f.leader != nil:
		evidence = "; in sync according to the leader"
	case leader != "":
		evidence = "; connected to the leader"
	}
	if f.ZooKeeperUnreachable && len(p.nodes) == len(f.Nodes) && !rejected {
		evidence += "; ZooKeeper is not reachable either"
	}
	return evidence
}
