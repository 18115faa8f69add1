// Package stall decides whether a leader can serve. It has no clock and does no I/O: the caller passes
// periodic observations to a [Detector], and publishes its [Report]. The followers decide whether an
// election follows; see "Stalled leaders" in package election.
//
// A leader cannot serve in these cases:
//
//   - It accepts no clients, for example because it can open no file.
//   - Its disk hangs or is full, and has delayed the commits for one election timeout. A disk fault that
//     delays no commit counts after ten election timeouts.
//   - Work waits, and nothing has advanced for the stall [Limit].
//   - A record has missed its deadline, although its bytes still arrive. That lasts until a record meets its
//     deadline, or the whole log is committed.
//   - Its disk has no space for producers, and it cannot transfer its leadership.
//
// The detector follows one uncommitted record at a time. The log advances if the commit position moves,
// or if a part of that record reaches the last follower that its commit needs. A new connection or a
// heartbeat is not progress. While the log is committed, clients advance if one of them gets a receipt,
// or if a busy applier completes a step.
//
// An idle leader and a slow leader can serve. A disk shows no progress during a large write, so that
// write extends the time limits by its [WriteTime]. The wait for a quorum is extended by the time that
// a connection needs on a slow link.
package stall

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"baton/store/record"
)

const (
	// minWriteRate is the rate, in bytes per second, of the slowest disk or link that counts as working.
	minWriteRate = 4 << 20
	// The stall limit is limitTimeouts election timeouts, and at least minLimit.
	limitTimeouts = 2
	minLimit      = 4 * time.Second
	// idleDiskTimeouts is the time limit, in election timeouts, for a disk fault that delays no commit.
	idleDiskTimeouts = 10
	// quietPeriod is how long a leader must be quiet to count as stable without a confirmed send.
	quietPeriod = 10 * time.Second
)

// WriteTime returns how long a slow but working disk or link may take for a number of bytes.
func WriteTime(bytes record.Position) time.Duration {
	return time.Duration(float64(bytes) / minWriteRate * float64(time.Second))
}

// ConnectTime returns how long the network delays a follower that learns of a new leader and connects to it. The
// arguments are the round-trip times to the leader and to ZooKeeper.
func ConnectTime(link, zooKeeper time.Duration) time.Duration {
	const (
		zooKeeperRoundTrips = 3 // the leader writes its address, and the follower reads it
		linkRoundTrips      = 6 // TCP, TLS, two for the handshake, the attach and the first ack
	)
	return zooKeeperRoundTrips*zooKeeper + linkRoundTrips*link
}

// Limit returns the stall limit: how long work may wait without progress.
func Limit(electionTimeout time.Duration) time.Duration {
	return max(limitTimeouts*electionTimeout, minLimit)
}

// Interval returns the period at which the caller must call [Detector.Observe].
func Interval(electionTimeout time.Duration) time.Duration {
	return min(electionTimeout, minLimit/limitTimeouts) / 8
}

// Observation is the state of a leader at one moment. The zero value describes an idle leader.
type Observation struct {
	Commit, Flush, Append record.Position // positions in the leader's log
	Proposed              record.Position // bytes of the uncommitted proposals, including those that wait for space in the log
	Required              int             // number of followers whose acks a commit needs
	Followers             []Follower      // the connected voters
	// ConnectTime is the result of the function [ConnectTime] for the slowest follower.
	ConnectTime time.Duration

	// ClientWaits is true if an accepted send has no receipt yet.
	ClientWaits bool
	// ClientProgress changes when a send is confirmed, or when the send that has waited longest ends.
	ClientProgress uint64
	// Confirmed is true if this leader has confirmed a send.
	Confirmed bool

	// ApplyTime is how long the applier has been busy with its current records; 0 if it is idle.
	ApplyTime time.Duration
	// ApplySteps changes whenever the applier completes a step, also within one batch.
	ApplySteps uint64

	// NoClients says why the leader accepts no clients, or is "".
	NoClients string
	// DiskFault says that the disk hangs or is full, or is "". DiskFaultTime is how long that has lasted.
	DiskFault     string
	DiskFaultTime time.Duration
	// NoSpace is true if the disk has no space for producers, and the leader lacks ZooKeeper for a transfer.
	NoSpace bool
}

func (o Observation) uncommitted() bool { return o.Commit < o.Append }

func (o Observation) hasQuorum() bool { return len(o.Followers) >= o.Required }

// Follower is the leader's view of a connected voter. Received and Flushed are 0 until the first ack
// of a connection. Received includes the part of a frame that has reached the follower.
type Follower struct {
	Node                    string
	Sent, Received, Flushed record.Position
	Snapshot                bool // Received is the position that a snapshot transfer has reached
}

// Report is the result of an observation. The zero value describes a new leader that can serve.
type Report struct {
	// Reason says why the leader cannot serve, in a sentence that names the node. It is "" if the leader
	// can serve. It contains no running time, so that it does not change with every observation.
	Reason string
	// Stalled is how long work has waited without progress, less the time allowed for a large write or a connection.
	// For a record that has missed its deadline, it is how long that record has waited.
	Stalled time.Duration
	// Blocked is true if the leader accepts no clients, or if Stalled has reached the stall limit or the
	// quorum timeout. A leader with a slow disk can have a Reason without being blocked.
	Blocked bool
	// Stable is true once the leader has confirmed a send or has been quiet for 10 s. A leader is quiet
	// if it has no fault, a quorum is connected, and nothing waits for longer than an election timeout.
	Stable bool
}

// Config configures a [Detector]. All fields are required.
type Config struct {
	Node            string // ID of the leader
	ElectionTimeout time.Duration
	QuorumTimeout   time.Duration // time after which a send fails; a deadline is never shorter
}

// Detector observes one leadership. It is not safe for concurrent use.
type Detector struct {
	cfg  Config
	at   time.Time   // time of the last observation
	last Observation // the last observation, without its followers

	received     map[transfer]record.Position // highest position that each transfer has reached
	sample       sample
	log, clients wait

	quiet  time.Duration // how long the leader has been quiet
	stable bool
}

// A transfer is the log or the snapshot that one follower receives, across all its connections.
type transfer struct {
	node     string
	snapshot bool
}

// A sample is the uncommitted record whose deadline the detector checks.
type sample struct {
	end         record.Position
	followsLate bool // the previous sample has missed its deadline, and this record has waited behind it
	wait
}

// A wait is a time without progress.
type wait struct {
	elapsed   time.Duration
	allowance time.Duration // the most time that pending bytes or a new connection needed during elapsed
}

// extend adds time to the wait, during which the given bytes were pending.
func (w *wait) extend(elapsed time.Duration, pending record.Position) {
	w.elapsed += elapsed
	w.allowance = max(w.allowance, WriteTime(pending))
}

// excess returns the part of the wait that the allowance does not explain.
func (w wait) excess() time.Duration { return max(w.elapsed-w.allowance, 0) }

// NewDetector returns the detector for a new leadership.
func NewDetector(cfg Config) *Detector {
	return &Detector{cfg: cfg, received: map[transfer]record.Position{}}
}

// Observe records an observation and returns the report. A gap of more than two [Interval] periods
// counts as two, because a process that did not run could not make progress.
func (d *Detector) Observe(now time.Time, o Observation) Report {
	var elapsed time.Duration
	if !d.at.IsZero() {
		elapsed = min(now.Sub(d.at), 2*Interval(d.cfg.ElectionTimeout))
	}
	d.observeLog(o, elapsed)
	d.observeClients(o, elapsed)
	d.observeQuiet(o, elapsed)
	d.at = now
	d.last = o
	d.last.Followers = nil

	report := Report{Stalled: d.clients.excess(), Stable: d.stable}
	if o.uncommitted() {
		report.Stalled = d.log.excess()
	}
	report.Reason = d.reason(o, report.Stalled)
	if d.missedDeadline() {
		report.Stalled = max(report.Stalled, d.sample.elapsed)
	}
	report.Blocked = o.NoClients != "" || report.Stalled >= min(Limit(d.cfg.ElectionTimeout), d.cfg.QuorumTimeout)
	return report
}

// reason returns why the leader cannot serve, or "".
func (d *Detector) reason(o Observation, stalled time.Duration) string {
	timeout := d.cfg.ElectionTimeout
	diskDelaysCommits := o.DiskFaultTime >= timeout && d.log.elapsed >= timeout
	limit := Limit(timeout)
	switch {
	case o.NoClients != "":
		return o.NoClients
	case diskDelaysCommits || o.DiskFaultTime >= idleDiskTimeouts*timeout:
		return o.DiskFault
	case stalled >= limit:
		return fmt.Sprintf("%s has made no progress for %s: %s", d.cfg.Node, limit, describeStall(o))
	case d.missedDeadline() || d.sample.followsLate:
		return d.cfg.Node + " replicates too slowly: a record was not committed before its send failed"
	case o.NoSpace:
		return NoSpaceReason(d.cfg.Node)
	}
	return ""
}

// NoSpaceReason returns the Report.Reason of a leader whose only fault is Observation.NoSpace.
// Followers compare a report with it, so the text is part of the protocol.
func NoSpaceReason(node string) string { return "the disk of " + node + " has no space for producers" }

// describeStall returns the symptom of a leader that makes no progress.
func describeStall(o Observation) string {
	switch {
	case !o.uncommitted():
		return "its log is committed, but clients receive no receipts"
	case !o.hasQuorum():
		return "too few members are connected to it"
	}
	return "its records are not committed, although enough members are connected to it"
}

// missedDeadline reports whether the sampled record has waited for the quorum timeout, and for the stall
// limit plus the time that its bytes need.
func (d *Detector) missedDeadline() bool {
	return d.sample.elapsed >= d.cfg.QuorumTimeout && d.sample.excess() >= Limit(d.cfg.ElectionTimeout)
}

// observeLog updates the wait of the log and of the sampled record.
func (d *Detector) observeLog(o Observation, elapsed time.Duration) {
	needed, found := d.observeFollowers(o)
	arrives := found && needed.from < min(needed.to, d.sample.end)
	if arrives || o.Commit != d.last.Commit || !d.last.uncommitted() {
		d.log = wait{}
	} else {
		d.log.extend(elapsed, largestPendingWrite(o))
		if !o.hasQuorum() {
			d.log.allowance = max(d.log.allowance, o.ConnectTime)
		}
	}

	switch {
	case o.Commit >= d.sample.end:
		d.sample = sample{end: o.Append, followsLate: d.missedDeadline() && o.uncommitted()}
	case o.hasQuorum() && !needed.snapshot: // an election would restart the snapshot
		missingFrom := o.Commit
		if needed.to > 0 { // a follower that catches up also needs committed records
			missingFrom = min(missingFrom, needed.to)
		}
		d.sample.extend(elapsed, d.sample.end-missingFrom)
	}
}

// An advance holds the positions of a transfer at two consecutive observations.
type advance struct {
	transfer
	from, to record.Position
}

// observeFollowers records the followers' positions, and returns the advance of the last follower that
// the next commit needs. found is false if too few followers are connected, or if none is needed.
func (d *Detector) observeFollowers(o Observation) (needed advance, found bool) {
	var advances []advance
	for _, f := range o.Followers {
		t := transfer{node: f.Node, snapshot: f.Snapshot}
		a := advance{transfer: t, from: d.received[t], to: max(d.received[t], f.Received)}
		d.received[t] = a.to
		advances = append(advances, a)
	}
	if o.Required == 0 || !o.hasQuorum() {
		return advance{}, false
	}
	slices.SortFunc(advances, func(a, b advance) int {
		return cmp.Or(cmp.Compare(b.to, a.to), cmp.Compare(b.from, a.from))
	})
	return advances[o.Required-1], true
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

// observeClients updates the wait of the clients. It counts only the time in which the log is committed,
// because observeLog covers the rest. An applier that finishes within an interval delays no client, so
// its steps are not progress.
func (d *Detector) observeClients(o Observation, elapsed time.Duration) {
	applies := o.ApplyTime >= Interval(d.cfg.ElectionTimeout) && o.ApplySteps != d.last.ApplySteps
	switch {
	case !o.ClientWaits || applies || o.ClientProgress != d.last.ClientProgress:
		d.clients = wait{}
	case !o.uncommitted():
		d.clients.extend(elapsed, o.Proposed)
	}
}

// observeQuiet measures how long the leader has been quiet, and updates d.stable.
func (d *Detector) observeQuiet(o Observation, elapsed time.Duration) {
	longestWait := max(d.log.elapsed, d.sample.elapsed, d.clients.elapsed, o.DiskFaultTime)
	if o.hasQuorum() && o.NoClients == "" && longestWait < d.cfg.ElectionTimeout {
		d.quiet += elapsed
	} else {
		d.quiet = 0
	}
	d.stable = d.stable || o.Confirmed || d.quiet >= quietPeriod
}
