package sim

import (
	"slices"
	"time"

	"baton/repl/election"
	"baton/repl/quorum"
)

// injectFault injects one random fault and schedules the next.
func (s *Sim) strike() {
	if s.quiet {
		return
	}
	w := s.swarm
	all := []struct {
		on bool
		do func(*node)
	}{
		{w.kill, func(n *node) { s.crash(n, false) }}, {w.power, func(n *node) { s.crash(n, true) }},
		{w.pause, s.pause}, {w.wipe, s.wipe}, {w.cut, s.cut}, {w.oneway, s.oneway}, {w.breakLinks, s.breakLinks},
		{w.zkCut, s.zkCut}, {w.zkDown, s.zkDown}, {w.zkWipe, s.zkWipe}, {w.zkRollback, s.zkRollback}, {w.expire, s.expire},
		{w.slowDisk, s.slowDisk}, {w.unfit, s.unfit}, {w.transfer, s.transfer}, {w.stranger, s.stranger},
		{w.damage, s.damage}, {w.trim, s.trim}, {w.damage, func(n *node) { n.scrub() }}, {w.damageTails, s.damageTails},
		{w.loseSegment, s.loseSegment}, {w.loseMeta, s.loseMeta}, {w.rollBack, s.rollBack}, {w.rollBack, s.rollBack},
		{w.blackout, s.blackout}, {w.longOutage, s.longOutage},
	}
	all = slices.DeleteFunc(all, func(f struct {
		on bool
		do func(*node)
	}) bool {
		return !f.on
	})
	if len(all) > 0 {
		n := s.nodes[s.victim()]
		if l := s.leader(); l != nil && s.chance(1, 3) {
			n = l // faults on the leader find the most bugs
		}
		s.faults++
		all[s.rng.IntN(len(all))].do(n)
	}
	s.after(s.around(w.every), s.strike)
}

// newestLeader returns the leading node with the highest epoch, or nil.
func (s *Sim) leader() *node {
	var found *node
	for _, n := range s.nodes {
		if p := n.proc; p != nil && p.role.lead != nil && (found == nil || p.role.lead.epoch > found.proc.role.lead.epoch) {
			found = n
		}
	}
	return found
}

func (s *Sim) hold() time.Duration { return s.around(s.swarm.heldTight) }

func (s *Sim) crash(n *node, power bool) {
	if n.proc == nil {
		return
	}
	s.tracef("FAULT %s is killed, power lost: %v", n.id, power)
	n.stop(power)
	s.after(s.hold(), func() { n.start() })
	if power && s.chance(1, 8) {
		s.blackout(n)
	}
}

func (s *Sim) pause(n *node) {
	p := n.proc
	if p == nil || p.paused {
		return
	}
	d := s.hold()
	if s.chance(1, 4) {
		d += sessionTimeout
	}
	s.tracef("FAULT %s is paused for %s", n.id, d)
	p.pause()
	if p.zk.session != nil {
		s.zk.lost(p.zk.session)
	}
	s.after(d, func() { s.resume(p) })
}

func (s *Sim) resume(p *process) {
	if !p.paused || p.dead {
		return
	}
	s.tracef("%s goes on", p.n.id)
	x := p.zk.session
	if x != nil && s.zk.sessions[x.id] == x {
		x.cut = false
	} else {
		p.held = append([]func(){p.zk.disconnected}, p.held...)
		if s.chance(1, 2) { // the process may run for a while before it notices the disconnect
			p.held = append(p.held[1:], p.zk.disconnected)
		}
	}
	p.unpause()
	if !p.dead && !p.paused {
		p.role.post(func(*role) {})
	}
}

// wipeDisk replaces the node's disk with an empty one.
func (s *Sim) wipe(n *node) {
	if !s.mayReplaceDisk(n) {
		return
	}
	s.hit(n, "the disk is replaced")
	n.stop(true)
	n.newDisk()
	s.after(s.hold(), func() { n.start() })
}

// trimLog discards a random prefix of the node's applied and flushed log.
func (s *Sim) trim(n *node) {
	d := n.disk
	if n.proc == nil {
		return
	}
	if most := min(n.proc.seen, d.flushed); most > 0 {
		d.start = max(d.start, d.log[s.rng.IntN(most)].at)
		s.tracef("%s retains its log from %d on", n.id, d.start)
	}
}

// partitionNetwork isolates a random group that includes n from the other nodes.
func (s *Sim) cut(n *node) {
	until := s.now + s.hold()
	side := map[int]bool{n.i: true}
	for i := range s.nodes {
		if s.chance(1, 3) {
			side[i] = true
		}
	}
	s.tracef("FAULT %v are cut off from the others for %s", side, until-s.now)
	for i := range s.nodes {
		for j := range s.nodes {
			if side[i] != side[j] {
				s.cuts[i][j] = max(s.cuts[i][j], until)
			}
		}
	}
}

func (s *Sim) oneway(n *node) {
	j := s.victim()
	if j == n.i {
		return
	}
	d := s.hold()
	from, to := n.i, j
	if s.chance(1, 2) {
		from, to = to, from
	}
	s.tracef("FAULT nothing passes from %s to %s for %s", s.nodes[from].id, s.nodes[to].id, d)
	s.cuts[from][to] = max(s.cuts[from][to], s.now+d)
}

func (s *Sim) breakLinks(n *node) {
	s.tracef("FAULT connections of %s break", n.id)
	s.breakConns(n.i)
}

func (s *Sim) zkCut(n *node) {
	d := s.hold()
	if s.chance(1, 3) {
		d += sessionTimeout
	}
	s.tracef("FAULT %s is cut off from ZooKeeper for %s", n.id, d)
	n.zkCut = max(n.zkCut, s.now+d)
	if n.proc != nil {
		n.proc.zk.cutOff()
	}
}

func (s *Sim) zkDown(*node) {
	d := s.hold()
	s.tracef("FAULT ZooKeeper is down for %s", d)
	s.zk.downUntil = max(s.zk.downUntil, s.now+d)
	for _, n := range s.nodes {
		if n.proc != nil {
			n.proc.zk.cutOff()
		}
	}
}

func (s *Sim) zkWipe(*node) {
	if !s.chance(1, 2) || !s.zk.tree.exists || !s.informed() || !s.zkMayForget() {
		return
	}
	s.tracef("FAULT ZooKeeper is wiped")
	s.forgot = s.now
	s.zk.wipe()
}

// quorumKnowsCluster reports whether the members that have never sealed an epoch are fewer than a
// quorum. After a ZooKeeper wipe, a quorum of such disks is indistinguishable from a new cluster.
func (s *Sim) informed() bool {
	if s.changing {
		return s.aware()
	}
	unaware := 0
	for _, n := range s.members() {
		if n.disk.sealed == 0 || n.disk.metaLost {
			unaware++
		}
	}
	return s.check.epoch == 0 || unaware < quorum.Size(s.cfg.Replicas)
}

func (s *Sim) zkRollback(*node) {
	if len(s.zk.past) == 0 || !s.zk.tree.exists {
		return
	}
	i := len(s.zk.past) - 1 - s.rng.IntN(min(len(s.zk.past), 1+s.rng.IntN(pastKept)))
	if s.chance(1, 2) { // prefer a copy with an open election, which finds the most bugs
		for j := i; j >= 0; j-- {
			if s.zk.past[j].cluster.Phase == election.PhaseSealing {
				i = j
				break
			}
		}
	}
	if !s.remembers(s.zk.past[i]) || !s.zkMayForget() || s.zk.past[i].cluster.Epoch < s.check.forced.epoch {
		return
	}
	s.tracef("FAULT ZooKeeper goes back")
	s.forgot = s.now
	s.zk.rollback(s.zk.past[i])
}

// isSafeRollback reports whether ZooKeeper may be rolled back to t. The copy must list all members,
// unless the run has no disk replacements, non-members or membership changes. See the package
// comment.
func (s *Sim) remembers(t tree) bool {
	return t.exists && (len(t.cluster.Members) == s.cfg.Replicas || t.cluster.Changed > 0 || !s.swarm.replacesDisks() && !s.swarm.stranger && !s.cfg.Changes)
}

func (s *Sim) expire(n *node) {
	if p := n.proc; p != nil && p.zk.session != nil {
		s.tracef("FAULT the session of %s expires", n.id)
		s.zk.expire(p.zk.session)
		p.zk.dropped()
	}
}

func (s *Sim) slowDisk(n *node) {
	d := s.hold()
	s.tracef("FAULT the disk of %s is slow for %s", n.id, d)
	n.slowUntil = max(n.slowUntil, s.now+d)
}

func (s *Sim) unfit(n *node) {
	n.noPort = s.now + s.hold()
	s.tracef("FAULT the port of %s is taken for %s", n.id, n.noPort-s.now)
}

func (s *Sim) transfer(n *node) {
	if l := s.leader(); l != nil && n != l && !l.proc.paused {
		l.proc.role.lead.transfer(n.id)
	}
}

// startNonMember starts an extra node that is not a member.
func (s *Sim) stranger(*node) {
	n := s.nodes[len(s.nodes)-1]
	if n.proc == nil && s.zk.tree.exists && len(s.zk.tree.cluster.Members) == s.cfg.Replicas {
		n.start()
	}
}

// randomNodeIndex returns the index of a random node that can be a member.
func (s *Sim) victim() int {
	if s.cfg.Changes {
		return s.rng.IntN(len(s.nodes))
	}
	return s.rng.IntN(s.cfg.Replicas)
}

// memberNodes returns the nodes that are members or are joining.
func (s *Sim) members() []*node { return slices.DeleteFunc(slices.Clone(s.nodes), (*node).outside) }

// isNonMember reports whether the node is neither a member nor joining.
func (n *node) outside() bool {
	if !n.s.cfg.Changes || !n.s.changing {
		return n.i >= n.s.cfg.Replicas
	}
	_, is := n.s.zk.tree.cluster.Roster().Served()[n.id]
	return !is
}

// clearFaults ends all faults and restarts the stopped members.
func (s *Sim) calm() {
	s.zk.downUntil = 0
	for i, n := range s.nodes {
		for j := range s.nodes {
			s.cuts[i][j] = 0
		}
		n.slowUntil, n.noPort, n.zkCut = 0, 0, 0
		if n.proc != nil {
			s.resume(n.proc)
		} else if !n.outside() || s.changing {
			n.start()
		}
	}
}
