package election

import (
	"maps"
	"slices"
)

// Enlist makes a caught-up disk of a member a voter: first in ZooKeeper, by a write that
// fails if another epoch has begun, then in the leader's count, then in the log.
// If it cannot be done now the leader reports the disk again.
func (l *Loop) Enlist(node, incarnation string) {
	epoch, c := l.Self.Leading, l.View.Cluster.clone()
	if _, is := c.Members[node]; !is || !l.Self.leads(c) || c.changes() || c.Changed != l.Self.Changed {
		return
	}
	others := slices.DeleteFunc(l.parts.Followers().InSync, func(id string) bool { return id == node })
	if !MayReplace(c, node, incarnation, 1+len(others)) {
		return
	}
	c.Members[node] = incarnation
	l.parts.Write(Step{Kind: Enlist, Member: node, Cluster: c, Reason: node + " is caught up and counts as a voter"}, func(err error) {
		if err == nil && l.Self.Leading == epoch && l.Self.Changed == c.Changed {
			l.Self.Voters[node] = incarnation
			l.count(map[string]string{node: incarnation})
		}
	})
}

// adopt has a leader count by what was written to the cluster node under its epoch: by
// a roster that it wrote itself, and with who registered since it was elected. Such a
// disk registered itself for a node id that had none, so it never acknowledged or sealed
// anything as another; and the next election would count it too. Without it, a leader
// whose voters lost a disk before its first commit could never commit at all.
func (l *Loop) adopt() {
	c, s := l.View.Cluster, &l.Self
	if !s.leads(c) || c.Changed < s.Changed {
		return
	}
	before, differs := s.roster().Served(), !slices.Equal(c.Wanted, s.Wanted)
	if s.Wanted = c.Wanted; c.Changed > s.Changed {
		s.countBy(c.Roster())
		differs = true
	}
	for node, incarnation := range c.Members {
		if _, known := s.Voters[node]; !known {
			s.Voters[node], differs = incarnation, true
		}
	}
	if differs || l.unlogged {
		changed := s.roster().Served()
		maps.DeleteFunc(changed, func(node, now string) bool { was, known := before[node]; return known && was == now })
		l.count(changed)
	}
}

// count tells the leader of its roster, in which some disks have changed.
func (l *Loop) count(changed map[string]string) {
	l.unlogged = !l.parts.Count(changed, l.Self.roster())
}
