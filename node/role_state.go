package node

import (
	"sync"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/problem"
	"baton/node/internal/healthmonitor"
	"baton/node/listener"
	"baton/repl"
)

// roleState makes the current role visible to other goroutines. Only the role loop changes it.
type roleState struct {
	mu   sync.Mutex
	view roleView
}

// roleView is a consistent copy of the node's role.
type roleView struct {
	status     roleStatus
	leadership *leadership        // nil unless the node leads
	follower   *repl.Follower     // nil unless the node follows
	leaderAt   listener.Addresses // published addresses of the leader being followed
	totals     totals             // counters of all finished leaderships
	elections  problem.ElectionLog
}

func (s *roleState) setStatus(status roleStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view.status = status
	if status.leader != "" {
		s.view.elections.Observe(time.Now(), status.epoch)
	}
}

// setInitialEpoch records the node's sealed epoch at startup. Later epochs count as leader changes.
func (s *roleState) setInitialEpoch(epoch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view.elections.Epoch = epoch
}

// markRequested records that an operator ends the leadership of an epoch.
func (s *roleState) markRequested(epoch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view.elections.MarkRequested(epoch)
}

// setLeadership records the start of a leadership, or its end if l is nil.
func (s *roleState) setLeadership(l *leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l == nil && s.view.leadership != nil {
		s.view.totals.add(s.view.leadership)
	}
	s.view.leadership = l
}

func (s *roleState) setFollower(f *repl.Follower, leader listener.Addresses) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view.follower, s.view.leaderAt = f, leader
}

// currentLeadership returns this node's leadership, or nil if it does not lead. It also returns the ID of the
// known leader, if any.
func (s *roleState) currentLeadership() (l *leadership, leader string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view.leadership, s.view.status.leader
}

// Leads reports whether this node is the leader.
func (s *roleState) Leads() bool {
	l, _ := s.currentLeadership()
	return l != nil
}

// activeLeader returns the leadership for the health monitor, or nil if there is none or it was aborted.
func (s *roleState) activeLeader() healthmonitor.Leader {
	if l := s.currentView().leadership; l != nil {
		return l
	}
	return nil
}

// currentView returns the role for a status report. It includes a resignation or suspension that the
// role loop has not processed yet, because the loop may be blocked on the disk.
func (s *roleState) currentView() roleView {
	s.mu.Lock()
	v := s.view
	s.mu.Unlock()
	l, st := v.leadership, &v.status
	if l == nil {
		return v
	}
	if why := l.abortReason.Load(); why != nil {
		st.role, st.state, st.reason, st.leader = adminapi.RoleElecting, adminapi.StateWaiting, *why, ""
		v.leadership = nil
	} else if why := l.suspendReason.Load(); why != nil {
		st.state, st.reason = adminapi.StateNoQuorum, *why
	}
	return v
}
