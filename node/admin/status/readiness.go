package status

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/adminapi"
	"baton/node/internal/readiness"
	"baton/node/pkg/sleep"
)

// readinessInterval is the time between two samples of the replication progress.
const readinessInterval = 100 * time.Millisecond

// readinessMonitor samples the replication progress for GET /readyz. Package readiness holds the
// rules.
type readinessMonitor struct {
	cfg      *Config
	isMember atomic.Bool // the node's znode is in the election group

	mu      sync.Mutex
	tracker readiness.Tracker
	paths   readiness.PathTracker // observes each status, and the history requests one every second
}

// run takes samples until ctx ends, so that the result does not depend on how often it is requested.
func (m *readinessMonitor) run(ctx context.Context) {
	for sleep.UntilTick(ctx, readinessInterval) {
		m.takeSample()
	}
}

// takeSample passes the ZooKeeper state to the readiness tracker. The sample includes the replication
// progress only if the node is a connected follower that is in sync.
func (m *readinessMonitor) takeSample() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	s := readiness.Sample{ZooKeeper: m.cfg.ZooKeeper.State().Connected && m.isMember.Load()}
	if f := m.cfg.Roles.Follower(); f != nil {
		if link := f.Status(); link.Connected && link.InSync {
			applied, _ := m.cfg.Store.Applied()
			s.Connected = link.Since
			s.Local = min(applied, m.cfg.Store.Log().Positions().Flush)
			s.LeaderCommit = link.LeaderCommit
			s.LeaderTime = link.HeartbeatSent
		}
	}
	m.tracker.Slack = readinessInterval + m.cfg.Heartbeat
	m.tracker.Observe(now, s)
}

// addReadiness sets Status.Ready, Status.NotReadyReason and Status.BrokenPaths from the other fields of
// the status.
func (m *readinessMonitor) addReadiness(s *adminapi.Status) {
	m.takeSample()
	probes := m.cfg.Parts.Probes()
	m.mu.Lock()
	defer m.mu.Unlock()
	broken, reason := m.paths.Observe(s, probes)
	s.BrokenPaths = broken
	hasDiskFault := s.DiskFault != ""
	s.NotReadyReason = cmp.Or(m.tracker.Check(s, hasDiskFault), reason)
	s.Ready = s.NotReadyReason == ""
}
