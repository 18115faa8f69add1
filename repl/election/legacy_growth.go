package election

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
