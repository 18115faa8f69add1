package election

import "baton/repl/quorum"

// checkMembership reports whether this node may take part in the cluster. If not, the returned step
// rejects the node, registers it, or restores a membership that ZooKeeper has lost.
func (e *Elector) checkMembership(v View, s Self) (Step, bool) {
	c := v.Cluster
	if s.ClusterID != "" && s.ClusterID != c.ID {
		return refuse("the data directory of %s belongs to cluster %s, but ZooKeeper has cluster %s; check --zk-path and --data-dir",
			s.Node, s.ClusterID, c.ID), false
	}
	inc, known := c.Members[s.Node]
	_, leaves := c.Outgoing.Members[s.Node]
	switch {
	case s.Leading != 0 && max(s.MembershipVersion, c.MembershipVersion) > 0:
		return Step{}, true
	case s.HasNewerMembership(c):
		return e.restoreMembership(v, s), false
	case !known && (c.isTarget(s.Node) || leaves):
		return Step{}, true
	case c.MembershipVersion == 0 && s.Replicas < c.Replicas:
		// After a ZooKeeper wipe, a node with too low a --replicas would form a separate cluster.
		return refuse("%s is configured for %d replicas, but the cluster has %d; restart it with --replicas %d",
			s.Node, s.Replicas, c.Replicas, c.Replicas), false
	}
	if known && (inc == s.Incarnation || c.Epoch != 0) {
		return Step{}, true
	}
	if known { // before the first epoch, a new disk can safely replace the registered disk
		for _, m := range v.Members {
			if m.Node == s.Node && m.Incarnation == inc {
				return refuse("node ID %s is in use by another process; give each node a unique --id", s.Node), false
			}
		}
	} else if len(c.Members) >= c.Replicas {
		return refuse("%s is not a cluster member (members: %s); add it with baton member add %[1]s, or baton member replace MEMBER --with %[1]s",
			s.Node, joinIDs(c.Members)), false
	} else if s.Replicas > c.Replicas {
		return refuse("%s was started with --replicas %d, but the cluster size is %d; restart it with --replicas %[3]d, "+
			"or start the missing members and run: baton member add %[1]s", s.Node, s.Replicas, c.Replicas), false
	}
	w := c.clone()
	w.Members[s.Node] = s.Incarnation
	if c.Restored && countDisks(c.Members) >= quorum.Size(c.Replicas) {
		// ZooKeeper may have lost an earlier registration, so this could be a wiped disk. Register
		// the node as a learner, which the leader promotes after it catches up.
		w.Members[s.Node] = ""
	}
	return Step{Kind: Register, Cluster: w, Reason: s.Node + " registered as a member"}, false
}
