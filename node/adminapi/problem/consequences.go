package problem

import (
	"slices"
	"strings"

	"baton/node/adminapi"
)

// Values of Problem.explains.
var (
	// replicationEffects follow from any fault that stops a node's replication.
	replicationEffects = []Kind{RedundancyLost, FollowerLagging}
	diskEffects        = []Kind{RedundancyLost, FollowerLagging, ApplyLagging, StatusUnavailable}
	tokenEffects       = []Kind{RedundancyLost, PeerUnreachable}
	passwordEffects    = []Kind{RedundancyLost, ZooKeeperLost}
	certificateEffects = []Kind{RedundancyLost, FollowerLagging, PeerUnreachable, StatusUnavailable, ClientsRefused}
)

// removeConsequences leaves one entry per cause. It removes each problem that the known faults of its
// nodes explain. The entries of these faults then degrade the cluster in its place, and state the
// remaining redundancy.
//
// An outage stays in the list. It gets the advice of a known fault.
func (f *finder) removeConsequences() {
	all := f.sorted()
	causes := make([][]*Problem, len(all))
	for i, p := range all {
		causes[i] = f.findCauses(p)
	}
	for i, p := range all {
		for _, cause := range causes[i] {
			f.absorb(cause, p)
		}
	}
	f.list = nil
	for i, p := range all {
		if len(causes[i]) == 0 {
			f.list = append(f.list, p)
		}
	}
	f.adviseOutage()
}

// findCauses returns the entries of f.list that explain a problem, or nil. A problem of several nodes
// is explained only if each of them has a cause.
func (f *finder) findCauses(p Problem) (causes []*Problem) {
	if p.Object == OnNode {
		cause := f.findCause(p.Name, p.Kind)
		if cause != nil {
			return []*Problem{cause}
		}
	}
	for _, node := range p.nodes {
		cause := f.findCause(node, p.Kind)
		if cause == nil {
			return nil
		}
		causes = append(causes, cause)
	}
	return causes
}

// findCause returns the fault of a node that explains a kind of problem, or nil. No fault explains the
// absence of a stopped process.
func (f *finder) findCause(node string, effect Kind) *Problem {
	isStopped := slices.ContainsFunc(f.Nodes, func(n adminapi.NodeReport) bool {
		return n.Node == node && n.Status == nil && !mayBeRunning(n)
	})
	if isStopped {
		return nil
	}
	for i, p := range f.list {
		affectsNode := p.Name == node || slices.Contains(p.nodes, node)
		if affectsNode && slices.Contains(p.explains, effect) {
			return &f.list[i]
		}
	}
	return nil
}

// absorb updates a cause for the removal of its consequence, and removes the consequence from f.reasons.
func (f *finder) absorb(cause *Problem, effect Problem) {
	cause.Degrades = cause.Degrades || effect.Degrades
	if slices.Contains(replicationEffects, effect.Kind) && cause.Object == OnNode {
		cause.Cause += f.describeMargin()
	}
	f.reasons = slices.DeleteFunc(f.reasons, func(reason string) bool { return reason == effect.reason })
}

// adviseOutage gives an outage the advice of the first known fault. If other nodes are missing without a
// known fault, the advice names both remedies. An outage keeps its advice if it has a remedy of its own,
// or if ZooKeeper is lost.
func (f *finder) adviseOutage() {
	outageIndex := slices.IndexFunc(f.list, func(p Problem) bool { return p.Kind == NoLeader || p.Kind == QuorumLost })
	causeIndex := slices.IndexFunc(f.list, func(p Problem) bool { return len(p.explains) > 0 && p.Degrades })
	lostZooKeeper := slices.ContainsFunc(f.list, func(p Problem) bool { return p.Kind == ZooKeeperLost })
	if outageIndex < 0 || causeIndex < 0 || lostZooKeeper || f.Outage.Remedy != "" {
		return
	}
	outage := &f.list[outageIndex]
	cause := &f.list[causeIndex]
	var missing []string
	for _, p := range f.list {
		if p.Kind == RedundancyLost {
			missing = append(missing, p.Label)
		}
	}
	if len(missing) > 0 {
		outage.Action = "Start or reconnect " + strings.Join(missing, " or ") +
			", or correct the fault of " + cause.Label + "."
		return
	}
	outage.Action = cause.Label + ": " + cause.Action
	outage.Command = cause.Command
}
