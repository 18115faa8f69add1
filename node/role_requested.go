package node

import (
	"context"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/repl"
	"baton/zkclient/group"
)

// An election that an operator requested does not count towards the problem repeated-elections. The
// node that knows of the request publishes the ending epoch in its member znode. Every other node
// copies the highest published epoch to its own znode, so a restarted node learns it too.

// markRequested tells all nodes that an operator ends the leadership of an epoch. It does not wait.
func (n *Node) markRequested(epoch uint64) {
	n.state.markRequested(epoch)
	n.mail.wake() // the next iteration of the role loop publishes the epoch
}

// announceTimeout limits the waits in announceExit, announceKill and recordRequestedKill.
const announceTimeout = 250 * time.Millisecond

// announceExit tells all nodes that this leader is about to exit on request. It waits until ZooKeeper
// has stored the announcement. It has no effect on a node that does not lead.
func (n *Node) announceExit(cause adminapi.EndCause) {
	l, _ := n.state.currentLeadership()
	if l == nil {
		return
	}
	l.announceEnd(cause)
	epoch := uint64(l.epoch)
	n.markRequested(epoch)
	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	for sleep.For(ctx, time.Millisecond) {
		s := n.group.Snapshot()
		stored := slices.ContainsFunc(s.Members, func(m group.Member) bool { return m.Data.Requested >= epoch })
		if stored || !s.Connected {
			return
		}
	}
}

// announceKill is like announceExit, but also waits until each connected follower has answered a heartbeat
// that carries the cause. A kill would otherwise end the process before the followers have read it.
// The whole wait is limited to announceTimeout, so a follower that is cut off or far behind can miss the cause.
func (n *Node) announceKill() {
	l, _ := n.state.currentLeadership()
	if l == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	n.announceExit(adminapi.EndKill)
	announced := time.Now() // every heartbeat that is sent from now on carries the cause
	l.leader.SendHeartbeats()
	isUninformed := func(f repl.FollowerStatus) bool { return f.Connected && f.Echoed.Before(announced) }
	for sleep.For(ctx, time.Millisecond) {
		if !slices.ContainsFunc(l.leader.Status().Followers, isUninformed) {
			return
		}
	}
}

// recordRequestedKill keeps the next process from counting a kill as a crash. A stalled disk must not
// prevent the kill, so the wait is limited.
func (n *Node) recordRequestedKill() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.logCloseError("crash history", n.faults.Close())
	}()
	select {
	case <-done:
	case <-time.After(announceTimeout):
	}
}
