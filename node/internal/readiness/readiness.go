// Package readiness decides whether a node is ready, which GET /readyz reports. If a cluster has at least
// three members, and all are ready, any one of them can stop without blocking clients for longer than a failover.
//
// The package does no I/O and reads no clock.
//
// # Lag
//
// A ready follower must be able to replace any other follower in the quorum at once. The lag is a time: the
// age of the newest commit position that the follower has flushed and applied. A limit in bytes would be
// too strict on a fast link and too lax on a slow one. Under overload, the time to catch up can far exceed
// the lag. A follower that lacks more than 4 MiB is therefore ready only up to a lag of 1 s, instead of 2 s.
//
// The follower measures its own lag. Its knowledge of the commit position can be stale, because heartbeats
// queue behind log data. tracker.QueueDelay estimates that delay from the leader's timestamps, and the
// delay counts as lag. Log data has no timestamp, so its arrival does not show that the follower is current.
//
// # Reachability
//
// Any follower can become the next leader, so the others must be able to connect to it. Each node probes
// every other node once a second; see package prober. The sender and the receiver both see a successful
// probe, so they exchange no result. [PathTracker] holds the rules:
//
//   - Only the leader and its connected followers count. The leader lists them in each heartbeat. A member
//     that is down or partitioned therefore makes no other node unready. ZooKeeper supplies only the
//     addresses, because it can list a dead process for a whole session timeout.
//   - A follower that has connected waits for both directions. Afterwards, only the probes that it receives
//     count. A restarted node therefore holds up a rollout, and its peers stay ready.
//   - A leader stays ready, because no member has to reach it after it has stopped.
//
// Publishing the node's IP address would avoid only the wait for DNS. Behind NAT or a Service, that address
// can be unreachable or belong to another host, and it would not reveal a firewall.
package readiness

import (
	"time"

	"baton/node/adminapi"
	"baton/store/record"
)

// A follower becomes ready at a lag of readyLag or less, and stays ready up to unreadyLag. The
// difference prevents flapping under load. It does not apply to a follower that lacks more than
// largeBacklog bytes, because a slow link can need much longer than the lag to transfer them.
const (
	readyLag     = time.Second
	unreadyLag   = 2 * time.Second
	largeBacklog = 4 << 20
)

// lagResolution is the minimum time between two leader states that a Tracker stores.
const lagResolution = 50 * time.Millisecond

// zooKeeperGrace is how long a follower stays ready without ZooKeeper. It covers a reconnect to
// another ZooKeeper server.
const zooKeeperGrace = 4 * time.Second

// Sample is the replication progress of a node at one moment.
type Sample struct {
	// Connected is the time at which the current connection to the leader was established. It is zero
	// if there is none, or if the follower lacks records that the leader had at that time.
	Connected time.Time
	// LeaderCommit is at least the commit position that the leader had at LeaderTime, by the follower's clock.
	LeaderCommit record.Position
	LeaderTime   time.Time
	Local        record.Position // the lower of the flushed and the applied position
	ZooKeeper    bool            // the node is connected to ZooKeeper and has joined the election group
}

// Tracker measures a follower's lag from periodic samples. The lag is the age of the newest leader
// state that the follower has flushed and applied. A Tracker is not safe for concurrent use.
type Tracker struct {
	// Slack is added to the lag limits. It must cover the heartbeat and the sampling interval.
	Slack time.Duration

	connected time.Time // Sample.Connected of the last sample
	pending   []Sample  // recent leader states that the follower has not reached, oldest first
	reached   time.Time // LeaderTime of the newest state that the follower has reached
	caughtUp  bool
	zooKeeper time.Time // time of the last sample with a ZooKeeper connection
}

// Observe records a sample, and decides whether the follower has caught up with the leader. A new
// connection to the leader restarts the measurement.
func (t *Tracker) Observe(now time.Time, s Sample) {
	if s.ZooKeeper {
		t.zooKeeper = now
	}
	if !s.Connected.Equal(t.connected) {
		t.connected = s.Connected
		t.pending = nil
		t.reached = time.Time{}
		t.caughtUp = false
	}
	if s.Connected.IsZero() {
		return
	}

	if t.shouldKeep(s) {
		t.pending = append(t.pending, s)
	}
	t.advancePending(now, s)

	// A follower that has caught up may lag more, so that its readiness does not flap.
	limit := readyLag
	smallBacklog := s.LeaderCommit <= s.Local+largeBacklog
	if t.caughtUp && smallBacklog {
		limit = unreadyLag
	}
	t.caughtUp = now.Sub(t.reached) <= limit+t.Slack
}

// advancePending removes the pending samples whose commit position s has reached, and sets t.reached to
// the leader's time of the last one. It also discards samples that are too old.
func (t *Tracker) advancePending(now time.Time, s Sample) {
	for len(t.pending) > 0 {
		oldest := t.pending[0]
		reached := s.Local >= oldest.LeaderCommit
		// A sample that is too old is discarded, because reaching it cannot make the follower ready.
		tooOld := now.Sub(oldest.LeaderTime) > unreadyLag+t.Slack
		if !reached && !tooOld {
			break
		}
		if reached {
			t.reached = oldest.LeaderTime
		}
		t.pending = t.pending[1:]
	}
}

// shouldKeep reports whether s belongs in t.pending. A follower that lags keeps at most one sample
// per lagResolution.
func (t *Tracker) shouldKeep(s Sample) bool {
	if len(t.pending) == 0 || s.Local >= s.LeaderCommit {
		return true
	}
	newest := t.pending[len(t.pending)-1]
	return s.LeaderTime.Sub(newest.LeaderTime) >= lagResolution
}

// Check returns why a node is not ready, or "" if it is ready. diskProblem reports any disk
// fault. The reason names no files or errors, because /readyz is unauthenticated.
func (t *Tracker) Check(s *adminapi.Status, diskProblem bool) string {
	switch {
	case s.Stopping:
		return "the node is shutting down"
	case s.Halt != nil:
		return "the node is halted at a batch that it cannot apply"
	case s.Role == adminapi.RoleLeader && s.State == adminapi.StateServing:
		return ""
	case s.Role == adminapi.RoleLeader:
		return "the leader does not serve clients: " + s.State
	case s.Role == adminapi.RoleLearner:
		return "the node is a learner and does not count toward the quorum"
	case s.Role == adminapi.RoleRefused:
		return "the node is not allowed to join the cluster"
	case s.Role != adminapi.RoleFollower || s.Link == nil:
		return "the node has no leader"
	case !s.Link.Connected:
		return "the follower is connecting to the leader or receiving a snapshot"
	case diskProblem:
		return "the disk is full, unresponsive or unwritable, or has lost data"
	case s.Storage.Corruption != "" || s.Storage.LostEnd != adminapi.LogEnd{}:
		return "the log is being repaired"
	case !t.caughtUp:
		return "the follower is catching up with the leader"
	case t.zooKeeper.IsZero():
		return "the follower has not joined the election group yet"
	case s.Now.Sub(t.zooKeeper) > zooKeeperGrace:
		return "the follower cannot vote because ZooKeeper is unreachable"
	}
	return ""
}
