// Package readiness decides whether a node is ready, which GET /readyz reports. If all members are
// ready, any one of them can stop without blocking clients for longer than a failover.
//
// The package does no I/O and reads no clock.
package readiness

import (
	"time"

	"baton/node/admin/adminapi"
	"baton/store/record"
)

// A follower becomes ready at a lag of readyLag or less, and stays ready up to unreadyLag. The
// difference prevents flapping under load. The measured lag is up to twice the true lag, so
// unreadyLag corresponds to the 2 s at which a leader reports a follower as lagging.
const (
	readyLag   = time.Second
	unreadyLag = 4 * time.Second
)

// zooKeeperGrace is how long a follower stays ready without ZooKeeper. It covers a reconnect to
// another ZooKeeper server.
const zooKeeperGrace = 4 * time.Second

// Sample is the replication progress of a node at one moment.
type Sample struct {
	// Connected is the time at which the current connection to the leader was established. It is zero
	// if there is none, or if the follower lacks records that the leader had at that time.
	Connected time.Time
	// LeaderCommit is the commit position that the leader had at LeaderTime, by the follower's clock.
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

	pending   Sample    // the leader state that the follower must reach next
	reached   time.Time // LeaderTime of the newest state that the follower has reached
	caughtUp  bool
	zooKeeper time.Time // time of the last sample with a ZooKeeper connection
}

// Observe records a sample.
func (t *Tracker) Observe(now time.Time, s Sample) {
	if s.ZooKeeper {
		t.zooKeeper = now
	}
	if !s.Connected.Equal(t.pending.Connected) {
		t.pending, t.reached, t.caughtUp = s, time.Time{}, false
	}
	switch {
	case s.Connected.IsZero():
		return
	case s.Local >= s.LeaderCommit:
		t.pending, t.reached = s, s.LeaderTime
	case s.Local >= t.pending.LeaderCommit:
		t.pending, t.reached = s, t.pending.LeaderTime
	}
	limit := readyLag
	if t.caughtUp {
		limit = unreadyLag
	}
	t.caughtUp = now.Sub(t.reached) <= limit+t.Slack
}

// Check returns why a node is not ready, or "" if it is ready. diskProblem reports a full or
// stalled disk. The reason names no addresses or files, because /readyz is unauthenticated.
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
		return "the node may not join the cluster"
	case s.Role != adminapi.RoleFollower || s.Link == nil:
		return "the node has no leader"
	case !s.Link.Connected:
		return "the follower is connecting to the leader or receiving a snapshot"
	case diskProblem:
		return "the disk is full or unresponsive"
	case s.Storage != nil && (s.Storage.Corruption != "" || s.Storage.LostEnd != adminapi.LogEnd{}):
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
