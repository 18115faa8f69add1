// Package health decides when an unhealthy leader should step down. It does no I/O: the node passes
// periodic observations to an [Evaluator] and carries out the verdict.
//
// The rules cover a stalled disk, a full disk and a network partition that isolates the leader. A
// failover disrupts clients, so a disk problem causes one only if the other members form a healthy
// quorum. Time during which the process was not scheduled is not counted. The time limit for a disk
// operation is ten times as long unless commits wait for it, and it grows with the data to flush.
// Package stall covers a leader that makes no progress for other reasons.
//
// These are the rules and their verdicts:
//
//   - Stalled disk: a disk call has lasted one election timeout. The leader disconnects its clients and
//     followers at once. The role loop steps down when it can.
//   - Full disk: the log has had no space for messages for one election timeout. The leader transfers
//     leadership. If it cannot write accepted records, the disk counts as stalled. A full disk is healthy
//     again after ten election timeouts with free space.
//   - Isolation: no quorum of followers is connected, and a ZooKeeper write fails. The leader closes the
//     client ports until a quorum returns, but remains the leader.
//
// A leader without a quorum keeps its client connections while it can reach ZooKeeper, because ZooKeeper
// would notify it of any new election. Sends fail after --quorum-timeout.
package health

import (
	"time"

	"baton/repl/stall"
	"baton/store/record"
)

// Observation is the state of a node at one moment. A follower sets only the first three fields.
type Observation struct {
	Call      uint64          // ID of the oldest pending disk operation; 0 if there is none
	Full      bool            // the disk has no space for messages
	Unflushed record.Position // bytes of the log that are not on disk yet

	Leads          bool
	Quorum         int  // number of members that form a quorum
	Superseded     bool // ZooKeeper shows a later epoch
	Commit, Append record.Position
	Peers          []Peer    // the leader's followers
	Confirmed      time.Time // start of the last successful ZooKeeper probe
}

// Peer is the leader's view of a follower.
type Peer struct {
	Node          string
	Healthy       bool            // the follower is registered in ZooKeeper and reports no problem
	Attached      bool            // the follower is a voter and is connected to this leader
	Sent, Flushed record.Position // log positions of an attached follower; Flushed is 0 before its first acknowledgement
}

// Verdict holds the disk's condition and the actions that the node must take.
type Verdict struct {
	// Stalled is how long the same disk operation has been pending, less the time that a slow disk needs
	// for the unflushed data.
	Stalled time.Duration
	Full    bool // the disk has been full for a sustained period

	Resign     bool   // stop leading at once
	TransferTo string // transfer leadership to this node; empty for no transfer
	// ProbeZooKeeper asks the node to check that ZooKeeper accepts a write. It is set while the
	// leader has no quorum.
	ProbeZooKeeper bool
	// Suspend asks the node to disconnect its clients until the quorum is restored. The leader is
	// isolated, so another leader may have been elected.
	Suspend bool
}

// Evaluator applies the health rules to a series of observations. It is not safe for concurrent
// use.
type Evaluator struct {
	timeout time.Duration // election timeout
	at      time.Time     // time of the last observation

	call      uint64
	stalled   streak        // how long the oldest disk operation has been pending
	allowance time.Duration // time for the most data that was unflushed during that operation
	full      streak
	hasSpace  streak // how long the disk has had free space
	isFull    bool

	commit       progress            // commit position while this node leads
	commitWait   streak              // how long records have waited for the commit position to advance
	flushed      map[string]progress // flushed position of each follower
	quorumLostAt time.Time           // when the quorum was lost; zero while there is one
}

// streak measures how long a condition has held without interruption.
type streak struct{ duration time.Duration }

// add extends the streak if the condition holds, and resets it otherwise.
func (s *streak) add(holds bool, elapsed time.Duration) {
	if holds {
		s.duration += elapsed
	} else {
		s.duration = 0
	}
}

// progress tracks a position and how long it has been unchanged.
type progress struct {
	at        record.Position
	unchanged streak
}

func (p *progress) update(at record.Position, d time.Duration) {
	p.unchanged.add(at == p.at, d)
	p.at = at
}

// New returns an evaluator whose time limits are multiples of the election timeout. A problem must
// last about one election timeout to cause an action.
func New(electionTimeout time.Duration) *Evaluator {
	return &Evaluator{timeout: electionTimeout, flushed: map[string]progress{}}
}

// Interval returns the period at which the node should call Evaluate.
func (e *Evaluator) Interval() time.Duration { return e.timeout / 8 }

const (
	slowDiskTimeouts = 10 // time limit for a disk operation that delays no commit, in election timeouts
	recoveryTimeouts = 10 // how long a full disk must have free space again, in election timeouts
)

// Evaluate records an observation with its time, and returns the verdict. The disk counts as full after
// half an election timeout without space, and as healthy again after recoveryTimeouts with space. Only the
// verdict for a leader contains actions.
func (e *Evaluator) Evaluate(now time.Time, obs Observation) Verdict {
	elapsed := e.elapsedRunning(now)
	e.trackStall(obs, elapsed)
	e.trackSpace(obs, elapsed)
	v := Verdict{Stalled: max(e.stalled.duration-e.allowance, 0), Full: e.isFull}
	if !obs.Leads {
		e.commitWait = streak{}
		e.quorumLostAt = time.Time{}
		e.commit = progress{}
		e.flushed = map[string]progress{}
		return v
	}
	e.trackPositions(obs, elapsed)
	e.checkDisk(obs, &v)
	e.checkPartition(now, obs, &v)
	return v
}

// trackSpace updates e.isFull once the disk has been full, or has had space, for long enough.
func (e *Evaluator) trackSpace(obs Observation, elapsed time.Duration) {
	e.full.add(obs.Full, elapsed)
	e.hasSpace.add(!obs.Full, elapsed)
	if e.full.duration >= e.timeout/2 {
		e.isFull = true
	} else if e.hasSpace.duration >= recoveryTimeouts*e.timeout {
		e.isFull = false
	}
}

// trackStall measures how long the same disk call has been pending. It also sets e.allowance, the time
// that the call may need for the unflushed bytes.
func (e *Evaluator) trackStall(obs Observation, elapsed time.Duration) {
	sameCall := obs.Call != 0 && obs.Call == e.call
	e.call = obs.Call
	e.stalled.add(sameCall, elapsed)
	if !sameCall {
		e.allowance = 0
	}
	e.allowance = max(e.allowance, stall.WriteTime(obs.Unflushed))
}

// elapsedRunning records the time of an observation, and returns the time since the last one, capped at
// two intervals. A process that was stopped or starved of CPU cannot know whether the disk made progress.
func (e *Evaluator) elapsedRunning(now time.Time) time.Duration {
	d := now.Sub(e.at)
	if e.at.IsZero() {
		d = 0
	}
	e.at = now
	return min(d, 2*e.Interval())
}

// trackPositions updates how long the commit position and each follower's flushed position have
// been unchanged.
func (e *Evaluator) trackPositions(obs Observation, elapsed time.Duration) {
	e.commit.update(obs.Commit, elapsed)
	hasUncommitted := obs.Append > obs.Commit
	commitUnchanged := e.commit.unchanged.duration > 0
	e.commitWait.add(hasUncommitted && commitUnchanged, elapsed)
	for _, peer := range obs.Peers {
		p := e.flushed[peer.Node]
		if peer.Flushed == 0 { // the follower has sent no acknowledgement on this connection
			peer.Flushed = p.at
		}
		p.update(peer.Flushed, elapsed)
		e.flushed[peer.Node] = p
	}
}

// isStuck reports whether a position has not advanced for an election timeout.
func (e *Evaluator) isStuck(p progress) bool { return p.unchanged.duration >= e.timeout }

// checkDisk sets v.Resign or v.TransferTo for a leader whose disk is stalled or full.
func (e *Evaluator) checkDisk(obs Observation, v *Verdict) {
	if obs.Superseded && e.stalled.duration >= e.timeout {
		v.Resign = true // the role loop would step down, but it is blocked on the disk
		return
	}
	commitStuck := e.isStuck(e.commit)
	healthy, successor := e.countHealthyPeers(obs, commitStuck)
	if healthy < obs.Quorum {
		return // the other members could not serve without this node
	}
	stallLimit := e.timeout
	delaysCommits := e.commitWait.duration >= e.timeout
	if !delaysCommits {
		stallLimit *= slowDiskTimeouts
	}
	staysFull := e.full.duration >= e.timeout
	switch {
	case v.Stalled >= stallLimit:
		v.Resign = true
	case staysFull && commitStuck && obs.Append > obs.Commit:
		v.Resign = true // the leader cannot even write the records that it has accepted
	case staysFull:
		v.TransferTo = successor
	}
}

// countHealthyPeers counts the followers that could serve without this node, and returns one that
// could take over. A follower qualifies if it has flushed everything sent to it, or is making
// progress. A disconnected follower counts only while commits are stalled, because this node's disk
// may be blocking the connection.
func (e *Evaluator) countHealthyPeers(obs Observation, commitStuck bool) (count int, successor string) {
	for _, peer := range obs.Peers {
		if !peer.Healthy {
			continue
		}
		if !peer.Attached {
			if commitStuck {
				count++
			}
			continue
		}
		keepsUp := peer.Flushed >= peer.Sent || !e.isStuck(e.flushed[peer.Node])
		if !keepsUp {
			continue
		}
		count++
		if successor == "" {
			successor = peer.Node
		}
	}
	return count, successor
}

// checkPartition updates the verdict for a leader without a quorum. Clients stay connected as long
// as ZooKeeper accepts this node's writes, because ZooKeeper would then notify the node of a new
// leader.
func (e *Evaluator) checkPartition(now time.Time, obs Observation, v *Verdict) {
	connected := 1 // the leader
	for _, peer := range obs.Peers {
		if peer.Attached {
			connected++
		}
	}
	if connected >= obs.Quorum {
		e.quorumLostAt = time.Time{}
		return
	}
	if e.quorumLostAt.IsZero() {
		e.quorumLostAt = now
	}
	v.ProbeZooKeeper = true
	limit := e.timeout / 2
	since := e.quorumLostAt
	if obs.Confirmed.After(since) {
		since = obs.Confirmed
		limit += e.timeout // allow for the time between two probes
	}
	v.Suspend = now.Sub(since) >= limit
}
