package election

import (
	"slices"
)

// PromoteLearner makes a caught-up learner a voter. It updates ZooKeeper, the commit rule and the
// log, in that order. The ZooKeeper write fails if a newer epoch has started. If the promotion is
// not possible now, the call has no effect and the leader retries later.
func (l *Loop) PromoteLearner(node, incarnation string) {
	epoch := l.Self.Leading
	c := l.View.Cluster.clone()
	_, isMember := c.Members[node]
	if !isMember || !l.Self.isLeaderOf(c) {
		return
	}
	membershipChanging := c.isJoint() || c.MembershipVersion != l.Self.MembershipVersion
	if membershipChanging {
		return
	}
	others := slices.DeleteFunc(l.host.Followers().InSync, func(id string) bool { return id == node })
	inSync := 1 + len(others) // includes the leader
	if !CanPromoteLearner(c, node, incarnation, inSync) {
		return
	}

	c.Members[node] = incarnation
	step := Step{
		Kind:    PromoteLearner,
		Member:  node,
		Cluster: c,
		Reason:  node + " has caught up and was promoted to voter",
	}
	l.host.Write(step, func(err error) {
		if err != nil {
			return
		}
		unchangedDuringWrite := l.Self.Leading == epoch && l.Self.MembershipVersion == c.MembershipVersion
		if unchangedDuringWrite {
			l.Self.Voters[node] = incarnation
			l.applyMembership(map[string]string{node: incarnation})
		}
	})
}

// syncMembership makes the leader adopt the membership that ZooKeeper has for its epoch. A node
// that first registered after the election can vote at once, because it never had another disk. The
// leader needs that vote if it loses a voter before its first commit.
func (l *Loop) syncMembership() {
	c := l.View.Cluster
	s := &l.Self
	if !s.isLeaderOf(c) || c.MembershipVersion < s.MembershipVersion {
		return
	}

	before := s.leaderMembership().AllNodes()
	updated := s.adoptMembership(c)
	logIsCurrent := !updated && !l.unlogged
	if logIsCurrent {
		return
	}
	after := s.leaderMembership().AllNodes()
	l.applyMembership(changedIncarnations(before, after))
}

// adoptMembership updates a leader's membership with the target members, a newer version and new
// registrations from the cluster znode. It reports whether anything changed.
func (s *Self) adoptMembership(c Cluster) (updated bool) {
	updated = !slices.Equal(c.Target, s.Target)
	s.Target = c.Target
	if c.MembershipVersion > s.MembershipVersion {
		s.setLeaderMembership(c.Membership())
		updated = true
	}
	for node, incarnation := range c.Members {
		if _, known := s.Voters[node]; !known {
			s.Voters[node] = incarnation
			updated = true
		}
	}
	return updated
}

// changedIncarnations returns the entries of after that are missing from before or differ from it.
func changedIncarnations(before, after map[string]string) map[string]string {
	changed := map[string]string{}
	for node, incarnation := range after {
		old, known := before[node]
		if !known || old != incarnation {
			changed[node] = incarnation
		}
	}
	return changed
}

// applyMembership passes the leader the current membership and the changed voting incarnations.
// If the leader cannot log the membership, syncMembership tries again.
func (l *Loop) applyMembership(changed map[string]string) {
	l.unlogged = !l.host.SetMembership(changed, l.Self.leaderMembership())
}
