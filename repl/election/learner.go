package election

import (
	"maps"
	"slices"
)

// PromoteLearner makes a caught-up learner a voter. It updates ZooKeeper, the commit rule and the
// log, in that order. The ZooKeeper write fails if a newer epoch has started. If the promotion is
// not possible now, the call has no effect and the leader retries later.
func (l *Loop) PromoteLearner(node, incarnation string) {
	epoch := l.Self.Leading
	c := l.View.Cluster.clone()
	if _, is := c.Members[node]; !is || !l.Self.isLeaderOf(c) || c.isJoint() || c.MembershipVersion != l.Self.MembershipVersion {
		return
	}
	others := slices.DeleteFunc(l.host.Followers().InSync, func(id string) bool { return id == node })
	if !CanPromoteLearner(c, node, incarnation, 1+len(others)) {
		return
	}
	c.Members[node] = incarnation
	l.host.Write(Step{
		Kind:    PromoteLearner,
		Member:  node,
		Cluster: c,
		Reason:  node + " has caught up and was promoted to voter",
	}, func(err error) {
		if err == nil && l.Self.Leading == epoch && l.Self.MembershipVersion == c.MembershipVersion {
			l.Self.Voters[node] = incarnation
			l.applyMembership(map[string]string{node: incarnation})
		}
	})
}

// syncMembership makes the leader adopt the membership that ZooKeeper has for its epoch. A node
// that first registered after the election can vote at once, because it never had another disk. The
// leader needs that vote if it loses a voter before its first commit.
func (l *Loop) syncMembership() {
	c, s := l.View.Cluster, &l.Self
	if !s.isLeaderOf(c) || c.MembershipVersion < s.MembershipVersion {
		return
	}
	before := s.leaderMembership().AllNodes()
	differs := !slices.Equal(c.Target, s.Target)
	s.Target = c.Target
	if c.MembershipVersion > s.MembershipVersion {
		s.setLeaderMembership(c.Membership())
		differs = true
	}
	for node, incarnation := range c.Members {
		if _, known := s.Voters[node]; !known {
			s.Voters[node], differs = incarnation, true
		}
	}
	if differs || l.unlogged {
		changed := s.leaderMembership().AllNodes()
		maps.DeleteFunc(changed, func(node, now string) bool {
			was, known := before[node]
			return known && was == now
		})
		l.applyMembership(changed)
	}
}

// applyMembership passes the leader the current membership and the changed voting incarnations.
func (l *Loop) applyMembership(changed map[string]string) {
	l.unlogged = !l.host.SetMembership(changed, l.Self.leaderMembership())
}
