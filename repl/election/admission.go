package election

import (
	"fmt"
	"slices"

	"baton/repl/quorum"
)

// admission is a node's relation to an existing cluster znode. Exactly one admission applies to
// each node; [Self.admissionConditions] defines them.
//
//	Admission           The node                                      Step
//	admitted            is a member, joins or leaves in a membership  takes part in elections
//	                    change, or leads after a membership change
//	mayRegister         finds a free slot, or replaces its disk       registers, and is then admitted
//	                    before the first epoch
//	hasNewerMembership  has logged a change that ZooKeeper has lost   writes the change back
//	refusedCluster      has the data directory of another cluster     stays out
//	refusedFlagTooLow   has a --replicas below the initial size       stays out
//	refusedFlagTooHigh  is new, and has a --replicas above the size   stays out
//	refusedNoSlot       is new, and all members have registered       stays out
//	refusedDuplicateID  has the ID of another running process         stays out
type admission int

const (
	admitted admission = iota
	mayRegister
	hasNewerMembership
	refusedCluster
	refusedFlagTooLow
	refusedFlagTooHigh
	refusedNoSlot
	refusedDuplicateID
	admissionCount
)

// admissionConditions evaluates the complete condition of each admission. The conditions are
// mutually exclusive, so their order has no effect.
func (s Self) admissionConditions(v View) [admissionCount]bool {
	c := v.Cluster
	registeredDisk, listed := c.Members[s.Node]
	_, outgoing := c.Outgoing.Members[s.Node]

	sameCluster := s.ClusterID == "" || s.ClusterID == c.ID
	membershipChanged := max(s.MembershipVersion, c.MembershipVersion) > 0
	// After a membership change, a leader uses its own copy of the membership; see stepLeader.
	leadsAfterChange := s.isLeading() && membershipChanged
	// A node must not vote or register under a membership that its log has superseded.
	znodeOutdated := s.HasNewerMembership(c)
	znodeApplies := sameCluster && !leadsAfterChange && !znodeOutdated

	// A membership change names the nodes that join or leave, so their --replicas is irrelevant.
	joinsOrLeaves := !listed && (c.isTarget(s.Node) || outgoing)
	flagTooLow := c.RejectsReplicas(s.Replicas)
	eligible := znodeApplies && !joinsOrLeaves && !flagTooLow

	// Before the first epoch, a new disk can safely replace the registered disk. Later, the new
	// disk is admitted as a learner.
	replacesDisk := listed && registeredDisk != s.Incarnation && c.Epoch == 0
	diskInUse := slices.ContainsFunc(v.Members, func(m Member) bool {
		return m.Node == s.Node && m.Incarnation == registeredDisk
	})
	freeSlot := len(c.Members) < c.Replicas
	flagTooHigh := s.Replicas > c.Replicas

	leads := sameCluster && leadsAfterChange
	inChange := znodeApplies && joinsOrLeaves
	isMember := eligible && listed && !replacesDisk
	isReplacement := eligible && replacesDisk
	isNew := eligible && !listed

	return [admissionCount]bool{
		admitted:           leads || inChange || isMember,
		mayRegister:        (isReplacement && !diskInUse) || (isNew && freeSlot && !flagTooHigh),
		hasNewerMembership: sameCluster && !leadsAfterChange && znodeOutdated,
		refusedCluster:     !sameCluster,
		refusedFlagTooLow:  znodeApplies && !joinsOrLeaves && flagTooLow,
		refusedFlagTooHigh: isNew && freeSlot && flagTooHigh,
		refusedNoSlot:      isNew && !freeSlot,
		refusedDuplicateID: isReplacement && diskInUse,
	}
}

// RejectsReplicas reports whether a member's --replicas is too low for the cluster. After a ZooKeeper wipe,
// such a node would form a separate cluster.
func (c Cluster) RejectsReplicas(replicas int) bool {
	hasInitialSize := c.MembershipVersion == 0
	return hasInitialSize && replicas < c.Replicas
}

// admission returns the one admission whose condition holds for this node.
func (s Self) admission(v View) admission {
	conditions := s.admissionConditions(v)
	return admission(slices.Index(conditions[:], true))
}

// checkMembership reports whether this node may take part in the cluster. If not, the returned step
// rejects the node, registers it, or restores a membership that ZooKeeper has lost.
func (e *Elector) checkMembership(v View, s Self) (Step, bool) {
	c := v.Cluster
	switch a := s.admission(v); a {
	case admitted:
		return Step{}, true
	case mayRegister:
		return register(c, s), false
	case hasNewerMembership:
		return e.restoreMembership(v, s), false
	case refusedCluster:
		return refuse("the data directory of %s belongs to cluster %s, but ZooKeeper has cluster %s; check --zk-path and --data-dir",
			s.Node, s.ClusterID, c.ID), false
	case refusedFlagTooLow:
		return refuse("%s is configured for %d replicas, but the cluster has %d; restart it with --replicas %d",
			s.Node, s.Replicas, c.Replicas, c.Replicas), false
	case refusedFlagTooHigh:
		return refuse("%s was started with --replicas %d, but the cluster size is %d; restart it with --replicas %[3]d, "+
			"or start the missing members and run: baton member add %[1]s", s.Node, s.Replicas, c.Replicas), false
	case refusedNoSlot:
		if slices.Contains(c.Forced.Lost, s.Node) && s.ClusterID == c.ID {
			return refuse("%s is not a cluster member (members: %s), because a forced recovery has removed it; "+
				"keep its disk for a rescue, and see: baton help disaster-recovery/return-to-three-hosts",
				s.Node, joinIDs(c.Members)), false
		}
		return refuse(
			"%s is not a cluster member (members: %s); add it with baton member add %[1]s, or baton member replace MEMBER --with %[1]s",
			s.Node, joinIDs(c.Members)), false
	case refusedDuplicateID:
		return refuse("node ID %s is in use by another process; give each node a unique --id", s.Node), false
	default:
		panic(fmt.Sprintf("unknown admission %d", a))
	}
}

// register returns the step that adds this node's disk to the members.
func register(c Cluster, s Self) Step {
	next := c.clone()
	next.Members[s.Node] = s.Incarnation
	if c.Restored && countDisks(c.Members) >= quorum.Size(c.Replicas) {
		// ZooKeeper may have lost an earlier registration, so this could be a wiped disk. Register
		// the node as a learner, which the leader promotes after it catches up.
		next.Members[s.Node] = ""
	}
	return Step{Kind: Register, Cluster: next, Reason: s.Node + " registered as a member"}
}
