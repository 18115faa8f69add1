package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"baton/node/internal/health"
	"baton/node/sleep"
	"baton/repl/quorum"
	"baton/store/vfs"
)

// transferTimeouts bounds a leadership transfer that a full disk causes, in election timeouts. It
// is also the minimum time between two attempts.
const handOverTimeouts = 5

// healthMonitor detects that this node cannot serve, and makes a leader give way to healthy nodes.
// Package health holds the rules.
type healthMonitor struct {
	n *Node

	reason    atomic.Pointer[string] // why this node should not lead; nil if it is healthy
	confirmed atomic.Int64           // start of the last successful ZooKeeper probe, in Unix nanoseconds
	asking    atomic.Bool
	handing   atomic.Bool
	handOver  time.Time // earliest time of the next transfer attempt; owned by run
}

// run checks the node's health until ctx ends. It must never wait for the disk, for a lock that is
// held during I/O, or for the role loop. Any of these may be blocked by the fault that it has to
// detect.
func (m *healthMonitor) run(ctx context.Context) {
	j := health.New(health.Config{ElectionTimeout: m.n.cfg.ElectionTimeout})
	tick := time.NewTicker(j.Every())
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		l, _ := m.n.state.leading()
		call := m.n.disk.Oldest()
		v := j.Look(time.Now(), m.sight(l, call))
		m.setTrouble(m.troubleOf(v, call))
		if l != nil && l.gone.Load() == nil {
			m.act(ctx, l, v)
		}
	}
}

// observeNode collects the input for the health rules. The argument call is the oldest pending disk
// operation.
func (m *healthMonitor) sight(l *leadership, call vfs.Call) health.Sight {
	log := m.n.store.Log()
	s := health.Sight{Call: call.Number, Full: log.Full()}
	if l == nil || l.gone.Load() != nil {
		return s
	}
	snap, fit := m.n.group.Snapshot(), map[string]bool{}
	if snap.Connected && snap.Cluster != nil {
		s.Succeeded = snap.Cluster.Epoch > uint64(l.epoch)
		for _, member := range snap.Members {
			fit[member.Data.Node] = member.Data.Trouble == "" && snap.Cluster.Members[member.Data.Node].Incarnation == member.Data.Incarnation
		}
	}
	s.Leads, s.Commit, s.Append = true, l.leader.Commit(), log.Positions().Append
	s.Quorum = quorum.Size(m.n.replicas())
	s.Confirmed = time.Unix(0, m.confirmed.Load())
	for _, f := range l.leader.Status().Followers {
		s.Others = append(s.Others, health.Other{Node: f.Node, Fit: fit[f.Node], Attached: f.Voter && f.Connected, Sent: f.Next, Flushed: f.Flushed})
	}
	return s
}

// describeVerdict describes the disk problem in v, or returns "" if there is none.
func (m *healthMonitor) troubleOf(v health.Verdict, call vfs.Call) string {
	switch {
	case v.Still >= m.n.cfg.ElectionTimeout:
		return fmt.Sprintf("the disk of %s stands still: a %s of %s does not end", m.n.cfg.ID, call.Kind, call.Name)
	case v.Full:
		return fmt.Sprintf("the disk of %s is full", m.n.cfg.ID)
	}
	return ""
}

// setUnhealthyReason stores the reason. When the node becomes healthy or unhealthy, it wakes the
// role loop to publish that.
func (m *healthMonitor) setTrouble(why string) {
	was := m.trouble()
	if why == "" {
		m.reason.Store(nil)
	} else {
		m.reason.Store(&why)
	}
	if (was == "") != (why == "") {
		m.n.mail.post(func(*role) {})
	}
}

// unhealthyReason returns why this node should not lead, or "" if it is healthy.
func (m *healthMonitor) trouble() string {
	if why := m.reason.Load(); why != nil {
		return *why
	}
	return ""
}

// enforceVerdict carries out the actions that v requires of the leader.
func (m *healthMonitor) act(ctx context.Context, l *leadership, v health.Verdict) {
	if v.Resign {
		l.letGo(fmt.Sprintf("%s (%s)", m.trouble(), max(v.Still, m.n.cfg.ElectionTimeout).Round(time.Millisecond)))
		return
	}
	if v.HandOver != "" && time.Now().After(m.handOver) && m.handing.CompareAndSwap(false, true) {
		m.handOver = time.Now().Add(handOverTimeouts * m.n.cfg.ElectionTimeout)
		go m.handOverTo(ctx, v.HandOver)
	}
	if v.Ask && m.asking.CompareAndSwap(false, true) {
		go m.askZooKeeper(ctx)
	}
	switch {
	case v.Close:
		l.closeDoor(fmt.Sprintf("%s is cut off from the other members and from ZooKeeper: another one may serve", m.n.cfg.ID))
	case !v.Ask:
		l.openDoor()
	}
}

// transferTo transfers leadership to a node that has free disk space.
func (m *healthMonitor) handOverTo(ctx context.Context, to string) {
	defer m.handing.Store(false)
	ctx, cancel := context.WithTimeout(ctx, handOverTimeouts*m.n.cfg.ElectionTimeout)
	defer cancel()
	if err := m.n.Transfer(ctx, to); err != nil {
		m.n.cfg.Logger.Warn("the disk is full, and leadership could not be handed over", "to", to, "err", err)
	}
}

// probeZooKeeper checks that ZooKeeper accepts a write, which shows that this node would learn of a
// new leader. It runs at most twice per election timeout.
func (m *healthMonitor) askZooKeeper(ctx context.Context) {
	defer m.asking.Store(false)
	began := time.Now()
	asking, cancel := context.WithTimeout(ctx, m.n.cfg.ElectionTimeout)
	defer cancel()
	if m.n.group.Confirm(asking) == nil {
		m.confirmed.Store(began.UnixNano())
	}
	sleep.For(ctx, m.n.cfg.ElectionTimeout/2-time.Since(began))
}
