package election

import (
	"maps"
	"slices"
)

// PromoteLearner makes the caught-up disk of a member a voter. It first updates ZooKeeper, which
// fails if a newer epoch has started, then the commit rule, and then the log. If the promotion is
// not possible now, the call has no effect and the leader reports the learner again.
func (l *Loop) PromoteLearner(node, incarnation string) {
	epoch, c := l.Self.Leading, l.View.Cluster.clone()
	if _, is := c.Members[node]; !is || !l.Self.isLeaderOf(c) || c.isJoint() || c.MembershipVersion != l.Self.MembershipVersion {
		return
	}
	others := slices.DeleteFunc(l.host.Followers().InSync, func(id string) bool { return id == node })
	if !CanPromoteLearner(c, node, incarnation, 1+len(others)) {
		return
	}
	c.Members[node] = incarnation
	l.host.Write(Step{Kind: PromoteLearner, Member: node, Cluster: c, Reason: node + " has caught up and was promoted to voter"}, func(err error) {
		if err == nil && l.Self.Leading == epoch && l.Self.MembershipVersion == c.MembershipVersion {
			l.Self.Voters[node] = incarnation
			l.applyMembership(map[string]string{node: incarnation})
		}
	})
}

// syncMembership makes the leader use the membership that ZooKeeper shows for its epoch. This
// includes nodes that registered for the first time after the election. Such a node ID never had
// another disk, so it can safely vote at once. Without its vote, a leader that loses a voter before
// its first commit could never commit.
func (l *Loop) syncMembership() {
	c, s := l.View.Cluster, &l.Self
	if !s.isLeaderOf(c) || c.MembershipVersion < s.MembershipVersion {
		return
	}
	before, differs := s.leaderMembership().AllNodes(), !slices.Equal(c.Target, s.Target)
	if s.Target = c.Target; c.MembershipVersion > s.MembershipVersion {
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
		maps.DeleteFunc(changed, func(node, now string) bool { was, known := before[node]; return known && was == now })
		l.applyMembership(changed)
	}
}

// applyMembership passes the current membership to the leader. changed holds the nodes whose voting
// incarnation has changed.
func (l *Loop) applyMembership(changed map[string]string) {
	l.unlogged = !l.host.SetMembership(changed, l.Self.leaderMembership())
}
