package sim

import (
	"slices"
	"time"

	"baton/repl/election"
	"baton/repl/quorum"
)

func (s *Sim) injectFault() {
	if s.faultsEnded {
		return
	}
	w := s.swarm
	type fault struct {
		on bool
		do func(*node)
	}
	all := []fault{
		{w.kill, func(n *node) { s.crashNode(n, false) }},
		{w.power, func(n *node) { s.crashNode(n, true) }},
		{w.pause, s.pauseProcess},
		{w.wipe, s.wipeDisk},
		{w.cut, s.partitionNetwork},
		{w.oneway, s.partitionOneWay},
		{w.breakLinks, s.breakLinks},
		{w.zkCut, s.partitionFromZooKeeper},
		{w.zkDown, s.stopZooKeeper},
		{w.zkWipe, s.wipeZooKeeper},
		{w.zkRollback, s.rollBackZooKeeper},
		{w.expire, s.expireSession},
		{w.slowDisk, s.slowDisk},
		{w.portInUse, s.occupyClientPort},
		{w.transfer, s.transferLeadership},
		{w.nonMember, s.startNonMember},
		{w.damage, s.corruptEntry},
		{w.trim, s.trimLog},
		{w.damage, func(n *node) { n.scrubLog() }},
		{w.damageTails, s.corruptLogTails},
		{w.loseSegment, s.loseSegment},
		{w.loseMeta, s.loseMeta},
		{w.rollBack, s.rollBack},
		{w.rollBack, s.rollBack},
		{w.blackout, s.powerOffAll},
		{w.longOutage, s.injectLongOutage},
		{w.loseLarge, s.loseLargeFrames},
	}

	all = slices.DeleteFunc(all, func(f fault) bool { return !f.on })
	if len(all) > 0 {
		n := s.nodes[s.randomNodeIndex()]
		if l := s.newestLeader(); l != nil && s.chance(1, 3) {
			n = l // faults on the leader expose the most bugs
		}
		s.faults++
		all[s.rng.IntN(len(all))].do(n)
	}
	s.after(s.randomDelay(w.every), s.injectFault)
}

// newestLeader returns the leading node with the highest epoch, or nil.
func (s *Sim) newestLeader() *node {
	var newest *node
	for _, n := range s.nodes {
		l := n.leadership()
		if l == nil {
			continue
		}
		if newest == nil || l.epoch > newest.leadership().epoch {
			newest = n
		}
	}
	return newest
}

func (s *Sim) faultDuration() time.Duration { return s.randomDelay(s.swarm.faultDuration) }

func (s *Sim) crashNode(n *node, power bool) {
	if n.proc == nil {
		return
	}
	s.tracef("FAULT %s is killed, power lost: %v", n.id, power)
	n.stop(power)
	s.after(s.faultDuration(), n.start)
	if power && s.chance(1, 8) {
		s.powerOffAll(n)
	}
}

func (s *Sim) pauseProcess(n *node) {
	p := n.proc
	if p == nil || p.paused {
		return
	}
	d := s.faultDuration()
	if s.chance(1, 4) {
		d += sessionTimeout
	}
	s.tracef("FAULT %s is paused for %s", n.id, d)
	p.paused = true
	if p.zk.session != nil {
		s.zk.startSessionTimeout(p.zk.session)
	}
	s.after(d, func() { s.resumeProcess(p) })
}

func (s *Sim) resumeProcess(p *process) {
	if !p.paused || p.dead {
		return
	}
	s.tracef("%s resumes", p.n.id)
	x := p.zk.session
	if x != nil && s.zk.sessions[x.id] == x {
		x.cut = false
	} else {
		p.held = append([]func(){p.zk.onDisconnect}, p.held...)
		if s.chance(1, 2) { // the process may run for a while before it notices the disconnect
			p.held = append(p.held[1:], p.zk.onDisconnect)
		}
	}
	p.unpause()
	if !p.dead && !p.paused {
		p.role.post(func(*role) {})
	}
}

func (s *Sim) wipeDisk(n *node) {
	if !s.mayReplaceDisk(n) {
		return
	}
	s.recordStorageFault(n, "the disk is replaced")
	n.stop(true)
	n.newDisk()
	s.after(s.faultDuration(), n.start)
}

// trimLog discards a random prefix of the node's applied and flushed log.
func (s *Sim) trimLog(n *node) {
	d := n.disk
	if n.proc == nil {
		return
	}
	if end := min(n.proc.applied, d.flushed); end > 0 {
		d.start = max(d.start, d.log[s.rng.IntN(end)].at)
		s.tracef("%s retains its log from %d on", n.id, d.start)
	}
}

// partitionNetwork isolates node n and a random group of nodes from the others.
func (s *Sim) partitionNetwork(n *node) {
	until := s.now + s.faultDuration()
	side := map[int]bool{n.i: true}
	for i := range s.nodes {
		if s.chance(1, 3) {
			side[i] = true
		}
	}
	s.tracef("FAULT %v are partitioned from the other nodes for %s", side, until-s.now)
	for i := range s.nodes {
		for j := range s.nodes {
			if side[i] != side[j] {
				s.cuts[i][j] = max(s.cuts[i][j], until)
			}
		}
	}
}

func (s *Sim) partitionOneWay(n *node) {
	j := s.randomNodeIndex()
	if j == n.i {
		return
	}
	d := s.faultDuration()
	from, to := n.i, j
	if s.chance(1, 2) {
		from, to = to, from
	}
	s.tracef("FAULT traffic from %s to %s is blocked for %s", s.nodes[from].id, s.nodes[to].id, d)
	s.cuts[from][to] = max(s.cuts[from][to], s.now+d)
}

// loseLargeFrames makes the host of n lose the large frames that it sends, as with a wrong MTU. The fault
// often outlasts the time limit for a stall.
func (s *Sim) loseLargeFrames(n *node) {
	d := 4 * s.faultDuration()
	s.tracef("FAULT %s loses large frames for %s", n.id, d)
	n.losesLargeUntil = max(n.losesLargeUntil, s.now+d)
}

func (s *Sim) breakLinks(n *node) {
	s.tracef("FAULT connections of %s break", n.id)
	s.breakConns(n.i)
}

func (s *Sim) partitionFromZooKeeper(n *node) {
	d := s.faultDuration()
	if s.chance(1, 3) {
		d += sessionTimeout
	}
	s.tracef("FAULT %s is partitioned from ZooKeeper for %s", n.id, d)
	n.zkCut = max(n.zkCut, s.now+d)
	if n.proc != nil {
		n.proc.zk.partition()
	}
}

func (s *Sim) stopZooKeeper(*node) {
	d := s.faultDuration()
	s.tracef("FAULT ZooKeeper is down for %s", d)
	s.zk.stopUntil(s.now + d)
}

func (s *Sim) wipeZooKeeper(*node) {
	if !s.chance(1, 2) {
		return
	}
	allowed := s.zk.tree.exists && s.quorumKnowsCluster() && s.mayLoseZooKeeperData()
	if !allowed {
		return
	}
	s.tracef("FAULT ZooKeeper is wiped")
	s.zkDataLostAt = s.now
	s.zk.wipeData()
}

// quorumKnowsCluster reports whether every quorum includes a member that has sealed an epoch.
// Otherwise the cluster would look new after a ZooKeeper wipe.
func (s *Sim) quorumKnowsCluster() bool {
	if s.changing {
		return s.emptyNodesLackQuorum()
	}
	unaware := 0
	for _, n := range s.memberNodes() {
		if n.disk.sealed == 0 || n.disk.metaLost {
			unaware++
		}
	}
	return s.check.epoch == 0 || unaware < quorum.Size(s.cfg.Replicas)
}

func (s *Sim) rollBackZooKeeper(*node) {
	past := s.zk.past
	if len(past) == 0 || !s.zk.tree.exists {
		return
	}
	recent := min(len(past), 1+s.rng.IntN(pastKept))
	i := len(past) - 1 - s.rng.IntN(recent)
	if s.chance(1, 2) { // prefer a copy with an undecided election, which exposes the most bugs
		for j := i; j >= 0; j-- {
			if past[j].cluster.Phase == election.PhaseSealing {
				i = j
				break
			}
		}
	}

	backup := past[i]
	undoesForcedRecovery := backup.cluster.Epoch < s.check.forced.epoch
	if !s.isSafeRollback(backup) || !s.mayLoseZooKeeperData() || undoesForcedRecovery {
		return
	}
	s.tracef("FAULT ZooKeeper is rolled back")
	s.zkDataLostAt = s.now
	s.zk.rollBackTo(backup)
}

// isSafeRollback reports whether the fault model allows restoring the given copy of ZooKeeper. In
// runs with disk replacements, non-members or membership changes, the copy must list all members.
func (s *Sim) isSafeRollback(t tree) bool {
	if !t.exists {
		return false
	}
	listsAllMembers := len(t.cluster.Members) == s.cfg.Replicas || t.cluster.MembershipVersion > 0
	disksMayChange := s.swarm.replacesDisks() || s.swarm.nonMember || s.cfg.Changes
	return listsAllMembers || !disksMayChange
}

func (s *Sim) expireSession(n *node) {
	if p := n.proc; p != nil && p.zk.session != nil {
		s.tracef("FAULT the session of %s expires", n.id)
		s.zk.expireSession(p.zk.session)
		p.zk.onSessionLost()
	}
}

func (s *Sim) slowDisk(n *node) {
	d := s.faultDuration()
	s.tracef("FAULT the disk of %s is slow for %s", n.id, d)
	n.slowUntil = max(n.slowUntil, s.now+d)
}

func (s *Sim) occupyClientPort(n *node) {
	n.portInUseUntil = s.now + s.faultDuration()
	s.tracef("FAULT the client port of %s is in use for %s", n.id, n.portInUseUntil-s.now)
}

func (s *Sim) transferLeadership(to *node) {
	leader := s.newestLeader()
	if leader == nil || leader == to || leader.proc.paused {
		return
	}
	leader.leadership().startTransfer(to.id)
}

func (s *Sim) startNonMember(*node) {
	n := s.nodes[len(s.nodes)-1]
	if n.proc == nil && s.zk.tree.exists && len(s.zk.tree.cluster.Members) == s.cfg.Replicas {
		n.start()
	}
}

// randomNodeIndex returns the index of a random node that can be a member.
func (s *Sim) randomNodeIndex() int {
	if s.cfg.Changes {
		return s.rng.IntN(len(s.nodes))
	}
	return s.rng.IntN(s.cfg.Replicas)
}

// memberNodes returns the nodes that are members or are joining.
func (s *Sim) memberNodes() []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), (*node).isNonMember)
}

func (n *node) isNonMember() bool {
	if !n.s.cfg.Changes || !n.s.changing {
		return n.i >= n.s.cfg.Replicas
	}
	_, is := n.s.zk.tree.cluster.Membership().AllNodes()[n.id]
	return !is
}

func (s *Sim) clearFaults() {
	s.zk.downUntil = 0
	for i, n := range s.nodes {
		clear(s.cuts[i])
		n.slowUntil = 0
		n.portInUseUntil = 0
		n.zkCut = 0
		n.losesLargeUntil = 0
		if n.proc != nil {
			s.resumeProcess(n.proc)
		} else if !n.isNonMember() || s.changing {
			n.start()
		}
	}
}
