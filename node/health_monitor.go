package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/internal/health"
	"baton/node/sleep"
	"baton/repl/quorum"
	"baton/store/vfs"
)

// transferTimeouts is the time limit, in election timeouts, for transferring leadership away from a
// full disk. It is also the minimum time between two attempts.
const transferTimeouts = 5

// healthMonitor detects disk faults and network isolation, and makes an unhealthy leader step down.
// Package health holds the rules.
type healthMonitor struct {
	n *Node

	problem       atomic.Pointer[diskProblem] // nil until the first check
	zkConfirmedAt atomic.Int64                // start of the last successful ZooKeeper probe, in Unix nanoseconds
	probing       atomic.Bool
	transferring  atomic.Bool
	nextTransfer  time.Time // earliest time of the next transfer attempt; owned by run

	outOfFiles    atomic.Bool // the node has no file descriptors for admin connections
	nextFileCheck time.Time   // owned by run
}

// A diskProblem is a reason why this node should not lead. It is zero if the disk works.
type diskProblem struct {
	fault  adminapi.DiskFault
	reason string
}

// run checks the node's health until ctx ends. It must never wait for the disk, for a lock that is
// held during I/O, or for the role loop. Any of these may be blocked by the fault that it has to
// detect.
func (m *healthMonitor) run(ctx context.Context) {
	rules := health.New(m.n.cfg.ElectionTimeout)
	for sleep.For(ctx, rules.Interval()) {
		l, _ := m.n.state.currentLeadership()
		call := m.n.disk.Oldest()
		v := rules.Evaluate(time.Now(), m.observeNode(l, call))
		m.setDiskProblem(m.describeVerdict(v, call))
		m.checkFiles()
		if l != nil && l.abortReason.Load() == nil {
			m.enforceVerdict(ctx, l, v)
		}
	}
}

// observeNode collects the input for the health rules, including the oldest pending disk operation.
func (m *healthMonitor) observeNode(l *leadership, call vfs.Call) health.Observation {
	log := m.n.store.Log()
	s := health.Observation{Call: call.Number, Full: log.Full()}
	if l == nil || l.abortReason.Load() != nil {
		return s
	}
	snap, fit := m.n.group.Snapshot(), map[string]bool{}
	if snap.Connected && snap.Cluster != nil {
		s.Superseded = snap.Cluster.Epoch > uint64(l.epoch)
		for _, member := range snap.Members {
			fit[member.Data.Node] = member.Data.Trouble == "" && snap.Cluster.Members[member.Data.Node].Incarnation == member.Data.Incarnation
		}
	}
	s.Leads, s.Commit, s.Append = true, l.leader.Commit(), log.Positions().Append
	s.Quorum = quorum.Size(m.n.clusterSize())
	s.Confirmed = time.Unix(0, m.zkConfirmedAt.Load())
	for _, f := range l.leader.Status().Followers {
		s.Peers = append(s.Peers, health.Peer{Node: f.Node, Healthy: fit[f.Node], Attached: f.Voter && f.Connected, Sent: f.Next, Flushed: f.Flushed})
	}
	return s
}

// describeVerdict returns the disk problem in a verdict.
func (m *healthMonitor) describeVerdict(v health.Verdict, call vfs.Call) diskProblem {
	switch {
	case v.Stalled >= m.n.cfg.ElectionTimeout:
		return diskProblem{adminapi.DiskUnresponsive, fmt.Sprintf("the disk of %s is unresponsive: a %s call on %s has not returned", m.n.cfg.ID, call.Kind, call.Name)}
	case v.Full:
		return diskProblem{adminapi.DiskFull, "the disk of " + m.n.cfg.ID + " is full"}
	}
	return diskProblem{}
}

// setDiskProblem records the state of the disk. When the fault changes, it wakes the role loop to
// publish the change in ZooKeeper.
func (m *healthMonitor) setDiskProblem(p diskProblem) {
	was := m.diskProblem()
	m.problem.Store(&p)
	if was.fault != p.fault {
		m.n.mail.wake()
	}
}

func (m *healthMonitor) diskProblem() diskProblem {
	if p := m.problem.Load(); p != nil {
		return *p
	}
	return diskProblem{}
}

// checkFiles checks the file descriptors once a second. Without descriptors, the node cannot serve
// its status, so the role loop publishes the problem in ZooKeeper.
func (m *healthMonitor) checkFiles() {
	if now := time.Now(); now.After(m.nextFileCheck) {
		m.nextFileCheck = now.Add(time.Second)
		if exhausted := m.n.fdLimit.Exhausted(); m.outOfFiles.Swap(exhausted) != exhausted {
			m.n.mail.wake()
		}
	}
}

// filesProblem describes a lack of file descriptors, or returns "".
func (m *healthMonitor) filesProblem() string {
	if !m.outOfFiles.Load() {
		return ""
	}
	return m.n.cfg.ID + " is out of file descriptors and refuses connections; close connections to it, or raise ulimit -n"
}

// unhealthyReason returns why this node should not lead, or "" if it is healthy.
func (m *healthMonitor) unhealthyReason() string { return m.diskProblem().reason }

// enforceVerdict makes the leader resign, transfer leadership or suspend service, as the verdict
// requires.
func (m *healthMonitor) enforceVerdict(ctx context.Context, l *leadership, v health.Verdict) {
	if v.Resign {
		l.abortLeadership(fmt.Sprintf("%s (%s)", m.unhealthyReason(), max(v.Stalled, m.n.cfg.ElectionTimeout).Round(time.Millisecond)))
		return
	}
	if v.TransferTo != "" && time.Now().After(m.nextTransfer) && m.transferring.CompareAndSwap(false, true) {
		m.nextTransfer = time.Now().Add(transferTimeouts * m.n.cfg.ElectionTimeout)
		go m.transferTo(ctx, v.TransferTo)
	}
	if v.ProbeZooKeeper && m.probing.CompareAndSwap(false, true) {
		go m.probeZooKeeper(ctx)
	}
	switch {
	case v.Suspend:
		l.suspendServing(fmt.Sprintf("%s is isolated from the other members and from ZooKeeper; another node may be the leader", m.n.cfg.ID))
	case !v.ProbeZooKeeper:
		l.resumeServing()
	}
}

// transferTo transfers leadership to a node that has free disk space.
func (m *healthMonitor) transferTo(ctx context.Context, to string) {
	defer m.transferring.Store(false)
	ctx, cancel := context.WithTimeout(ctx, transferTimeouts*m.n.cfg.ElectionTimeout)
	defer cancel()
	if err := m.n.transfer(ctx, to, false); err != nil {
		m.n.cfg.Logger.Warn("leadership transfer failed", "to", to, "reason", "disk full", "error", err)
	}
}

// probeZooKeeper checks that ZooKeeper accepts a write. If it does, this node would be notified of
// a new leader. The probe runs at most twice per election timeout.
func (m *healthMonitor) probeZooKeeper(ctx context.Context) {
	defer m.probing.Store(false)
	began := time.Now()
	asking, cancel := context.WithTimeout(ctx, m.n.cfg.ElectionTimeout)
	defer cancel()
	if m.n.group.Confirm(asking) == nil {
		m.zkConfirmedAt.Store(began.UnixNano())
	}
	sleep.For(ctx, m.n.cfg.ElectionTimeout/2-time.Since(began))
}
