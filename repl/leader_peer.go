package repl

import (
	"time"

	"baton/repl/internal/pace"
	"baton/repl/internal/tally"
	"baton/repl/tracker"
	"baton/store/record"
)

// peer is the leader's state for one follower, across all its sessions. It is guarded by Leader.mu.
type peer struct {
	tally.Peer
	prog     *tracker.Follower // shorthand for &Peer.Prog
	outgoing *snapshotSender   // snapshot being sent, or nil
	session  *session          // newest session; nil while disconnected
	remote   string
	applied  record.Position
	capacity int64 // see FollowerStatus.Capacity
	full     fullReports
	rtt      time.Duration // latest round-trip time from an append to its ack
	answered time.Time     // see FollowerStatus.Answered
	echoed   time.Time     // see FollowerStatus.Echoed
	state    tracker.State // state at the last call of updatePeer

	// base is the position from which the newest session replicates, or that its snapshot has reached.
	// It is nil while the follower's position is unknown.
	base *record.Position
	// snapshotFrom is the position at which the current catch-up began with a snapshot, or nil.
	snapshotFrom *record.Position

	backlogged time.Time       // time of the last ack with wire.Ack.Backlogged
	trend      pace.Trend      // progress of the current catch-up
	trendFrom  record.Position // position at which that catch-up began
}

// lag returns the distance in bytes from the follower's last known position to the given end of the
// log. The result known is false until the follower has connected to this leader. The caller must hold
// Leader.mu.
func (p *peer) lag(end record.Position) (bytes uint64, known bool) {
	base := p.base
	if snapshot := p.outgoing; snapshot != nil {
		base = &snapshot.at
	}
	if base == nil {
		return 0, false
	}
	reached := max(*base, p.prog.Match())
	return uint64(end - min(end, reached)), true
}

// addPeer returns the node's peer, creating it if necessary. The leader's own node is not added to
// the peer list. The caller must hold mu, except during construction.
func (l *Leader) addPeer(node string) *peer {
	p := l.mu.peers[node]
	if p == nil {
		p = &peer{Peer: tally.New(l.cfg.Tracker, l.cfg.Now())}
		p.prog = &p.Prog
		if node != l.cfg.Identity.Node {
			l.mu.peers[node] = p
		}
	}
	return p
}

// commitRule returns the current commit rule. The caller must hold mu.
func (l *Leader) commitRule() tally.Rule {
	return tally.Rule{
		Policy:     l.cfg.Policy,
		Membership: l.mu.membership,
		Leader:     l.cfg.Identity.Node,
		EpochEnd:   l.epochEnd,
	}
}

// updatePeer updates a follower's state and checks whether a learner has caught up. The caller must
// hold mu, and must run the returned callbacks after releasing it.
func (l *Leader) updatePeer(node string, p *peer, end record.Position, now time.Time) (events []func()) {
	p.prog.Tick(end, now)
	if state := p.prog.State(); state != p.state {
		p.state = state
		if state == tracker.InSync {
			p.snapshotFrom = nil
			if notify := l.cfg.Listener.FollowerInSync; notify != nil {
				events = append(events, func() { notify(node) })
			}
		}
	}

	leader := tally.LeaderState{
		Commit:         l.Commit(),
		EpochEnd:       l.epochEnd,
		RequiresQuorum: l.cfg.Policy.RequiresQuorum(),
	}
	if !p.LearnerCaughtUp(leader, now) {
		return events
	}
	incarnation := p.Incarnation
	l.cfg.Logger.Debug("learner caught up", keyFollower, node, "incarnation", incarnation, keyPosition, p.prog.Flushed())
	if notify := l.cfg.Listener.LearnerCaughtUp; notify != nil {
		events = append(events, func() { notify(node, incarnation) })
	}
	return events
}

// fullReports is a series of reports in which a follower has a full disk and the same log end.
type fullReports struct {
	end         record.Position
	first, last time.Time
}

// add records a report of the follower.
func (r *fullReports) add(diskFull bool, end record.Position, now time.Time) {
	switch {
	case !diskFull:
		*r = fullReports{}
	case r.first.IsZero() || end != r.end:
		*r = fullReports{end: end, first: now, last: now}
	default:
		r.last = now
	}
}

// persists reports whether the follower still runs, and has had the time to free space by its own retention.
func (r *fullReports) persists(now time.Time) bool {
	const minDuration = 2 * time.Second
	const maxAge = 5 * time.Second // exceeds the delay between two connection attempts
	return r.last.Sub(r.first) >= minDuration && now.Sub(r.last) < maxAge
}
