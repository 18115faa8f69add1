// Package stall detects a leader that makes no progress, whatever the cause. It has no clock and does
// no I/O: the caller passes periodic observations to a [Detector].
//
// A leader is stalled in one of two ways:
//
//   - Its log has uncommitted records, the commit position does not advance, and no follower that the
//     commit needs receives new data. A new connection or a heartbeat is not progress.
//   - Its log is committed, a client waits for a receipt, and no client gets one.
//
// An idle leader and a slow leader are not stalled. A disk shows no progress during a large
// write, so that write extends the time limit by its [WriteTime].
package stall

import (
	"time"

	"baton/store/record"
)

const (
	// minWriteRate is the rate, in bytes per second, of the slowest disk or link that counts as working.
	minWriteRate = 4 << 20
	// The time limit for a stall is limitTimeouts election timeouts, and at least minLimit.
	limitTimeouts = 2
	minLimit      = 4 * time.Second
	// maxDoublings bounds the backoff.
	maxDoublings = 3
)

// WriteTime returns how long a slow but working disk or link may take for a number of bytes.
func WriteTime(bytes record.Position) time.Duration {
	return time.Duration(float64(bytes) / minWriteRate * float64(time.Second))
}

// Limit returns how long a leader may be stalled before it is replaced. stalls is the number of earlier
// leaders that have stalled since a send was last confirmed. From the second one on, each doubles the
// limit, up to [MaxLimit].
func Limit(electionTimeout time.Duration, stalls int) time.Duration {
	doublings := min(max(stalls-1, 0), maxDoublings)
	return max(limitTimeouts*electionTimeout, minLimit) << doublings
}

// MaxLimit returns the highest result of [Limit], which is eight times the lowest.
func MaxLimit(electionTimeout time.Duration) time.Duration {
	return Limit(electionTimeout, 0) << maxDoublings
}

// Observation is the state of a leader at one moment. The zero value describes an idle leader.
type Observation struct {
	Commit, Flush, Append record.Position // positions in the leader's log
	Proposed              record.Position // bytes of the uncommitted proposals, including those that wait for space in the log
	Required              int             // number of followers whose acks a commit needs
	Followers             []Follower      // the connected voters

	// ClientWaits is true if an accepted send has no receipt yet.
	ClientWaits bool
	// ClientProgress changes when a send is confirmed, or when the send that has waited longest ends.
	ClientProgress uint64
}

// Uncommitted reports whether the leader's log has records that are not committed.
func (o Observation) Uncommitted() bool { return o.Commit < o.Append }

// Follower is the leader's view of a connected voter. Received and Flushed are 0 until the first ack
// of a connection. Received includes the part of a frame that has reached the follower.
type Follower struct {
	Node                    string
	Sent, Received, Flushed record.Position
	Snapshot                bool // Received is the position that a snapshot transfer has reached
	Backlogged              bool // the follower accepts no data until its index has caught up
}

// Detector measures how long one leadership has been stalled. It is not safe for concurrent use.
type Detector struct {
	maxGap time.Duration
	at     time.Time // time of the last observation

	commit       record.Position
	received     map[transfer]record.Position // highest position that each transfer has reached
	logStall     time.Duration
	logAllowance time.Duration // time for the largest write that was pending during logStall

	clientProgress  uint64
	clientStall     time.Duration
	clientAllowance time.Duration // time for the most data that waited for space during clientStall
}

// A transfer is the log or the snapshot that one follower receives, across all its connections.
type transfer struct {
	node     string
	snapshot bool
}

// NewDetector returns a detector that the caller invokes at least once per interval. A longer gap counts
// as two intervals, because a process that did not run could not make progress.
func NewDetector(interval time.Duration) *Detector {
	return &Detector{
		maxGap:   2 * interval,
		received: map[transfer]record.Position{},
	}
}

// Observe records an observation, and returns how long the leader has been stalled. The result excludes
// the time allowed for a pending write. It also excludes the time in which the leader was not replaceable,
// so that followers that return from an outage have the whole time limit to reconnect.
func (d *Detector) Observe(now time.Time, o Observation, replaceable bool) time.Duration {
	var elapsed time.Duration
	if replaceable && !d.at.IsZero() {
		elapsed = min(now.Sub(d.at), d.maxGap)
	}
	d.at = now
	d.observeLog(o, elapsed)
	d.observeClients(o, elapsed)
	if o.Uncommitted() {
		return max(d.logStall-d.logAllowance, 0)
	}
	return max(d.clientStall-d.clientAllowance, 0)
}

// observeLog adds elapsed to the stall time of the log, or resets it after progress or when the log is
// committed.
// It also raises the time allowed for the largest pending write.
func (d *Detector) observeLog(o Observation, elapsed time.Duration) {
	followersAdvanced := d.observeFollowers(o)
	commitAdvanced := o.Commit != d.commit
	d.commit = o.Commit
	if commitAdvanced || followersAdvanced || !o.Uncommitted() {
		d.logStall = 0
		d.logAllowance = 0
	} else {
		d.logStall += elapsed
	}
	d.logAllowance = max(d.logAllowance, WriteTime(largestPendingWrite(o)))
}

// observeFollowers records the followers' positions, and reports whether a follower that the next
// commit needs has received new data. The commit does not need a follower if enough others are ahead
// of it.
func (d *Detector) observeFollowers(o Observation) (progress bool) {
	var advanced []Follower
	for _, f := range o.Followers {
		t := transfer{node: f.Node, snapshot: f.Snapshot}
		if f.Received > d.received[t] {
			d.received[t] = f.Received
			advanced = append(advanced, f)
		}
	}
	for _, f := range advanced {
		ahead := 0
		for _, other := range o.Followers {
			if d.received[transfer{node: other.Node, snapshot: other.Snapshot}] > f.Received {
				ahead++
			}
		}
		if ahead < o.Required {
			return true
		}
	}
	return false
}

// largestPendingWrite returns the most bytes that one replica has been given but has not flushed.
func largestPendingWrite(o Observation) record.Position {
	bytes := o.Append - min(o.Flush, o.Append)
	for _, f := range o.Followers {
		hasAcked := f.Flushed > 0
		if hasAcked && f.Sent > f.Flushed {
			bytes = max(bytes, f.Sent-f.Flushed)
		}
	}
	return bytes
}

// observeClients adds elapsed to the stall time of the clients, or resets it after progress or when no
// client waits. It counts only the time in which the log is committed, because observeLog covers the rest.
func (d *Detector) observeClients(o Observation, elapsed time.Duration) {
	clientsAdvanced := o.ClientProgress != d.clientProgress
	logCommitted := !o.Uncommitted()
	switch {
	case !o.ClientWaits || clientsAdvanced:
		d.clientStall = 0
		d.clientAllowance = 0
	case logCommitted:
		d.clientStall += elapsed
		d.clientAllowance = max(d.clientAllowance, WriteTime(o.Proposed))
	}
	d.clientProgress = o.ClientProgress
}
