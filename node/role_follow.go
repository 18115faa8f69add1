package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/pkg/textfmt"
	"baton/node/znode"
	"baton/repl"
	"baton/repl/election"
	"baton/repl/wire"
	"baton/store/record"
	"baton/zkclient/group"
)

// Follow implements [election.Link]. It starts the replication link to the leader in step, and reports
// whether it succeeded. An error stops the node.
func (r *role) Follow(step election.Step) bool {
	address, secure := strings.CutPrefix(step.Address, secureScheme)
	if via := r.n.cfg.ReplVia[step.Leader]; via != "" {
		address = via
	}
	text := fmt.Sprintf("following %s in epoch %d", step.Leader, step.Epoch)
	log := r.n.events.Add(adminapi.KindFollowing, uint64(step.Epoch), text, "leader", step.Leader)
	log.Info("following leader", "remote", address)

	r.followGen++
	f, err := repl.StartFollower(repl.FollowerConfig{
		Identity: r.n.replIdentity(),
		Leader:   step.Leader,
		Address:  address,
		Epoch:    step.Epoch,
		Log:      r.n.replLog(),
		Policy:   r.n.policy,
		Commit:   r.n.knownCommit(),
		Applied: func() record.Position {
			p, _ := r.n.store.Applied()
			return p
		},
		Backlogged:        r.n.applier.Backlogged,
		Capacity:          func() int64 { return r.n.store.MeasuredSpace().Capacity() },
		DiskFull:          r.n.requestsRecovery,
		Snapshots:         r.n.snapshots,
		ForceSnapshot:     r.Self.Damaged != "",
		Seal:              r.n.store.Seal,
		Sealed:            r.n.sealedEpoch,
		DeadAfter:         r.n.cfg.ElectionTimeout,
		HeartbeatInterval: r.n.cfg.heartbeatInterval(),
		AdaptiveTimeout:   &r.leaderTimeout,
		RoundTrip:         func() time.Duration { return r.n.prober.RoundTrip(step.Leader) },
		Dial:              r.n.certs.DialPeer(step.Leader, secure, r.n.cfg.ElectionTimeout, r.n.revocations.CheckLeader),
		Listener:          r.followerListener(step),
		Logger:            r.n.cfg.Logger,
	})
	if err != nil {
		r.n.fail(fmt.Errorf("cannot follow %s: %w", step.Leader, err))
		return false
	}
	r.follower = f
	r.n.state.setFollower(f, znode.AddressesOf(r.newestZnodeOf(step.Leader).Data))
	return true
}

// StopFollowing implements [election.Link]. It stops the replication link, and caps the commit position at
// the end of the local log.
func (r *role) StopFollowing() {
	if r.follower == nil {
		return // Follow failed, and the node is stopping
	}
	r.follower.Stop()
	if r.ctx.Err() == nil { // a node that stops does not see the end of the period
		r.n.service.LinkLost(adminapi.EndReplaced)
	}
	r.n.applier.LimitCommit(r.n.store.Log().Positions().Append)
	r.follower = nil
	r.updateFlushInterval() // a seal or a new leadership must not wait for a follower's interval
	r.followGen++
	r.n.state.setFollower(nil, listener.Addresses{})
}

// LastHeartbeat implements [election.Link].
func (r *role) LastHeartbeat() election.Heartbeat {
	if r.follower == nil {
		return election.Heartbeat{} // Follow failed, and the node is stopping
	}
	link := r.follower.Status()
	heartbeat := election.Heartbeat{CannotServe: link.CannotServe, Missing: link.HeartbeatSent.IsZero()}
	if !heartbeat.Missing {
		heartbeat.Age = time.Since(link.HeartbeatSent)
	}
	return heartbeat
}

// newestZnodeOf returns the newest member znode of a node, or the zero value if the node has none.
func (r *role) newestZnodeOf(node string) group.Member {
	for _, m := range slices.Backward(r.snap.Members) {
		if m.Data.Node == node {
			return m
		}
	}
	return group.Member{}
}

// followerListener returns the callbacks for a new replication link. They emit events and notify
// the role loop. The loop ignores notifications from a link that has since been replaced.
func (r *role) followerListener(step election.Step) repl.FollowerListener {
	n, gen := r.n, r.followGen
	post := func(f func(*role)) {
		n.mail.post(func(r *role) {
			if r.followGen == gen {
				f(r)
			}
		})
	}
	epoch := uint64(step.Epoch)
	return repl.FollowerListener{
		LinkUp: func() {
			n.events.Add(adminapi.KindLinkUp, epoch, "connected to leader "+step.Leader, "leader", step.Leader).Info("connected to leader")
			n.logQuorumRestored(epoch)
			n.faults.LinkUp(epoch, step.Leader)
			post(func(r *role) { r.LinkIsUp() })
		},
		LinkLost: func(err error) {
			text := fmt.Sprintf("lost the connection to leader %s: %v", step.Leader, textfmt.PlainError(err))
			n.events.Add(adminapi.KindLinkLost, epoch, text, "leader", step.Leader).Warn("disconnected from leader", "error", err)
			n.recordLostLink(epoch)
			n.service.LinkLost(adminapi.EndDisconnected)
			post(func(r *role) { r.LinkIsLost() })
		},
		LeaderDead: func(reason string) {
			post(func(r *role) { r.LinkIsDead() })
			go n.verifyZooKeeper()
		},
		LeaderReport: n.mail.wake,
		Service:      func(sent time.Time, s wire.Service) { n.service.Follow(epoch, step.Leader, sent, s) },
		Commit:       n.applier.Commit,
		Truncated: func(from, to record.Position, tail record.Epoch) {
			text := fmt.Sprintf("truncated uncommitted records of epoch %d from the log (positions %d to %d)", tail, from, to)
			log := n.events.Add(adminapi.KindTruncated, epoch, text, "from", fmt.Sprint(from), "to", fmt.Sprint(to))
			log.Warn("uncommitted log tail truncated", "tail_epoch", tail)
		},
		InSync: func() {
			n.events.Add(adminapi.KindInSync, epoch, "in sync with leader "+step.Leader, "leader", step.Leader).Info("in sync with leader")
			post(func(r *role) { r.LinkIsInSync() })
		},
		SnapshotStarted: func(e repl.SnapshotEvent) {
			text := fmt.Sprintf("receiving a snapshot (%s) from %s, starting at position %d", e, step.Leader, e.Resumed)
			fields := []string{"leader", step.Leader, "start", fmt.Sprint(e.Start), "end", fmt.Sprint(e.End), "at", fmt.Sprint(e.Resumed)}
			n.events.Add(adminapi.KindSnapshotStarted, epoch, text, fields...).Info("receiving snapshot")
		},
		SnapshotReceived: func(e repl.SnapshotEvent) {
			n.faults.ExcuseLink()
			post(func(r *role) { r.installSnapshot(step, e) })
		},
		NoSpaceForSnapshot: func(e repl.SnapshotEvent) {
			post(func(r *role) { r.clearLogForSnapshot(step, e) })
		},
		Fenced: func(higher record.Epoch) {
			text := fmt.Sprintf("leader %s of epoch %d was fenced by the newer epoch %d", step.Leader, step.Epoch, higher)
			log := n.events.Add(adminapi.KindFenced, uint64(higher), text)
			log.Info("stale leader fenced", "leader", step.Leader, "stale_epoch", step.Epoch)
			post(func(r *role) {
				r.endedEpoch = step.Epoch
				r.LinkIsDead()
			})
		},
		Refused: func(code wire.Code, reason string) {
			if code == wire.CodeNotLeader {
				post(func(r *role) { r.endedEpoch = step.Epoch })
				return // this refusal is normal during a leader change
			}
			text := fmt.Sprintf("leader %s rejected this node: %s", step.Leader, reason)
			n.events.Add(adminapi.KindRefused, epoch, text, "code", fmt.Sprint(code))
			n.cfg.Logger.Error("rejected by leader", "epoch", epoch, "leader", step.Leader, "reason", reason)
		},
		LogFailed: n.handleLogError,
	}
}

// recordLostLink records a possible break of the replication link, unless a disk fault explains it.
func (n *Node) recordLostLink(epoch uint64) {
	fault, _ := n.watchdog.DiskProblem()
	if fault == "" {
		n.faults.LinkLost(epoch)
	}
}

// verifyZooKeeper checks the ZooKeeper connection after the leader has failed. The connected server
// may have failed with the leader's host, and an election needs a working connection.
func (n *Node) verifyZooKeeper() {
	// A short timeout is enough, because a read needs no quorum.
	ctx, cancel := context.WithTimeout(context.Background(), n.cfg.ElectionTimeout/4+2*n.zk.RoundTrip())
	defer cancel()
	n.zk.Verify(ctx)
}
