package sim

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"baton/repl/election"
	"baton/repl/internal/diverge"
	"baton/repl/internal/tally"
	"baton/repl/quorum"
	"baton/repl/stall"
	"baton/repl/tracker"
	"baton/store/record"
)

// leadership simulates a repl.Leader and the node's leader role for one epoch.
type leadership struct {
	proc          *process
	epoch         record.Epoch
	epochEnd      record.Position
	membership    election.Membership
	membershipEnd record.Position
	peers         map[string]*peer
	order         []string // peer IDs in deterministic order
	commit        record.Position
	acks          []quorum.Ack
	waiting       []proposal
	ended         bool
	serving       bool
	confirmed     bool   // a proposal was committed
	donor         bool   // the leader serves no clients and sends no snapshots
	draining      bool   // the log is corrupt, and the leader is about to resign
	transferTo    string // target of the pending leadership transfer, or ""
	writing       bool   // the transfer is being written to ZooKeeper

	began     time.Time // the node's clock at the start of the leadership
	completed uint64    // number of proposals that were committed or have expired
	detector  *stall.Detector
	report    stall.Report // latest result of the detector
	suspended bool         // the leader refuses clients until a quorum is connected
}

type peer struct {
	tally.Peer
	session *conn
	id      string
	acked   sessionAck   // used only by the checker
	earlier []quorum.Ack // ack of the previous session; used only by BugAckTwice
}

type proposal struct {
	end  record.Position
	at   time.Duration
	done func(bool)
}

func (l *leadership) trackerConfig() tracker.Config {
	return tracker.Config{
		Window:      l.proc.node.sim.swarm.window,
		InSyncBytes: 100,
		LagBytes:    2000,
		LagTime:     2 * time.Second,
		Disk:        l.proc.node.sim.cfg.Policy.Disk(),
	}
}

// startLeadership appends the epoch-start record and starts leading.
func startLeadership(p *process, epoch record.Epoch, membership election.Membership) (*leadership, error) {
	n := p.node
	s := n.sim
	if n.disk.lastEpoch() >= epoch && s.cfg.Bug != BugResume {
		return nil, fmt.Errorf("epoch %d: the log is at epoch %d already", epoch, n.disk.lastEpoch())
	}
	voters := membership.AllNodes()
	if _, isMember := voters[n.id]; !isMember {
		return nil, errors.New("not among the voters")
	}
	l := &leadership{
		proc:     p,
		epoch:    epoch,
		peers:    map[string]*peer{},
		commit:   min(p.target, n.disk.end()),
		began:    n.clock(),
		detector: n.newDetector(),
	}
	s.check.onLead(p, epoch)
	s.live.onLead()
	s.tracef("%s: leads epoch %d from (%d, %d), voters %v", n.id, epoch, n.disk.lastEpoch(), n.disk.end(), voters)
	l.epochEnd = l.appendEntry(asLogged(membership))
	l.membership = membership
	l.membershipEnd = l.epochEnd
	for _, id := range slices.Sorted(maps.Keys(voters)) {
		l.addPeer(id).SetVoter(voters[id])
	}
	l.onTick() // starts the heartbeats
	n.startFlush()
	return l, nil
}

// addPeer returns the node's peer, creating it if necessary. The leader's own node is not stored.
func (l *leadership) addPeer(id string) *peer {
	follower := l.peers[id]
	if follower == nil {
		follower = &peer{Peer: tally.New(l.trackerConfig(), l.proc.node.clock()), id: id}
		if id != l.proc.node.id {
			l.peers[id] = follower
			l.order = append(l.order, id)
		}
	}
	return follower
}

// asLogged returns the part of a membership that an epoch-start record stores.
func asLogged(membership election.Membership) election.Membership {
	return quorum.MembershipOf(membership.Record("", "")) // MembershipOf ignores the cluster ID and the leader
}

// appendEntry appends an entry of this epoch with a random size, and returns its end. The membership
// is zero except in an epoch-start record.
func (l *leadership) appendEntry(membership election.Membership) record.Position {
	s := l.proc.node.sim
	s.ids++
	start := l.proc.node.disk.end()
	end := start + record.Position(10+s.rng.IntN(30))
	l.proc.appendEntry(entry{
		epoch:   l.epoch,
		at:      start,
		end:     end,
		id:      s.ids,
		commit:  l.commit,
		start:   membership,
		cluster: l.proc.node.disk.cluster,
	})
	return end
}

// propose appends and replicates an entry. done receives true if it is committed in time.
func (l *leadership) propose(done func(bool)) {
	if l.ended || l.draining || l.isTransferring() || l.proc.node.isFull() {
		done(false)
		return
	}
	end := l.appendEntry(election.Membership{})
	l.waiting = append(l.waiting, proposal{end: end, at: l.proc.node.sim.now, done: done})
	l.proc.node.startFlush()
	l.sendEntries()
	l.advanceCommit()
}

// stop ends leadership and fails the pending proposals.
func (l *leadership) stop() {
	l.closeSessions()
	for _, pending := range l.waiting {
		pending.done(false)
	}
	l.waiting = nil
}

// closeSessions marks the leadership as ended and closes all sessions. Proposals stay pending.
func (l *leadership) closeSessions() {
	if l.ended {
		return
	}
	l.ended = true
	l.serving = false
	for _, id := range l.order {
		if c := l.peers[id].session; c != nil {
			c.close()
		}
	}
}

// onFenced ends leadership because a higher epoch exists.
func (l *leadership) onFenced(by record.Epoch) {
	if l.ended {
		return
	}
	l.proc.node.sim.tracef("%s: epoch %d is fenced by %d", l.proc.node.id, l.epoch, by)
	l.closeSessions()
	l.post(func(r *role) { r.StepDown(fmt.Sprintf("a follower sealed epoch %d", by)) })
}

// post runs f in the election loop, unless this leadership has been replaced.
func (l *leadership) post(f func(*role)) {
	l.proc.role.post(func(r *role) {
		if r.lead == l {
			f(r)
		}
	})
}

// setMembership switches the commit rule, disconnects non-members and logs the new membership.
func (l *leadership) setMembership(membership election.Membership) {
	all := membership.AllNodes()
	for _, id := range l.order {
		if _, listed := all[id]; listed {
			continue
		}
		if c := l.peers[id].session; c != nil {
			c.close()
		}
		delete(l.peers, id)
	}
	l.order = slices.DeleteFunc(l.order, func(id string) bool { return l.peers[id] == nil })
	l.membership = membership
	l.membershipEnd = math.MaxInt64 // the membership counts as uncommitted until it is appended
	if !l.ended {
		l.membershipEnd = l.appendEntry(asLogged(membership))
		l.proc.node.startFlush()
		l.sendEntries()
		l.advanceCommit()
	}
}

// followers summarizes the replication state for the election loop. It overwrites l.acks.
func (l *leadership) followers() election.Followers {
	d := l.proc.node.disk
	cfg := &l.proc.node.sim.cfg
	summary := election.Followers{
		Ready:      l.commit >= l.epochEnd,
		Learners:   map[string]string{},
		AwaitsAcks: l.commit < d.end() && cfg.Policy.Followers(l.membership.Replicas) > 0,
		Report:     l.report,
	}
	rule, self := l.collectAcks()
	summary.MembershipCommitted = rule.FlushedByQuorum(self, l.acks, l.membershipEnd) || cfg.Bug == BugEarlyLeaveJoint
	if summary.MembershipCommitted {
		l.proc.node.sim.check.checkAcknowledged(l, quorum.QuorumDisk, l.membershipEnd)
	}

	for _, id := range l.order {
		follower := l.peers[id]
		if follower.session == nil {
			continue
		}
		if !follower.IsVoter() {
			if follower.InSync() {
				summary.Learners[id] = follower.Incarnation
			}
			continue
		}
		summary.Flushed += follower.Prog.Flushed()
		if follower.Prog.Flushed() >= d.end() {
			summary.Complete++
		}
		if follower.InSync() {
			summary.InSync = append(summary.InSync, id)
		}
	}
	return summary
}

// collectAcks stores the voters' acks in l.acks. It returns the commit rule and the leader's own
// positions.
func (l *leadership) collectAcks() (tally.Rule, quorum.Self) {
	s := l.proc.node.sim
	d := l.proc.node.disk
	l.acks = l.acks[:0]
	for _, id := range l.order {
		follower := l.peers[id]
		l.acks = follower.Acks(id, l.acks)
		if s.cfg.Bug == BugAckTwice {
			l.acks = append(l.acks, follower.earlier...)
		}
	}
	s.check.onAcks(l)
	rule := tally.Rule{Policy: s.cfg.Policy, Membership: l.membership, Leader: l.proc.node.id, EpochEnd: l.epochEnd}
	if s.cfg.Bug == BugCommitOld {
		rule.EpochEnd = 0
	}
	if s.cfg.Bug == BugOneQuorum {
		rule.Membership.Outgoing = election.Configuration{}
	}
	return rule, quorum.Self{Written: l.proc.node.writtenEnd(), Flush: d.flushEnd()}
}

// advanceCommit advances the commit position and completes the committed proposals.
// Once the epoch-start record is committed, it schedules startServing.
func (l *leadership) advanceCommit() {
	if l.ended {
		return
	}
	s := l.proc.node.sim
	rule, self := l.collectAcks()
	commit := rule.Advance(self, l.acks, l.commit)
	if commit == l.commit {
		return
	}
	epochCommitted := l.commit < l.epochEnd && commit >= l.epochEnd
	l.commit = commit
	s.check.onCommit(l, commit)
	l.proc.applyUpTo(commit)
	for len(l.waiting) > 0 && l.waiting[0].end <= commit {
		l.confirmed = true
		l.waiting[0].done(true)
		l.waiting = l.waiting[1:]
		l.completed++
	}
	if epochCommitted {
		l.proc.after(s.upTo(5*time.Millisecond), l.startServing)
	}
	l.tryFinishTransfer()
}

// startServing starts accepting proposals, or resigns if the client port is in use.
// A donor never serves.
func (l *leadership) startServing() {
	if l.ended || l.donor {
		return
	}
	s := l.proc.node.sim
	if s.now < l.proc.node.portInUseUntil {
		l.post(func(r *role) { r.Resign("cannot serve clients: the port is in use") })
		return
	}
	l.serving = true
	s.tracef("%s: serves in epoch %d", l.proc.node.id, l.epoch)
}

// onTick sends heartbeats, drops silent followers, expires proposals and reports caught-up
// learners. It reschedules itself.
func (l *leadership) onTick() {
	if l.ended {
		return
	}
	s := l.proc.node.sim
	for _, id := range l.order {
		follower := l.peers[id]
		if c := follower.session; c != nil {
			if s.now-c.heard >= electionTimeout {
				l.unregisterSession(follower, c)
				c.close()
				continue
			}
			l.sendHeartbeat(follower)
		}
		l.updatePeer(id, follower)
	}
	l.expireProposals()
	l.sendEntries()
	l.advanceCommit()
	l.tryFinishTransfer()
	l.recordProgress()
	l.proc.after(heartbeat, l.onTick)
}

// expireProposals fails the proposals that have waited longer than proposalTimeout.
func (l *leadership) expireProposals() {
	for len(l.waiting) > 0 && l.proc.node.sim.now-l.waiting[0].at > proposalTimeout {
		l.waiting[0].done(false)
		l.waiting = l.waiting[1:]
		l.completed++
	}
}

// sendHeartbeat sends a heartbeat to a connected follower. Only an attached follower gets the commit position,
// because a follower that needs a snapshot may diverge before that position.
func (l *leadership) sendHeartbeat(follower *peer) {
	n := l.proc.node
	beat := message{
		kind:        kindHeartbeat,
		epoch:       l.epoch,
		leaderEnd:   n.disk.end(),
		sent:        n.clock().Sub(l.began),
		cannotServe: l.report.Reason,
	}
	if n.sim.cfg.Bug == BugReportOnlyInZnode {
		beat.cannotServe = ""
	}
	if follower.Prog.IsAttached() {
		beat.commit = l.commit
	}
	follower.session.send(beat)
}

// updatePeer updates a follower's state and requests its promotion if it is a caught-up learner.
func (l *leadership) updatePeer(id string, follower *peer) {
	s := l.proc.node.sim
	follower.Prog.Tick(l.proc.node.disk.end(), l.proc.node.clock())
	leader := tally.LeaderState{
		Commit:         l.commit,
		EpochEnd:       l.epochEnd,
		RequiresQuorum: s.cfg.Policy.RequiresQuorum(),
	}
	if !follower.LearnerCaughtUp(leader, l.proc.node.clock()) {
		return
	}
	s.check.onLearnerCaughtUp(l, follower)
	incarnation := follower.Incarnation
	l.post(func(r *role) { r.PromoteLearner(id, incarnation) })
}

// acceptConn handles an incoming replication connection, and refuses it if the process does not
// lead.
func (p *process) acceptConn(c *conn) {
	var node, incarnation string
	p.startHandshakeTimeout(c)
	c.recv = func(m message) {
		l := p.role.lead
		d := p.node.disk
		epoch := d.sealed
		if l != nil {
			epoch = l.epoch
		}
		switch m.kind {
		case kindHello:
			node = m.node
			incarnation = m.incarnation
			if m.cluster != d.cluster {
				c.send(message{kind: kindRefuse, epoch: epoch, refusal: refusedNotMember})
				c.close()
				return
			}
			if l != nil {
				l.checkPeerEpoch(m)
			}
			c.send(message{kind: kindWelcome, epoch: epoch})
		case kindAttach:
			if l == nil {
				c.send(message{kind: kindRefuse, epoch: epoch, refusal: refusedNotLeader})
				c.close()
				return
			}
			l.serveFollower(c, node, incarnation, m)
		default:
			c.close()
		}
	}
}

// startHandshakeTimeout closes the connection after a timeout if it has stayed silent and has no session.
func (p *process) startHandshakeTimeout(c *conn) {
	const handshakeTimeout = 2 * time.Second
	p.after(handshakeTimeout, func() {
		silent := p.node.sim.now-c.heard >= handshakeTimeout
		if !c.closed && silent && !p.hasSession(c) {
			c.close()
		}
	})
}

func (p *process) hasSession(c *conn) bool {
	if l := p.role.lead; l != nil {
		for _, follower := range l.peers {
			if follower.session == c {
				return true
			}
		}
	}
	return false
}

// checkPeerEpoch fences the leader if a member's message has a higher epoch.
func (l *leadership) checkPeerEpoch(m message) {
	if l.peers[m.node] != nil && m.epoch > l.epoch {
		l.onFenced(m.epoch)
	}
}

// serveFollower answers an attach message with a refusal, a snapshot or the position from which
// replication continues. It closes the node's previous session.
func (l *leadership) serveFollower(c *conn, node, incarnation string, m message) {
	d := l.proc.node.disk
	refuse := func(code refusal) {
		c.send(message{kind: kindRefuse, epoch: l.epoch, refusal: code})
		c.close()
	}
	m.node = node
	l.checkPeerEpoch(m)
	if l.ended {
		refuse(refusedNotLeader)
		return
	}
	follower := l.peers[node]
	if follower == nil {
		refuse(refusedNotMember)
		return
	}
	if old := follower.session; old != nil {
		old.close()
	}
	follower.session = c
	follower.Prog.Lost()

	l.proc.node.sim.trimBeforeAttach(l.proc.node)
	verdict := diverge.Decide(d.divergeLog(), m.log, l.epoch)
	needsSnapshot := m.forceSnapshot || verdict.Kind == diverge.Snapshot
	if needsSnapshot && !l.donor {
		l.sendSnapshot(follower, c, incarnation)
		return
	}
	if verdict.Kind == diverge.Refuse || verdict.Kind == diverge.Snapshot { // a donor sends no snapshot
		l.proc.node.sim.tracef("%s: refuses the log of %s: %s", l.proc.node.id, node, verdict.Reason)
		follower.session = nil
		refuse(refusedDiverged)
		return
	}

	l.attach(follower, c, incarnation, verdict)
}

// attach tells the follower the position from which replication continues, and starts sending entries.
func (l *leadership) attach(follower *peer, c *conn, incarnation string, verdict diverge.Verdict) {
	d := l.proc.node.disk
	follower.earlier = follower.Acks(follower.id, nil)
	follower.acked = sessionAck{incarnation: incarnation}
	follower.Attached(incarnation, verdict.At, d.end(), l.proc.node.clock())
	c.recv = func(m message) { l.handleMessage(follower, c, m) }
	c.gone = func() { l.unregisterSession(follower, c) }
	c.send(message{
		kind:      kindPosition,
		epoch:     l.epoch,
		truncate:  verdict.Kind == diverge.Truncate,
		at:        verdict.At,
		leaderEnd: d.end(),
		commit:    l.commit,
	})
	l.sendEntries()
}

// sendSnapshot discards the follower's acks and then sends the whole log.
// If the log is corrupt, it closes the session and reports the corruption instead.
func (l *leadership) sendSnapshot(follower *peer, c *conn, incarnation string) {
	d := l.proc.node.disk
	follower.acked = sessionAck{incarnation: incarnation}
	follower.ResetForSnapshot(incarnation, l.proc.node.clock())
	if !d.isIntact() {
		c.close()
		l.unregisterSession(follower, c)
		l.proc.onCorruptEntry()
		return
	}
	c.recv = func(m message) { l.handleMessage(follower, c, m) }
	c.gone = func() { l.unregisterSession(follower, c) }
	c.send(message{
		kind:    kindSnapshot,
		epoch:   l.epoch,
		entries: slices.Clone(d.log),
		start:   d.start,
		at:      d.end(),
		commit:  l.commit,
	})
}

func (l *leadership) unregisterSession(follower *peer, c *conn) {
	if follower.session == c {
		follower.session = nil
		follower.Prog.Lost()
	}
}

// handleMessage handles a follower's ack. A higher epoch fences the leader, and any other message ends the
// session. Messages of a replaced session are ignored.
func (l *leadership) handleMessage(follower *peer, c *conn, m message) {
	if l.ended || follower.session != c {
		return
	}
	switch {
	case m.epoch > l.epoch:
		l.onFenced(m.epoch)
	case m.kind == kindAck && m.epoch == l.epoch:
		follower.acked.received = m.received
		follower.acked.flushed = m.flush
		if _, err := follower.Prog.Acked(m.received, m.flush, l.proc.node.disk.end(), l.proc.node.clock()); err != nil {
			l.proc.node.sim.failf("%s: ack of %s: %v", l.proc.node.id, m.node, err)
			return
		}
		follower.Prog.AckedPartial(m.partial, l.commit, l.proc.node.clock())
		l.sendEntries()
		l.advanceCommit()
	default:
		l.unregisterSession(follower, c)
		c.close()
	}
}

// sendEntries sends each follower its missing entries, as far as its window allows.
func (l *leadership) sendEntries() {
	d := l.proc.node.disk
	for _, id := range l.order {
		follower := l.peers[id]
		for l.canSendTo(follower) {
			next := follower.Prog.Next()
			deleted := next < d.start
			if deleted || d.log[d.entriesUpTo(next)].damaged {
				l.onUnreadableEntry(follower)
				break
			}
			maxEntries := 1 + l.proc.node.sim.rng.IntN(4)
			maxBytes := min(follower.Prog.FreeWindow(), int(l.proc.node.writtenEnd()-next))
			entries, end := d.readEntries(next, maxBytes, maxEntries)
			follower.Prog.Sent(end)
			follower.session.send(message{kind: kindAppend, epoch: l.epoch, commit: l.commit, entries: entries})
		}
	}
}

// canSendTo reports whether a follower is attached, lacks entries and has room in its window.
func (l *leadership) canSendTo(follower *peer) bool {
	if l.ended || follower.session == nil || !follower.Prog.IsAttached() {
		return false
	}
	return follower.Prog.FreeWindow() > 0 && follower.Prog.Next() < l.proc.node.writtenEnd()
}

// onUnreadableEntry ends a session whose next entry was deleted or is corrupt.
func (l *leadership) onUnreadableEntry(follower *peer) {
	c := follower.session
	retained := follower.Prog.Next() >= l.proc.node.disk.start
	if retained { // the entry is corrupt
		l.proc.onCorruptEntry()
		l.post(func(r *role) { r.LeaderFailed() })
	}
	l.unregisterSession(follower, c)
	c.close()
}

func (l *leadership) isTransferring() bool { return l.transferTo != "" }

// startTransfer blocks proposals for a leadership transfer to a connected voter. The transfer is
// canceled after five seconds, unless it is being written to ZooKeeper.
func (l *leadership) startTransfer(to string) {
	if l.ended || !l.serving || l.isTransferring() {
		return
	}
	if !l.isConnectedVoter(to) {
		return
	}
	l.proc.node.sim.tracef("%s: transfers leadership to %s", l.proc.node.id, to)
	l.transferTo = to
	l.proc.after(5*time.Second, func() {
		if !l.writing {
			l.transferTo = ""
		}
	})
	l.tryFinishTransfer()
}

// tryFinishTransfer starts the election for a pending transfer once the target has flushed the
// whole log.
// It cancels the transfer if ZooKeeper does not show this leader, or if the write fails.
func (l *leadership) tryFinishTransfer() {
	if !l.isTransferring() || l.writing || l.ended {
		return
	}
	end := l.proc.node.disk.end()
	if len(l.waiting) > 0 || l.commit < end {
		return
	}
	if !l.isConnectedVoter(l.transferTo) || l.peers[l.transferTo].Prog.Flushed() < end {
		return
	}

	v := l.proc.zk.view
	c := v.Cluster
	namedAsLeader := c.Epoch == l.epoch && c.Phase == election.PhaseElected && c.Leader == l.proc.node.id
	if !v.Connected || !namedAsLeader {
		l.transferTo = ""
		return
	}

	l.writing = true
	next := election.NextElection(c, c.Epoch, l.transferTo, l.proc.node.sim.newID())
	l.proc.zk.writeCluster(next, v.Version, v.Reads, func(ok bool) {
		l.writing = false
		if !ok {
			l.transferTo = ""
		}
	})
}

// isConnectedVoter reports whether the node is a voter and has a session.
func (l *leadership) isConnectedVoter(id string) bool {
	follower := l.peers[id]
	return follower != nil && follower.session != nil && follower.IsVoter()
}
