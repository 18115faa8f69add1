package data

import (
	"fmt"
	"slices"
	"strings"

	"baton/demo/fault"
	"baton/repl/election/forecast"
	"baton/repl/quorum"
)

// side is a set of nodes that a partition does not separate.
type side struct {
	nodes     []string
	voters    int  // number of running voters
	cutOff    bool // a demo has cut off the nodes
	zooKeeper bool // a running node reaches ZooKeeper
}

// sidesOf divides the nodes at the cuts of a demo. The sides are in the order of their first nodes.
func sidesOf(sit forecast.Situation) (sides []side) {
	for _, n := range sit.Nodes {
		i := slices.IndexFunc(sides, func(s side) bool {
			if !n.Isolated && !s.cutOff { // a suspicion also counts as a cut route
				return true
			}
			return n.Isolated && s.cutOff && !sit.Partitioned(s.nodes[0], n.ID)
		})
		if i < 0 {
			i = len(sides)
			sides = append(sides, side{cutOff: n.Isolated})
		}
		s := &sides[i]
		s.nodes = append(s.nodes, n.ID)
		if isRunningVoter(sit, n) {
			s.voters++
		}
		s.zooKeeper = s.zooKeeper || sit.ZooKeeper && !n.ZooKeeperUnreachable
	}
	return sides
}

// isCutGroup reports whether the side has several nodes that were cut off together.
func (s side) isCutGroup() bool { return s.cutOff && len(s.nodes) > 1 }

// AreCutOffTogether reports whether a demo has cut off two nodes, and has kept the link between them.
func (s *Snapshot) AreCutOffTogether(a, b string) bool {
	separates := func(l Link) bool { return l.Cut && l.From == a && l.To == b }
	return s.isIsolated(a) && s.isIsolated(b) && !slices.ContainsFunc(s.Links, separates)
}

// DescribeSides names the sides of a partition, and says which has a quorum, as in "n1+n2 (no quorum) | n3+n4+n5
// (quorum)". It returns "" unless a demo has cut off a group of nodes that still reach each other.
func (s *Snapshot) DescribeSides() string {
	if len(s.Faults) < 2 { // each member of a group has its own fault
		return ""
	}
	sit := s.situation()
	if !slices.ContainsFunc(sidesOf(sit), side.isCutGroup) {
		return ""
	}
	return describeSides(sit)
}

// describeSides names all sides of a situation, in the form of [Snapshot.DescribeSides].
func describeSides(sit forecast.Situation) string {
	var texts []string
	for _, s := range sidesOf(sit) {
		text := fault.JoinTarget(s.nodes) + " (no quorum)"
		switch hasQuorum := s.voters >= quorum.Size(sit.Cluster.Replicas); {
		case hasQuorum && s.zooKeeper:
			text = fault.JoinTarget(s.nodes) + " (quorum)"
		case hasQuorum:
			text = fault.JoinTarget(s.nodes) + " (quorum, no ZooKeeper)"
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, " | ")
}

// describeStrandedQuorum explains why a group that was cut off with a quorum elects no leader. It returns "" if
// there is no such group.
func describeStrandedQuorum(sit forecast.Situation) string {
	for _, s := range sidesOf(sit) {
		if s.isCutGroup() && !s.zooKeeper && s.voters >= quorum.Size(sit.Cluster.Replicas) {
			return fmt.Sprintf("%s have a quorum, but need ZooKeeper for an election", fault.JoinTarget(s.nodes))
		}
	}
	return ""
}
