// Package healthmonitor detects disk faults, network isolation and a lack of file descriptors, and
// makes an unhealthy leader step down. Package health holds the rules.
//
// The package has no lock. One goroutine calls Run; the other methods are safe for concurrent use.
//
// The monitor never waits for the disk, for a lock that is held during I/O, or for the role loop.
package healthmonitor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"baton/node/adminapi"
	"baton/node/internal/fdlimit"
	"baton/node/internal/health"
	"baton/node/pkg/sleep"
	"baton/repl"
	"baton/repl/quorum"
	"baton/store"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
	"baton/zkclient/group"
)

// transferTimeouts is the time limit, in election timeouts, for transferring leadership away from a
// full disk. It is also the minimum time between two attempts.
const transferTimeouts = 5

// Config configures a [Monitor]. No function may wait for the disk or for the role loop, except
// Transfer.
type Config struct {
	Node            string
	ElectionTimeout time.Duration
	Store           *store.Store
	Disk            *vfs.Watch // observes the file operations of Store
	Files           fdlimit.Limit
	Group           Group
	ClusterSize     func() int
	Leader          func() Leader // returns nil unless this node leads and has not resigned
	Transfer        func(ctx context.Context, to string) error
	OnChange        func() // called when the disk fault or the lack of files begins or ends
	Logger          *slog.Logger
}

// Group is the part of [group.Group] that a [Monitor] uses.
type Group interface {
	Snapshot() group.Snapshot
	Confirm(context.Context) error
}

// Leader is the leadership of one epoch. No method may wait for the disk.
type Leader interface {
	Epoch() record.Epoch
	Replication() *repl.Leader
	// Abort ends the leadership.
	Abort(why string)
	// Suspend disconnects the clients until Resume is called. Both may be called repeatedly.
	Suspend(why string)
	Resume()
}

// Monitor holds the latest findings about the node's health.
type Monitor struct {
	cfg Config

	problem       atomic.Pointer[diskProblem] // nil until the first check
	zkConfirmedAt atomic.Int64                // start of the last successful ZooKeeper probe, in Unix nanoseconds
	probing       atomic.Bool
	transferring  atomic.Bool
	nextTransfer  time.Time // earliest time of the next transfer attempt; owned by Run

	lost           error // result of Log.Lost at the latest check; owned by Run
	refusedForLoss bool  // Verdict.Full results from lost data, not from a lack of space; owned by Run

	outOfFiles    atomic.Bool // the node has no file descriptors for admin connections
	nextFileCheck time.Time   // owned by Run
}

// New returns a Monitor, which is idle until Run is called.
func New(cfg Config) *Monitor { return &Monitor{cfg: cfg} }

// A diskProblem is a reason why this node should not lead. It is zero if the disk works.
type diskProblem struct {
	fault  adminapi.DiskFault
	reason string
}

// Run checks the node's health until ctx ends. It must never wait for the disk, for a lock that is
// held during I/O, or for the role loop. Any of these may be blocked by the fault that it has to
// detect.
func (m *Monitor) Run(ctx context.Context) {
	rules := health.New(m.cfg.ElectionTimeout)
	for sleep.For(ctx, rules.Interval()) {
		leader := m.cfg.Leader()
		call := m.cfg.Disk.Oldest()
		verdict := rules.Evaluate(time.Now(), m.observeNode(leader, call))
		m.setDiskProblem(m.describeVerdict(verdict, call))
		m.checkFiles()
		if leader != nil {
			m.enforceVerdict(ctx, leader, verdict)
		}
	}
}

// observeNode collects the input for the health rules, including the oldest pending disk operation. It
// also updates m.lost and m.refusedForLoss.
func (m *Monitor) observeNode(leader Leader, call vfs.Call) health.Observation {
	log := m.cfg.Store.Log()
	positions := log.Positions()
	m.lost = log.Lost()
	// An earlier loss remains the cause of Verdict.Full until the disk is really full.
	m.refusedForLoss = m.lost != nil || (m.refusedForLoss && !log.Full())
	full := log.Full() || m.lost != nil
	obs := health.Observation{Call: call.Number, Full: full, Unflushed: positions.Append - positions.Flush}
	if leader != nil {
		obs.Append = positions.Append
		m.observeLeader(leader, &obs)
	}
	return obs
}

// observeLeader adds the leader's view of replication and ZooKeeper to obs. A follower is healthy if its
// incarnation is registered and its znode reports no problem.
func (m *Monitor) observeLeader(leader Leader, obs *health.Observation) {
	snap := m.cfg.Group.Snapshot()
	healthy := map[string]bool{}
	if snap.Connected && snap.Cluster != nil {
		obs.Superseded = snap.Cluster.Epoch > uint64(leader.Epoch())
		for _, member := range snap.Members {
			d := member.Data
			registered := snap.Cluster.Members[d.Node].Incarnation == d.Incarnation
			healthy[d.Node] = registered && d.UnhealthyReason == ""
		}
	}

	obs.Leads = true
	obs.Commit = leader.Replication().Commit()
	obs.Quorum = quorum.Size(m.cfg.ClusterSize())
	obs.Confirmed = time.Unix(0, m.zkConfirmedAt.Load())
	for _, f := range leader.Replication().Status().Followers {
		obs.Peers = append(obs.Peers, health.Peer{
			Node:     f.Node,
			Healthy:  healthy[f.Node],
			Attached: f.Voter && f.Connected,
			Sent:     f.Next,
			Flushed:  f.Flushed,
		})
	}
}

// describeVerdict returns the disk problem in a verdict.
func (m *Monitor) describeVerdict(v health.Verdict, call vfs.Call) diskProblem {
	switch {
	case v.Stalled >= m.cfg.ElectionTimeout:
		return diskProblem{
			fault:  adminapi.DiskUnresponsive,
			reason: fmt.Sprintf("the disk of %s is unresponsive: a %s call on %s has not returned", m.cfg.Node, call.Kind, call.Name),
		}
	case m.lost != nil:
		return diskProblem{fault: adminapi.DiskDataLost, reason: m.cfg.Node + " has lost its data: " + describeLoss(m.lost)}
	case v.Full && !m.refusedForLoss:
		return diskProblem{fault: adminapi.DiskFull, reason: "the disk of " + m.cfg.Node + " is full"}
	}
	return diskProblem{}
}

// describeLoss returns the cause of a data loss, without the remedy of a corruption error.
func describeLoss(cause error) string {
	c, ok := errors.AsType[*wal.CorruptionError](cause)
	if ok {
		return c.File + " was deleted, truncated or replaced"
	}
	return cause.Error()
}

// setDiskProblem records the state of the disk. When the fault changes, it calls OnChange, so that
// the node publishes the change in ZooKeeper.
func (m *Monitor) setDiskProblem(p diskProblem) {
	was := m.diskProblem()
	m.problem.Store(&p)
	if was.fault != p.fault {
		m.cfg.OnChange()
	}
}

// DiskProblem returns the fault that the latest check has found and its description, or empty strings.
func (m *Monitor) DiskProblem() (fault adminapi.DiskFault, reason string) {
	p := m.diskProblem()
	return p.fault, p.reason
}

func (m *Monitor) diskProblem() diskProblem {
	if p := m.problem.Load(); p != nil {
		return *p
	}
	return diskProblem{}
}

// checkFiles checks the file descriptors once a second. Without descriptors, the node cannot serve
// its status, so the role loop publishes the problem in ZooKeeper.
func (m *Monitor) checkFiles() {
	now := time.Now()
	if !now.After(m.nextFileCheck) {
		return
	}
	m.nextFileCheck = now.Add(time.Second)
	exhausted := m.cfg.Files.Exhausted()
	wasExhausted := m.outOfFiles.Swap(exhausted)
	if wasExhausted != exhausted {
		m.cfg.OnChange()
	}
}

// FilesProblem describes a lack of file descriptors, or returns "".
func (m *Monitor) FilesProblem() string {
	if !m.outOfFiles.Load() {
		return ""
	}
	return m.cfg.Node + " is out of file descriptors and refuses connections; close connections to it, or raise ulimit -n"
}

// enforceVerdict makes the leader resign, transfer leadership or suspend service, as the verdict
// requires.
func (m *Monitor) enforceVerdict(ctx context.Context, leader Leader, verdict health.Verdict) {
	if verdict.Resign {
		stalled := max(verdict.Stalled, m.cfg.ElectionTimeout).Round(time.Millisecond)
		leader.Abort(fmt.Sprintf("%s (%s)", m.diskProblem().reason, stalled))
		return
	}
	transferDue := verdict.TransferTo != "" && time.Now().After(m.nextTransfer)
	if transferDue && m.transferring.CompareAndSwap(false, true) {
		m.nextTransfer = time.Now().Add(transferTimeouts * m.cfg.ElectionTimeout)
		go m.transferTo(ctx, verdict.TransferTo)
	}
	if verdict.ProbeZooKeeper && m.probing.CompareAndSwap(false, true) {
		go m.probeZooKeeper(ctx)
	}
	hasQuorum := !verdict.ProbeZooKeeper // the probe is requested for as long as the quorum is lost
	switch {
	case verdict.Suspend:
		leader.Suspend(fmt.Sprintf("%s is isolated from the other members and from ZooKeeper; another node may be the leader", m.cfg.Node))
	case hasQuorum:
		leader.Resume()
	}
}

// transferTo transfers leadership to a node that has free disk space.
func (m *Monitor) transferTo(ctx context.Context, to string) {
	defer m.transferring.Store(false)
	ctx, cancel := context.WithTimeout(ctx, transferTimeouts*m.cfg.ElectionTimeout)
	defer cancel()
	if err := m.cfg.Transfer(ctx, to); err != nil {
		m.cfg.Logger.Warn("leadership transfer failed", "to", to, "reason", m.diskProblem().reason, "error", err)
	}
}

// probeZooKeeper checks that ZooKeeper accepts a write. If it does, this node would be notified of
// a new leader. The probe runs at most twice per election timeout.
func (m *Monitor) probeZooKeeper(ctx context.Context) {
	defer m.probing.Store(false)
	began := time.Now()
	probeCtx, cancel := context.WithTimeout(ctx, m.cfg.ElectionTimeout)
	defer cancel()
	err := m.cfg.Group.Confirm(probeCtx)
	if err == nil {
		m.zkConfirmedAt.Store(began.UnixNano())
	}
	sleep.For(ctx, m.cfg.ElectionTimeout/2-time.Since(began)) // m.probing stays set, so no other probe starts
}
