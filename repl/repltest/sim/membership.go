package sim

import (
	"time"

	"baton/repl/quorum"
)

// machines is the number of nodes available in a run with membership changes.
const machines = 6

// changeMembership simulates an operator who repeatedly asks the leader for a random set of up to
// five members. Removed nodes keep running with their data. Running nodes keep their --replicas,
// which may then differ from the cluster size.
func (s *Sim) changeMembership() {
	if s.faultsEnded {
		return
	}
	s.after(s.randomDelay(time.Second), s.changeMembership)
	leader := s.newestLeader()
	if leader == nil {
		return
	}
	if !s.changing && !s.isBootstrapped() {
		return
	}
	s.changing = true

	join, leave := s.chooseMembershipChange(leader)
	leader.proc.role.post(func(r *role) {
		r.ChangeMembership(join, leave, func(_ []string, err error) {
			s.tracef("membership change: add %v, remove %v: %v", join, leave, err)
		})
	})
}

// chooseMembershipChange picks a random set of members, and returns how it differs from the leader's voters.
// It starts each joining node that is not running and has never sealed an epoch.
func (s *Sim) chooseMembershipChange(leader *node) (join, leave []string) {
	sizes := []int{1, 1, 2, 3, 3, 3, 4, 5, 5}
	size := sizes[s.rng.IntN(len(sizes))]
	for place, i := range s.rng.Perm(len(s.nodes)) {
		n := s.nodes[i]
		_, isMember := leader.proc.role.Self.Voters[n.id]
		wanted := place < size
		if isMember && !wanted {
			leave = append(leave, n.id)
		} else if !isMember && wanted {
			join = append(join, n.id)
			isNew := n.disk.sealed == 0
			if !n.isRunning() && isNew {
				n.replicas = max(size, s.cfg.Replicas)
				n.start()
			}
		}
	}
	return join, leave
}

// isBootstrapped reports whether all initial members have flushed the full membership. Until then,
// a non-member could take a member's place after a ZooKeeper wipe.
func (s *Sim) isBootstrapped() bool {
	for _, n := range s.memberNodes() {
		if !n.isRunning() {
			return false
		}
		logged := n.proc.loggedMembership()
		if len(logged.Members) < s.cfg.Replicas || n.disk.flushed < len(n.disk.log) {
			return false
		}
	}
	return s.zk.tree.exists && len(s.zk.tree.cluster.Members) == s.cfg.Replicas
}

// emptyNodesLackQuorum reports whether the nodes with empty logs are too few to bootstrap a new
// cluster.
func (s *Sim) emptyNodesLackQuorum() bool {
	empty := 0
	for _, n := range s.nodes {
		if n.disk.flushed == 0 {
			empty++
		}
	}
	return empty < quorum.Size(s.cfg.Replicas)
}

// faultTolerance returns the number of disks that the cluster can lose without losing a quorum.
// During a membership change, the smallest of the current, outgoing and target sizes applies.
func (s *Sim) faultTolerance() int {
	size := s.cfg.Replicas
	if s.changing {
		c := s.zk.tree.cluster
		size = c.Replicas
		for _, other := range []int{c.Outgoing.Replicas, len(c.Target)} {
			if other > 0 {
				size = min(size, other)
			}
		}
	}
	return size - quorum.Size(size)
}
