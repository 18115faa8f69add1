package sim

import (
	"slices"
	"time"

	"baton/repl/election"
	"baton/repl/quorum"
)

// injectFault applies one of the enabled faults to a random node. It reschedules itself until the
// faults end.
func (s *Sim) injectFault() {
	if s.faultsEnded {
		return
	}
	all := s.enabledFaults()
	if len(all) > 0 {
		n := s.nodes[s.randomNodeIndex()]
		if leader := s.newestLeader(); leader != nil && s.chance(1, 3) {
			n = leader // faults on the leader expose the most bugs
		}
		s.faults++
		all[s.rng.IntN(len(all))].do(n)
	}
	s.after(s.randomDelay(s.swarm.every), s.injectFault)
}

// A fault is one kind of failure that the simulation can inject on a node.
type fault struct {
	on bool // the fault is enabled in this run
	do func(*node)
}

// enabledFaults returns the faults that this run may inject.
func (s *Sim) enabledFaults() []fault {
	enabled := s.swarm
	all := []fault{
		{enabled.kill, func(n *node) { s.crashNode(n, withoutPowerLoss) }},
		{enabled.power, func(n *node) { s.crashNode(n, withPowerLoss) }},
		{enabled.pause, s.pauseProcess},
		{enabled.wipe, s.wipeDisk},
		{enabled.cut, s.partitionNetwork},
		{enabled.oneway, s.partitionOneWay},
		{enabled.breakLinks, s.breakLinks},
		{enabled.zkCut, s.partitionFromZooKeeper},
		{enabled.zkDown, s.stopZooKeeper},
		{enabled.zkWipe, s.wipeZooKeeper},
		{enabled.zkRollback, s.rollBackZooKeeper},
		{enabled.expire, s.expireSession},
		{enabled.slowDisk, s.slowDisk},
		{enabled.portInUse, s.occupyClientPort},
		{enabled.transfer, s.transferLeadership},
		{enabled.nonMember, s.startNonMember},
		{enabled.damage, s.corruptEntry},
		{enabled.trim, s.trimLog},
		{enabled.damage, func(n *node) { n.scrubLog() }},
		{enabled.damageTails, s.corruptLogTails},
		{enabled.loseSegment, s.loseSegment},
		{enabled.loseMeta, s.loseMeta},
		{enabled.rollBack, s.rollBack},
		{enabled.rollBack, s.rollBack}, // listed twice; a rollback takes one call to back up and one to restore
		{enabled.blackout, s.powerOffAll},
		{enabled.longOutage, s.injectLongOutage},
		{enabled.loseLarge, s.loseLargeFrames},
	}
	return slices.DeleteFunc(all, func(f fault) bool { return !f.on })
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

// crashNode kills the node's process and schedules its restart. One in eight power losses affects all
// nodes.
func (s *Sim) crashNode(n *node, losePower bool) {
	if !n.isRunning() {
		return
	}
	s.tracef("FAULT %s is killed, power lost: %v", n.id, losePower)
	n.stop(losePower)
	s.after(s.faultDuration(), n.start)
	if losePower && s.chance(1, 8) {
		s.powerOffAll(n)
	}
}

// pauseProcess suspends the node's process and schedules its resumption. Some pauses outlast the
// ZooKeeper session.
func (s *Sim) pauseProcess(n *node) {
	p := n.proc
	if p == nil || p.paused {
		return
	}
	duration := s.faultDuration()
	if s.chance(1, 4) {
		duration += sessionTimeout
	}
	s.tracef("FAULT %s is paused for %s", n.id, duration)
	p.paused = true
	if p.zk.session != nil {
		s.zk.startSessionTimeout(p.zk.session)
	}
	s.after(duration, func() { s.resumeProcess(p) })
}

// resumeProcess continues a paused process and runs its deferred events. If its ZooKeeper session has
// ended, the process notices before or after those events.
func (s *Sim) resumeProcess(p *process) {
	if !p.paused || p.dead {
		return
	}
	s.tracef("%s resumes", p.node.id)
	sess := p.zk.session
	if sess != nil && s.zk.isAlive(sess) {
		sess.cut = false
	} else if s.chance(1, 2) { // the process may run for a while before it notices the disconnect
		p.held = append(p.held, p.zk.onDisconnect)
	} else {
		p.held = append([]func(){p.zk.onDisconnect}, p.held...)
	}
	p.unpause()
	if !p.dead && !p.paused {
		p.role.post(func(*role) {}) // wake the election loop
	}
}

// wipeDisk replaces the node's disk and schedules a restart, if the fault model allows it.
func (s *Sim) wipeDisk(n *node) {
	if !s.mayReplaceDisk(n) {
		return
	}
	s.recordStorageFault(n, "the disk is replaced")
	n.stop(withPowerLoss)
	n.newDisk()
	s.after(s.faultDuration(), n.start)
}

// trimLog discards a random prefix of the node's applied and flushed log.
func (s *Sim) trimLog(n *node) {
	d := n.disk
	if !n.isRunning() {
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
	isolated := map[int]bool{n.index: true}
	for i := range s.nodes {
		if s.chance(1, 3) {
			isolated[i] = true
		}
	}
	s.tracef("FAULT %v are partitioned from the other nodes for %s", isolated, until-s.now)
	for i := range s.nodes {
		for j := range s.nodes {
			if isolated[i] != isolated[j] {
				s.cuts[i][j] = max(s.cuts[i][j], until)
			}
		}
	}
}

// partitionOneWay blocks one direction between n and a random other node.
func (s *Sim) partitionOneWay(n *node) {
	other := s.randomNodeIndex()
	if other == n.index {
		return
	}
	duration := s.faultDuration()
	from, to := n.index, other
	if s.chance(1, 2) {
		from, to = to, from
	}
	s.tracef("FAULT traffic from %s to %s is blocked for %s", s.nodes[from].id, s.nodes[to].id, duration)
	s.cuts[from][to] = max(s.cuts[from][to], s.now+duration)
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
	s.breakConns(n.index)
}

// partitionFromZooKeeper isolates the node from ZooKeeper. One in three partitions is extended by the
// session timeout.
func (s *Sim) partitionFromZooKeeper(n *node) {
	d := s.faultDuration()
	if s.chance(1, 3) {
		d += sessionTimeout
	}
	s.tracef("FAULT %s is partitioned from ZooKeeper for %s", n.id, d)
	n.zkCut = max(n.zkCut, s.now+d)
	if n.isRunning() {
		n.proc.zk.partition()
	}
}

func (s *Sim) stopZooKeeper(*node) {
	d := s.faultDuration()
	s.tracef("FAULT ZooKeeper is down for %s", d)
	s.zk.stopUntil(s.now + d)
}

// wipeZooKeeper deletes ZooKeeper's data in half of the calls, if the fault model allows it.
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
	neverLed := s.check.epoch == 0
	return neverLed || unaware < quorum.Size(s.cfg.Replicas)
}

// rollBackZooKeeper restores a random recent version of ZooKeeper's data, if the fault model allows
// it.
func (s *Sim) rollBackZooKeeper(*node) {
	past := s.zk.past
	if len(past) == 0 || !s.zk.tree.exists {
		return
	}
	// Two draws make newer versions more likely than older ones.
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

// transferLeadership asks the newest leader, if it is not paused, to transfer leadership to the given
// node.
func (s *Sim) transferLeadership(to *node) {
	leader := s.newestLeader()
	if leader == nil || leader == to || leader.proc.paused {
		return
	}
	leader.leadership().startTransfer(to.id)
}

// startNonMember starts the spare node, but only after all members have registered.
func (s *Sim) startNonMember(*node) {
	n := s.nodes[len(s.nodes)-1]
	allRegistered := s.zk.tree.exists && len(s.zk.tree.cluster.Members) == s.cfg.Replicas
	if !n.isRunning() && allRegistered {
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

// isNonMember reports whether the node is neither a member nor joining. Before the first membership
// change, the members are the first Config.Replicas nodes.
func (n *node) isNonMember() bool {
	if !n.sim.cfg.Changes || !n.sim.changing {
		return n.index >= n.sim.cfg.Replicas
	}
	_, listed := n.sim.zk.tree.cluster.Membership().AllNodes()[n.id]
	return !listed
}

// clearFaults ends all timed faults, resumes paused processes, and starts stopped members. After a
// membership change, it starts all stopped nodes.
func (s *Sim) clearFaults() {
	s.zk.downUntil = 0
	for i, n := range s.nodes {
		clear(s.cuts[i])
		n.slowUntil = 0
		n.portInUseUntil = 0
		n.zkCut = 0
		n.losesLargeUntil = 0
		if n.isRunning() {
			s.resumeProcess(n.proc)
		} else if !n.isNonMember() || s.changing {
			n.start()
		}
	}
}
