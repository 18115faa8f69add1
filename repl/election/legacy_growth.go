package election

import (
	"slices"

	"baton/store/record"
)

// Earlier versions grew a cluster when its nodes were restarted with a higher --replicas.
// They left the membership version at 0, so the version does not order the memberships
// of such a cluster. An unfinished growth is a joint membership in ZooKeeper, which the
// next leader completes like any other. This file protects a finished growth against
// the loss of ZooKeeper's state.

// knowsLegacyGrowth reports whether this member's log proves that the cluster has grown
// beyond c, which must then be from an older copy of ZooKeeper.
func (s Self) knowsLegacyGrowth(c Cluster) bool {
	_, isMember := c.Members[s.Node]
	return isMember && c.MembershipVersion == 0 && min(s.LoggedMembership.Replicas, s.Replicas) > c.Replicas
}

// observeLegacyGrowth updates legacyGrowthEpoch. The disk does not record why an epoch was sealed,
// so any epoch that was sealed before this process started may have grown the cluster.
func (e *Elector) observeLegacyGrowth(v View, s Self) {
	if !e.hasView {
		e.legacyGrowthEpoch = s.Sealed
	}
	if c := v.Cluster; c.MembershipVersion == 0 && c.isJoint() {
		e.legacyGrowthEpoch = max(e.legacyGrowthEpoch, c.Epoch)
	}
}

// mayHaveMissedLegacyGrowth reports whether this member must stay out of elections, because it may
// have voted for a growth that neither its log nor ZooKeeper records. A quorum of the original
// members voted for each growth, so the others cannot elect a second leader without such a member.
// The member may still follow a leader.
func (e *Elector) mayHaveMissedLegacyGrowth(v View, s Self) bool {
	c := v.Cluster
	if c.MembershipVersion > 0 || s.Replicas <= c.Replicas || !s.isVoter(c) {
		return false
	}
	if max(s.LastEpoch, c.Forced.Epoch) >= e.legacyGrowthEpoch {
		return false
	}
	if leader, _ := v.findMember(c.Leader); leader.Address != "" && c.Leader != s.Node {
		return false
	}
	// An original member led the first epoch of each growth, and its log records the growth. That
	// member never becomes a candidate under the old membership. There was no growth if all members
	// are running with intact logs, and each one with a newer epoch is a candidate.
	voters := v.voters()
	return len(voters) < c.Replicas || slices.ContainsFunc(voters, func(m Member) bool {
		return m.Loss != record.Loss{} || c.Phase == PhaseSealing && m.LastEpoch > s.LastEpoch && m.Ballot != c.Ballot
	})
}

// legacyJoiner returns the ID of a node in newest that may have joined during a growth that this
// node's log has missed, or "". That node must recreate the cluster znode instead of this node.
func legacyJoiner(newest []Member, s Self) string {
	for _, m := range newest {
		if _, isMember := s.LoggedMembership.Members[m.Node]; !isMember && m.Replicas == s.Replicas {
			return m.Node
		}
	}
	return ""
}
