package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/internal/hostnames"
	"baton/node/pkg/sleep"
	"baton/repl"
	"baton/repl/election"
	"baton/repl/suspicion"
	"baton/store"
	"baton/store/record"
	"baton/zkclient/group"
)

// role is the state of the role loop. It implements [election.Host], through which the election
// loop controls the disk, replication and ZooKeeper. Only the loop's goroutine may use it.
type role struct {
	*election.Loop
	n   *Node
	ctx context.Context

	snap          group.Snapshot // latest ZooKeeper state
	leadership    *leadership
	follower      *repl.Follower
	leaderTimeout suspicion.AdaptiveTimeout // time without contact after which the leader is suspected; kept across leader changes
	followGen     uint64                    // number of the current replication link; used to detect stale callbacks

	endedEpoch     record.Epoch // newest epoch whose leader has told this follower that it no longer leads
	electedEid     string       // election ID of the last winner that this node announced
	last           election.Decision
	published      group.MemberData
	claim          idClaim
	addressProblem addressProblem
	own            ownZnode
	tail           unappliedTail
	progress       progressCheck
	joined         bool
	listed         bool      // ZooKeeper has listed a member znode of this process
	began          time.Time // start of the role loop

	sizeMismatch *adminapi.SizeMismatch
}

// runRole runs the role loop. When ctx ends, it gives up the current role and returns.
func (n *Node) runRole(ctx context.Context) {
	r := n.newRole(ctx)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			r.LeaveRoles("the node is stopping")
			return
		case snap := <-n.group.Updates():
			r.observeZooKeeper(snap)
		case <-n.mail.signal:
		case <-timer.C:
		}
		for _, f := range n.mail.drain() {
			f(r)
		}
		timer.Reset(r.runIteration())
	}
}

// newRole returns the initial state of the role loop, with the identity that the store has saved.
func (n *Node) newRole(ctx context.Context) *role {
	r := &role{n: n, ctx: ctx, began: time.Now()}
	meta := n.store.Meta()
	r.leaderTimeout = suspicion.AdaptiveTimeout{
		Min:       n.cfg.minElectionTimeout,
		Max:       n.cfg.ElectionTimeout,
		Heartbeat: n.cfg.heartbeatInterval(),
	}
	self := election.Self{
		Node:        n.cfg.ID,
		Incarnation: meta.Incarnation,
		ClusterID:   meta.ClusterID,
		Replicas:    n.cfg.Replicas,
		Sealed:      meta.Sealed,
	}
	r.Loop = election.NewLoop(election.Config{ElectionTimeout: n.cfg.ElectionTimeout, NewID: rand.Text}, r, self)
	return r
}

// observeZooKeeper stores a new ZooKeeper snapshot, emits events for its changes, and passes it to the
// components and the election loop. It stops the node if the format is incompatible, if ActiveMQ uses
// the path, or if a newer process has its ID.
func (r *role) observeZooKeeper(snap group.Snapshot) {
	if errors.Is(snap.Err, group.ErrVersion) {
		r.n.fail(fmt.Errorf("cannot join the cluster: %w", snap.Err))
	}
	// The node does not wait for ActiveMQ to leave, because it would then take the path during ActiveMQ's next outage.
	if errors.Is(snap.Err, group.ErrActiveMQ) && !r.listed {
		r.n.fail(configError{fmt.Errorf("cannot join the cluster: %w", snap.Err)})
	}

	r.reportSessionChanges(snap)
	r.observeMembers(snap)

	listed := snap.Self != ""
	r.snap = snap
	r.listed = r.listed || listed
	r.n.revocations.Wake()
	r.n.prober.Wake()
	r.n.status.SetMember(listed)
	r.failIfSuperseded()
	r.passViewToLoop()
}

// observeMembers prefetches the host names in the member znodes that r.snap lacks. It also records the
// elections that members have marked as requested.
func (r *role) observeMembers(snap group.Snapshot) {
	for _, m := range snap.Members {
		isNewZnode := r.newestZnodeOf(m.Data.Node).Sequence < m.Sequence
		if isNewZnode {
			hostnames.PrefetchMember(m.Data)
		}
		if snap.Cluster != nil && m.Data.Requested <= snap.Cluster.Epoch { // a higher epoch belongs to another cluster
			r.n.state.markRequested(m.Data.Requested)
		}
	}
}

// reportSessionChanges emits an event if the connection to ZooKeeper or this node's member znode differs
// between r.snap and snap. A new znode also makes the node publish its admin address.
func (r *role) reportSessionChanges(snap group.Snapshot) {
	epoch := uint64(r.Self.Sealed)
	listed := snap.Self != ""
	if snap.Connected != r.snap.Connected { // package zkclient logs connection changes
		if snap.Connected {
			r.n.events.Add(adminapi.KindZKConnected, epoch, "connected to ZooKeeper", "zk_path", r.n.cfg.ZKPath)
		} else {
			r.n.events.Add(adminapi.KindZKLost, epoch, "lost the connection to ZooKeeper")
		}
	}
	if listed && snap.Self != r.snap.Self {
		r.n.events.Add(adminapi.KindJoined, epoch, "joined the election group", "eid", snap.Self).Info("joined election group")
		r.n.zkAuth.Wake() // publishes the admin address
	}
}

// runIteration runs one iteration of the election loop and returns the delay until the next. While this
// process may not join the cluster, it only publishes the reason in the status.
func (r *role) runIteration() time.Duration {
	const joinRetryDelay = claimInterval / 10
	if !r.joined {
		why, ok := r.claimNodeID()
		if !ok {
			r.n.state.setStatus(r.waitingStatus(why))
			return joinRetryDelay
		}
	}
	why, ok := r.checkAddresses() // it also reports the problems of a node that has joined
	if !ok && !r.joined {
		r.n.state.setStatus(r.waitingStatus(why))
		return joinRetryDelay
	}

	diskFault, diskReason := r.n.diskProblem()
	otherReason := cmp.Or(r.n.revocations.OwnProblem(), r.n.watchdog.FilesProblem())
	r.UnhealthyReason = cmp.Or(diskReason, otherReason)
	r.DiskFull = diskFault == adminapi.DiskFull && otherReason == ""
	r.DiskNearlyFull = r.n.store.MeasuredSpace().IsNearlyFull()
	r.Busy = r.n.isBusy()
	r.ZooKeeperRoundTrip = r.n.zk.RoundTrip()
	r.transferToRestored()
	r.adoptCluster()
	delay, idle := r.Advance()
	r.updateFlushInterval()

	r.n.size.Store(int32(r.Replicas()))
	r.checkClusterSize()
	r.checkElectionQuorum()
	if !idle {
		r.n.cfg.Logger.Error("election loop exceeded its step limit; retrying", "step", r.last.Kind.String(), "reason", r.last.Reason)
	}
	r.n.state.setStatus(r.statusAfter(r.last))
	return delay
}

// isBusy reports whether the node's disk or index is too slow to keep up with a leader.
func (n *Node) isBusy() bool {
	appliesSlowly := n.applier.Lag() >= n.cfg.ElectionTimeout || n.applier.Backlogged()
	return n.watchdog.DiskBusy() || appliesSlowly || n.halt.Current() != nil
}

// checkElectionQuorum logs a quorum loss if the leader is suspected and too few members are running
// to elect another. It waits until ZooKeeper lists this node, because the member list may be
// incomplete before then.
func (r *role) checkElectionQuorum() {
	listed := slices.ContainsFunc(r.View.Members, func(m election.Member) bool { return m.Node == r.Self.Node })
	suspectsLeader := r.last.Suspect != 0
	if !suspectsLeader || !listed || !r.View.Connected {
		return
	}
	outage := election.Diagnose(r.View)
	if outage.TooFewNodes {
		r.n.logQuorumLost(r.n.cfg.Logger.With("epoch", r.View.Cluster.Epoch, "reason", outage.String()))
	}
}

// reportDecision stores the election loop's decision in r.last, and emits an event if it has changed.
func (r *role) reportDecision(d election.Decision) {
	refused := d.Kind == election.Refuse
	if refused && r.n.store.Meta().Restored() && r.Self.ClusterID != r.View.Cluster.ID {
		d.Reason = fmt.Sprintf(
			"%s has a restored backup, but another cluster uses %s; "+
				"it can join that cluster only if the cluster is empty, has a free member slot and has the same --replicas; "+
				"otherwise, start it with another --zk-path and move its messages with baton queue migrate",
			r.Self.Node, r.n.cfg.ZKPath)
	}

	newSuspicion := d.Suspect != 0 && d.Suspect != r.last.Suspect
	if newSuspicion {
		leader := r.View.Cluster.Leader
		text := fmt.Sprintf("suspects leader %s: %s", leader, d.SuspectReason)
		log := r.n.events.Add(adminapi.KindSuspected, uint64(d.Suspect), text)
		if leader == r.Self.Node || d.Suspect == r.endedEpoch {
			// The leadership is known to have ended. A crash or a resignation has its own warning, and a transfer needs none.
			log.Info("leadership has ended", "leader", leader, "reason", d.SuspectReason)
		} else {
			log.Warn("leader failure suspected", "leader", leader, "reason", d.SuspectReason)
		}
	}

	newRefusal := refused && r.last.Kind != election.Refuse
	newOperatorTask := d.NeedsOperator && d.Reason != r.last.Reason
	if newRefusal || newOperatorTask {
		log := r.n.events.Add(adminapi.KindRefused, uint64(r.View.Cluster.Epoch), d.Reason)
		log.Error("cannot join the cluster", "reason", d.Reason)
	}
	r.last = d
}

// Now implements [election.Host], as do the other exported methods of this type.
func (r *role) Now() time.Time { return time.Now() }

func (r *role) ReportResignation(why string) {
	r.n.events.Add(adminapi.KindResigned, uint64(r.Self.Sealed), why).Warn("leader resigned", "reason", why)
}

// Seal stores the sealed epoch on disk. An error stops the node, unless the node has lost its data
// directory or has already sealed a later epoch.
func (r *role) Seal(epoch record.Epoch, done func(ok bool)) {
	err := r.n.store.Seal(epoch)
	switch {
	case err == nil:
	case errors.Is(err, store.ErrDirLost): // the node keeps running, because its open files may hold the only copy
		r.LeaveRoles(err.Error())
	case r.n.sealedEpoch() > epoch: // the request is obsolete
	default:
		r.n.fail(fmt.Errorf("cannot seal epoch %d: %w", epoch, err))
	}
	done(err == nil)
}

func (r *role) SealedEpoch() record.Epoch { return r.n.sealedEpoch() }

// Flush waits until the log is on disk up to end, and passes the outcome to done. It then emits the event
// for the sealed epoch. An error stops the node, unless it is already stopping.
func (r *role) Flush(end record.Position, done func(ok bool)) {
	epoch := uint64(r.n.sealedEpoch())
	err := r.n.store.Log().WaitFlushed(r.ctx, end)
	done(err == nil)
	switch {
	case err == nil:
		text := fmt.Sprintf("sealed epoch %d; the log ends at position %d of epoch %d", epoch, end, r.Self.LastEpoch)
		fields := []string{"position", fmt.Sprint(end), "last_epoch", fmt.Sprint(r.Self.LastEpoch)}
		r.n.events.Add(adminapi.KindSealed, epoch, text, fields...).Info("epoch sealed")
	case r.ctx.Err() == nil:
		r.n.fail(fmt.Errorf("cannot flush the log before sealing epoch %d: %w", epoch, err))
	}
}

func (r *role) Log() (last record.Epoch, end record.Position) {
	p := r.n.store.Log().Positions()
	return p.Epoch, p.Append
}

// SetClusterID stores the cluster ID on disk and reports whether it succeeded. An error stops the node.
func (r *role) SetClusterID(clusterID string) bool {
	err := r.n.store.SetIdentity(clusterID, r.n.cfg.ID)
	if err != nil {
		r.n.fail(err)
	}
	return err == nil
}

// mailbox queues functions for the role loop to run. Posting never blocks, because replication and
// ZooKeeper goroutines post to it. The queue needs no bound, because each election adds only a few
// entries.
type mailbox struct {
	mu     sync.Mutex
	list   []func(*role)
	signal chan struct{} // capacity 1; signals that the list is not empty
}

func newMailbox() *mailbox { return &mailbox{signal: make(chan struct{}, 1)} }

func (m *mailbox) post(f func(*role)) {
	m.mu.Lock()
	m.list = append(m.list, f)
	m.mu.Unlock()
	sleep.Wake(m.signal)
}

// wake makes the role loop run an iteration, which publishes the node's current state.
func (m *mailbox) wake() { sleep.Wake(m.signal) }

func (m *mailbox) drain() []func(*role) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.list
	m.list = nil
	return l
}
