package health

import (
	"slices"

	"baton/node/adminapi"
	"baton/node/listener"
	"baton/repl/quorum"
)

// findAvailability returns the condition of a cluster that serves no clients or cannot be observed. It
// returns "" if clients are served. It runs before the rules, which only read its result.
func (f *finder) findAvailability() Condition {
	var unavailable Condition
	switch {
	case f.ExpiredCA != nil, f.nodesAreUnknown(), f.mayHaveIncompatibleQuorum():
		unavailable = Undetermined
	case f.witness != nil:
		unavailable = f.availabilityByWitness()
	case f.leader != nil:
		unavailable = f.availabilityByLeader()
	case f.mayHaveUnobservedQuorum():
		unavailable = Undetermined
	default:
		unavailable = f.availabilityDuringElection()
	}
	if unavailable == "" && (f.leaderIsPartitionedFromClients() || f.leaderCertificateHasExpired()) {
		return Stalled
	}
	return unavailable
}

// nodesAreUnknown reports whether the caller has found no node, because ZooKeeper is unreachable.
func (f *finder) nodesAreUnknown() bool { return f.ZooKeeperUnreachable && len(f.Nodes) == 0 }

// leaderIsPartitionedFromClients reports whether the caller knows that the clients cannot reach the leader.
func (f *finder) leaderIsPartitionedFromClients() bool {
	return slices.Contains(f.PartitionedFromClients, f.leaderID())
}

// leaderCertificateHasExpired reports whether an expired certificate prevents new client connections.
func (f *finder) leaderCertificateHasExpired() bool {
	return slices.ContainsFunc(f.Nodes, func(n adminapi.NodeReport) bool {
		sec, left := f.certificateOf(n)
		requiresTLS := sec.TLS && !slices.Contains(sec.Plain, listener.STOMP.String())
		return n.Node == f.leaderID() && requiresTLS && left <= 0
	})
}

// availabilityByLeader decides from the leader's own status.
func (f *finder) availabilityByLeader() Condition {
	leader := f.leader
	switch {
	case cannotApply(leader):
		return Leaderless
	case leader.State == adminapi.StatePromoting:
		return f.availabilityDuringElection()
	case leader.State == adminapi.StateStalled:
		return Stalled
	case leader.State != adminapi.StateServing || !leader.Quorum.OK:
		return Inquorate
	}
	return ""
}

// cannotApply reports whether a node is halted or rebuilds its index.
func cannotApply(s *adminapi.Status) bool { return s.Halt != nil || s.Storage.IndexCorruption != "" }

// availabilityByWitness decides from the status of f.witness.
func (f *finder) availabilityByWitness() Condition {
	switch {
	case !f.wasQueried(f.witness.Leader) || f.witness.State != adminapi.StateInSync:
		return Undetermined
	case f.countWitnessedMembers() < quorum.Size(f.replicas()):
		return Inquorate
	case f.witness.Link.CannotServe != "":
		return Stalled
	}
	return ""
}

// wasQueried reports whether the caller has tried to reach a node.
func (f *finder) wasQueried(node string) bool {
	return slices.ContainsFunc(f.Nodes, func(n adminapi.NodeReport) bool { return n.Node == node })
}

// availabilityDuringElection decides for a cluster without a leader, or with one that does not serve yet.
func (f *finder) availabilityDuringElection() Condition {
	voters := f.classifyVoters()
	switch {
	case voters.absent() > f.toleratedFailures() || f.Outage.Cause != "":
		return Inquorate
	case f.leader != nil:
		return Promoting
	case voters.allDisconnected():
		return Leaderless
	case voters.absent()+voters.disconnected > f.toleratedFailures():
		return Inquorate
	}
	return Leaderless
}

// toleratedFailures returns the number of members that a quorum does not need.
func (f *finder) toleratedFailures() int { return f.replicas() - quorum.Size(f.replicas()) }
