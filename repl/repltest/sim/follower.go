package sim

import (
	"fmt"
	"slices"
	"time"

	"baton/repl/election"
	"baton/repl/internal/accept"
	"baton/repl/suspicion"
	"baton/repl/tracker"
	"baton/store/record"
)

// link simulates a repl.Follower for one leader and epoch.
type link struct {
	role          *role
	proc          *process
	gen           int
	leader        string
	epoch         record.Epoch
	ended         bool
	conn          *conn
	up            bool
	commit        record.Position // last commit position received from the leader
	forceSnapshot bool            // request a snapshot because the local log is corrupt
	attempt       int             // incremented for each new or lost connection, to ignore events of earlier ones
	syncAt        record.Position // the leader's log end at connection time; 0 after catching up

	suspicion *suspicion.Suspicion
	heard     time.Duration
	began     time.Duration

	delay         tracker.QueueDelay // of the current connection
	heartbeatSent time.Time          // when the last heartbeat was sent, by this node's clock; zero while the link is down
	cannotServe   string             // the leader's report in that heartbeat; kept across reconnects
}

// newLink returns a link to the step's leader and starts to connect.
func newLink(r *role, step election.Step, gen int) *link {
	p := r.proc
	f := &link{
		role:          r,
		proc:          p,
		gen:           gen,
		forceSnapshot: r.Self.Damaged != "",
		leader:        step.Leader,
		epoch:         step.Epoch,
		suspicion:     suspicion.New(electionTimeout, p.node.clock()),
		heard:         p.node.sim.now,
		commit:        min(p.target, p.node.disk.end()),
	}
	f.dialLeader()
	return f
}

// post runs the callback in the election loop, unless the link has been replaced.
func (f *link) post(callback func(*role)) {
	f.role.post(func(r *role) {
		if r.gen == f.gen {
			callback(r)
		}
	})
}

// isCurrent reports whether the connection attempt is the newest one, and the link has not ended.
func (f *link) isCurrent(attempt int) bool { return f.attempt == attempt && !f.ended }

// stop closes the link, and notifies the leader if a higher epoch was sealed.
func (f *link) stop() {
	f.ended = true
	f.attempt++
	if f.conn != nil {
		if e := f.proc.node.disk.sealed; e > f.epoch {
			f.conn.send(message{kind: kindRefuse, epoch: e, node: f.proc.node.id, refusal: refusedFenced})
		}
		f.conn.close()
	}
}

// dialLeader starts a connection attempt. On success, it sends Hello and watches for silence.
func (f *link) dialLeader() {
	f.attempt++
	attempt := f.attempt
	p := f.proc
	onConnected := func(c *conn) {
		if !f.isCurrent(attempt) {
			c.close()
			return
		}
		f.conn = c
		f.up = false
		c.recv = f.handleMessage
		c.gone = func() { f.onConnectionLost(attempt, suspicion.Closed, "closed") }
		d := p.node.disk
		c.send(message{
			kind:        kindHello,
			epoch:       max(d.sealed, f.epoch),
			node:        p.node.id,
			incarnation: d.incarnation,
			cluster:     d.cluster,
		})
		f.watchSilence(attempt, c)
	}
	onFailed := func() { f.onConnectionLost(attempt, suspicion.Closed, "no connection") }
	p.dial(f.leader, onConnected, onFailed)
}

// watchSilence drops the connection if no message arrives within the election timeout.
func (f *link) watchSilence(attempt int, c *conn) {
	left := c.heard + electionTimeout - f.proc.node.sim.now
	f.proc.after(max(left, time.Millisecond), func() {
		if !f.isCurrent(attempt) {
			return
		}
		if f.proc.node.sim.now-c.heard >= electionTimeout {
			f.onConnectionLost(attempt, suspicion.Silent, "silent")
			return
		}
		f.watchSilence(attempt, c)
	})
}

// onConnectionLost passes a failure to the failure detector and schedules a reconnect.
// It ignores a failure of an earlier attempt.
func (f *link) onConnectionLost(attempt int, outcome suspicion.Outcome, why string) {
	if !f.isCurrent(attempt) {
		return
	}
	s := f.proc.node.sim
	f.attempt++
	uptime := time.Duration(0)
	if f.up {
		uptime = max(s.now-f.began, time.Nanosecond) // 0 would mean that no link was established
		f.post(func(r *role) { r.LinkIsLost() })
	}
	if f.conn != nil {
		f.heard = max(f.heard, f.conn.heard)
		f.conn.close()
		f.conn = nil
	}
	f.up = false
	f.delay = tracker.QueueDelay{}
	f.heartbeatSent = time.Time{}
	suspectReason := f.suspicion.Ended(outcome, why, uptime, f.proc.node.clockAt(f.heard), f.proc.node.clock())
	if suspectReason != "" {
		f.post(func(r *role) { r.LinkIsDead() })
	}
	f.scheduleReconnect()
}

// scheduleReconnect dials the leader after the failure detector's backoff delay, unless the current attempt
// has been superseded by then.
func (f *link) scheduleReconnect() {
	attempt := f.attempt
	delay := f.suspicion.Wait(f.proc.node.clock(), f.proc.node.sim.upTo)
	f.proc.after(max(time.Nanosecond, delay), func() {
		if f.isCurrent(attempt) {
			f.dialLeader()
		}
	})
}

// onFenced ends the link permanently, because a higher epoch exists.
func (f *link) onFenced(by record.Epoch) {
	f.proc.node.sim.tracef("%s: epoch %d of %s is fenced by %d", f.proc.node.id, f.epoch, f.leader, by)
	f.stop()
	f.post(func(r *role) { r.LinkIsDead() })
}

// checkEpoch reports whether a message's epoch is valid. If the epoch is too low, it drops the
// connection with the outcome ifStale. If a higher epoch exists, it ends the link.
func (f *link) checkEpoch(epoch record.Epoch, ifStale suspicion.Outcome) bool {
	sealed := f.proc.node.disk.sealed
	if f.proc.node.sim.cfg.Bug == BugNoRefusal {
		sealed = 0
	}
	verdict, newer := accept.CheckEpoch(epoch, f.epoch, sealed)
	switch verdict {
	case accept.Fenced:
		f.onFenced(newer)
		return false
	case accept.StaleEpoch:
		f.onConnectionLost(f.attempt, ifStale, "stale epoch")
		return false
	}
	return true
}

// handleMessage checks the epoch of a leader's message and passes the message to its handler. A refusal or
// a stale epoch drops the connection, and a higher epoch ends the link.
func (f *link) handleMessage(m message) {
	if f.ended {
		return
	}
	if !f.checkEpoch(f.epoch, suspicion.Refused) { // fails if this node has sealed a higher epoch
		return
	}
	if m.kind == kindRefuse {
		f.handleRefuse(m)
		return
	}
	ifStale := suspicion.Refused
	if m.kind == kindWelcome {
		ifStale = suspicion.NotLeader
	}
	if !f.checkEpoch(m.epoch, ifStale) {
		return
	}
	switch m.kind {
	case kindWelcome:
		f.handleWelcome()
	case kindPosition:
		f.handlePosition(m)
	case kindAppend:
		f.handleAppend(m)
	case kindSnapshot:
		f.handleSnapshot(m)
	case kindPartial:
		f.sendAck()
	case kindHeartbeat:
		f.handleHeartbeat(m)
	}
}

// handleHeartbeat answers a heartbeat, and wakes the election loop if the leader's report has changed.
func (f *link) handleHeartbeat(m message) {
	now := f.proc.node.clock()
	f.heartbeatSent = now.Add(-f.delay.Observe(m.sent, now))
	f.setCommit(m.commit)
	f.sendAck()
	if m.cannotServe != f.cannotServe {
		f.cannotServe = m.cannotServe
		f.post(func(*role) {})
	}
}

// handleRefuse ends the link if the refusal has a higher epoch, and otherwise drops the connection.
func (f *link) handleRefuse(m message) {
	switch {
	case m.epoch > f.epoch:
		f.onFenced(m.epoch)
	case m.refusal == refusedNotLeader:
		f.onConnectionLost(f.attempt, suspicion.NotLeader, "not the leader")
	default:
		f.proc.node.sim.tracef("%s: refused by %s: %d", f.proc.node.id, f.leader, m.refusal)
		f.onConnectionLost(f.attempt, suspicion.Refused, "refused")
	}
}

// handleWelcome seals the leader's epoch and then sends the state of the log.
func (f *link) handleWelcome() {
	attempt := f.attempt
	d := f.proc.node.disk
	attach := func() {
		if f.isCurrent(attempt) && f.conn != nil {
			f.conn.send(message{
				kind:          kindAttach,
				epoch:         f.epoch,
				node:          f.proc.node.id,
				incarnation:   d.incarnation,
				log:           d.divergeLog(),
				forceSnapshot: f.forceSnapshot,
			})
		}
	}
	if d.sealed >= f.epoch {
		attach()
		return
	}
	f.proc.writeSeal(f.epoch, func(ok bool) {
		if !f.isCurrent(attempt) {
			return
		}
		if !ok { // a higher epoch was sealed concurrently
			f.onFenced(d.sealed)
			return
		}
		attach()
	})
}

// handlePosition truncates the log to the leader's position and marks the link as up.
// An invalid position drops the connection. A truncation of committed entries is a fatal error.
func (f *link) handlePosition(m message) {
	d := f.proc.node.disk
	verdict, why := accept.CheckPosition(m.at, m.truncate, accept.Log{
		Start:   d.start,
		End:     d.end(),
		Commit:  min(f.commit, d.end()),
		Durable: f.proc.node.sim.cfg.Policy.Durable(),
	})
	switch verdict {
	case accept.ProtocolError:
		f.onConnectionLost(f.attempt, suspicion.Refused, why)
		return
	case accept.BelowCommit:
		f.proc.exitWithError(fmt.Sprintf("leader %s of epoch %d: %s", f.leader, f.epoch, why))
		return
	}
	if m.at < d.end() && f.proc.node.hang != nil {
		f.blockOnDisk(m)
		return
	}
	if m.at < d.end() {
		f.proc.node.sim.tracef("%s: truncates its log from %d to %d for %s of epoch %d",
			f.proc.node.id, d.end(), m.at, f.leader, f.epoch)
		f.proc.truncateTo(m.at)
	}
	f.up = true
	f.began = f.proc.node.sim.now
	f.heard = f.proc.node.sim.now
	f.suspicion.LinkUp(f.proc.node.clock())
	f.post(func(r *role) { r.LinkIsUp() })
	f.syncAt = m.leaderEnd
	f.checkSync()
	f.setCommit(m.commit)
	f.sendAck()
}

// handleSnapshot validates a snapshot. After a flush delay it ends the link and asks the role loop
// to install the snapshot. A superseded log is deleted instead if the snapshot does not fit beside it. That is the
// case on a full disk, and at random on other disks.
func (f *link) handleSnapshot(m message) {
	d := f.proc.node.disk
	verdict, why := accept.CheckSnapshot(m.at, accept.Log{
		Commit:  min(f.commit, d.end()),
		Durable: f.proc.node.sim.cfg.Policy.Durable(),
	})
	if verdict != accept.OK {
		f.proc.exitWithError(fmt.Sprintf("leader %s of epoch %d: %s", f.leader, f.epoch, why))
		return
	}
	attempt := f.attempt
	f.proc.afterDiskWrite(func() {
		if !f.isCurrent(attempt) {
			return
		}
		f.stop()
		n := f.proc.node
		superseded := accept.Superseded(m.start, accept.Log{Start: d.start, End: d.end()})
		if superseded && (n.isFull() || n.sim.chance(3, 4)) {
			f.onNoSpaceForSnapshot()
			return
		}
		f.post(func(r *role) { r.installSnapshot(f.epoch, m) })
	})
}

// onNoSpaceForSnapshot asks the role loop to delete the log. While random faults are injected, the node may
// crash during the deletion, or the leader may crash before it sends another snapshot.
func (f *link) onNoSpaceForSnapshot() {
	n := f.proc.node
	s := n.sim
	mayCrash := s.now < s.cfg.Faulty && (s.swarm.kill || s.swarm.power)
	kind := withoutPowerLoss
	if s.swarm.power {
		kind = withPowerLoss
	}
	if mayCrash && s.chance(1, 6) {
		n.recordDeletion()
		s.crashNode(n, kind)
		return
	}
	f.post((*role).deleteLog)
	if mayCrash && s.chance(1, 2) {
		s.crashNode(s.byID[f.leader], kind)
	}
}

// setCommit records the leader's commit position and applies the committed entries.
func (f *link) setCommit(commit record.Position) {
	f.commit = max(f.commit, commit)
	f.proc.applyUpTo(commit)
}

// handleAppend appends the entries if all of them continue the log.
// It then starts a flush and sends an ack. An invalid entry drops the connection.
func (f *link) handleAppend(m message) {
	if m.isLarge() && f.proc.node.isFull() {
		f.blockOnDisk(m)
		return
	}
	d := f.proc.node.disk
	end := d.end()
	epoch := d.lastEpoch()
	for _, e := range m.entries {
		verdict, why := accept.CheckBatch(e.at, e.epoch, end, epoch, f.epoch)
		if verdict != accept.OK {
			f.onConnectionLost(f.attempt, suspicion.Refused, why)
			return
		}
		end = e.end
		epoch = e.epoch
	}
	f.proc.node.sim.check.onAccept(f.proc.node, f.epoch)
	previousEpoch := d.lastEpoch()
	for _, e := range m.entries {
		f.proc.appendEntry(e)
	}
	if d.lastEpoch() != previousEpoch {
		f.post(func(*role) {}) // wake the election loop, which publishes the new epoch
	}
	f.setCommit(m.commit)
	f.proc.node.startFlush()
	f.sendAck()
	f.checkSync()
}

// blockOnDisk stops reading the connection, because the disk cannot execute m yet. It sends an ack and
// retries after each heartbeat interval.
func (f *link) blockOnDisk(m message) {
	attempt := f.attempt
	c := f.conn
	unread := []message{m}
	c.recv = func(m message) { unread = append(unread, m) }
	f.proc.after(heartbeat, func() {
		if !f.isCurrent(attempt) {
			return
		}
		f.sendAck()
		c.recv = f.handleMessage
		for _, m := range unread {
			if f.isCurrent(attempt) {
				c.recv(m) // the first call may block again
			}
		}
	})
}

// checkSync reports, once per connection, that the log has caught up.
func (f *link) checkSync() {
	catchingUp := f.syncAt != 0
	if catchingUp && f.proc.node.disk.end() >= f.syncAt {
		f.syncAt = 0
		f.post(func(r *role) { r.LinkIsInSync() })
	}
}

// sendAck reports the written and flushed positions to the leader if the link is up.
func (f *link) sendAck() {
	if !f.up || f.ended {
		return
	}
	d := f.proc.node.disk
	m := message{
		kind:     kindAck,
		epoch:    f.epoch,
		node:     f.proc.node.id,
		received: f.proc.node.writtenEnd(),
		partial:  f.conn.partial,
		flush:    d.flushEnd(),
	}
	if f.proc.node.sim.cfg.Bug == BugAckEarly {
		m.flush = m.received
	}
	f.conn.send(m)
}

// onFlush acknowledges the flush, or ends the link if this node has sealed a higher epoch.
func (f *link) onFlush() {
	if !f.up {
		return
	}
	valid := f.checkEpoch(f.epoch, suspicion.Refused) // only a higher seal invalidates the link's own epoch
	if valid {
		f.sendAck()
	}
}

func (p *process) appendEntry(e entry) {
	e = p.node.disk.appendEntry(e)
	p.highest = max(p.highest, e.end)
	p.node.sim.check.onAppend(p.node, e)
}

// readEntries returns consecutive intact entries and their end position, within a byte limit and a
// count limit. The first entry may exceed the byte limit.
func (d *disk) readEntries(from record.Position, maxBytes, maxEntries int) (entries []entry, end record.Position) {
	end = from
	for _, e := range d.log[d.entriesUpTo(from):] {
		tooLarge := len(entries) > 0 && int(e.end-from) > maxBytes
		if len(entries) == maxEntries || tooLarge || e.damaged {
			break
		}
		entries = append(entries, e)
		end = e.end
	}
	return slices.Clip(entries), end
}
