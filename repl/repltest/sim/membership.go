package sim

import (
	"time"

	"baton/repl/quorum"
)

// machines is how many there are to choose members from.
const machines = 6

// change is an operator who wants other members, of any number up to five, again and
// again, and asks whoever believes to lead. Who has left runs on with what it has. No node
// is ever started for the size that the cluster has by then, unless by chance.
func (s *Sim) change() {
	if s.quiet {
		return
	}
	s.after(s.around(time.Second), s.change)
	l := s.leader()
	if l == nil || !s.changing && !s.founded() {
		return
	}
	s.changing = true
	var join, leave []string
	size := []int{1, 1, 2, 3, 3, 3, 4, 5, 5}[s.rng.IntN(9)]
	for place, i := range s.rng.Perm(len(s.nodes)) {
		n := s.nodes[i]
		if _, is := l.proc.role.Self.Voters[n.id]; is && place >= size {
			leave = append(leave, n.id)
		} else if !is && place < size {
			if join = append(join, n.id); n.proc == nil && n.disk.sealed == 0 {
				n.replicas = max(size, s.cfg.Replicas)
				n.start()
			}
		}
	}
	l.proc.role.post(func(r *role) {
		r.Change(join, leave, func(_ []string, err error) { s.tracef("%v are to join, %v to leave: %v", join, leave, err) })
	})
}

// founded says that the first members all know of each other: until then a node too
// many could take a place that ZooKeeper has forgotten.
func (s *Sim) founded() bool {
	for _, n := range s.members() {
		if n.proc == nil || len(n.proc.history().Members) < s.cfg.Replicas || n.disk.flushed < len(n.disk.log) {
			return false
		}
	}
	return s.zk.tree.exists && len(s.zk.tree.cluster.Members) == s.cfg.Replicas
}

// aware says that the machines which know of no members are too few to take themselves
// for a new cluster.
func (s *Sim) aware() bool {
	empty := 0
	for _, n := range s.nodes {
		if n.disk.flushed == 0 {
			empty++
		}
	}
	return empty < quorum.Size(s.cfg.Replicas)
}

// spare is how many disks the cluster can do without.
func (s *Sim) spare() int {
	size := s.cfg.Replicas
	if c := s.zk.tree.cluster; s.changing {
		size = c.Replicas
		for _, other := range []int{c.Old.Replicas, len(c.Wanted)} {
			if other > 0 {
				size = min(size, other)
			}
		}
	}
	return (size - 1) / 2
}
