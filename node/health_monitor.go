package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/internal/health"
	"baton/repl/quorum"
	"baton/store/vfs"
)

// handOverTimeouts is how long a hand-over because of this node's disk may take, and
// how long none is tried after it has begun, in election timeouts.
const handOverTimeouts = 5

// healthState is what runWatch has found out about this node. Its parts are set by
// that goroutine and read by any.
type healthState struct {
	trouble   atomic.Pointer[string] // why it had better not lead, nil if it may
	confirmed atomic.Int64           // when ZooKeeper was last asked and took a write, Unix nanoseconds
	asking    atomic.Bool
	handing   atomic.Bool
	handOver  time.Time // runWatch's: none is tried before
}

// runWatch looks whether this node can serve, and lets go of its clients if it
// cannot and others could. Nothing that it does waits for the disk, for a lock
// that is held over I/O, or for the role loop, which may be waiting for them.
func (n *Node) runWatch(ctx context.Context) {
	j := health.New(health.Config{ElectionTimeout: n.cfg.ElectionTimeout})
	tick := time.NewTicker(j.Every())
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		l, _ := n.leading()
		call := n.disk.Oldest()
		v := j.Look(time.Now(), n.sight(l, call))
		n.setTrouble(n.troubleOf(v, call))
		if l != nil && l.gone.Load() == nil {
			n.act(ctx, l, v)
		}
	}
}

// sight gathers what the judge wants to see.
func (n *Node) sight(l *leadership, call vfs.Call) health.Sight {
	log := n.store.Log()
	s := health.Sight{Call: call.Number, Full: log.Full()}
	if l == nil || l.gone.Load() != nil {
		return s
	}
	snap, fit := n.group.Snapshot(), map[string]bool{}
	if snap.Connected && snap.Cluster != nil {
		s.Succeeded = snap.Cluster.Epoch > uint64(l.epoch)
		for _, m := range snap.Members {
			fit[m.Data.Node] = m.Data.Trouble == "" && snap.Cluster.Members[m.Data.Node].Incarnation == m.Data.Incarnation
		}
	}
	s.Leads, s.Commit, s.Append = true, l.leader.Commit(), log.Positions().Append
	s.Quorum = quorum.Size(n.replicas())
	s.Confirmed = time.Unix(0, n.health.confirmed.Load())
	for _, f := range l.leader.Status().Followers {
		s.Others = append(s.Others, health.Other{Node: f.Node, Fit: fit[f.Node], Attached: f.Voter && f.Connected, Sent: f.Next, Flushed: f.Flushed})
	}
	return s
}

// troubleOf is a verdict in words, "" if the disk is well.
func (n *Node) troubleOf(v health.Verdict, call vfs.Call) string {
	switch {
	case v.Still >= n.cfg.ElectionTimeout:
		return fmt.Sprintf("the disk of %s stands still: a %s of %s does not end", n.cfg.ID, call.Kind, call.Name)
	case v.Full:
		return fmt.Sprintf("the disk of %s is full", n.cfg.ID)
	}
	return ""
}

// setTrouble lets the others know when trouble comes or goes.
func (n *Node) setTrouble(why string) {
	was := n.trouble()
	if why == "" {
		n.health.trouble.Store(nil)
	} else {
		n.health.trouble.Store(&why)
	}
	if (was == "") != (why == "") {
		n.mail.post(func(*role) {})
	}
}

// trouble says why this node had better not lead, "" if it may.
func (n *Node) trouble() string {
	if why := n.health.trouble.Load(); why != nil {
		return *why
	}
	return ""
}

// act does what the judge says of this leadership.
func (n *Node) act(ctx context.Context, l *leadership, v health.Verdict) {
	if v.Resign {
		l.letGo(fmt.Sprintf("%s (%s)", n.trouble(), max(v.Still, n.cfg.ElectionTimeout).Round(time.Millisecond)))
		return
	}
	if v.HandOver != "" && time.Now().After(n.health.handOver) && n.health.handing.CompareAndSwap(false, true) {
		n.health.handOver = time.Now().Add(handOverTimeouts * n.cfg.ElectionTimeout)
		go n.handOverTo(ctx, v.HandOver)
	}
	if v.Ask && n.health.asking.CompareAndSwap(false, true) {
		go n.askZooKeeper(ctx)
	}
	switch {
	case v.Close:
		l.closeDoor(fmt.Sprintf("%s is cut off from the other members and from ZooKeeper: another one may serve", n.cfg.ID))
	case !v.Ask:
		l.openDoor()
	}
}

// handOverTo gives leadership to a node whose disk has room.
func (n *Node) handOverTo(ctx context.Context, to string) {
	defer n.health.handing.Store(false)
	ctx, cancel := context.WithTimeout(ctx, handOverTimeouts*n.cfg.ElectionTimeout)
	defer cancel()
	if err := n.Transfer(ctx, to); err != nil {
		n.cfg.Logger.Warn("the disk is full, and leadership could not be handed over", "to", to, "err", err)
	}
}

// askZooKeeper finds out whether this node would hear of another leader. It is
// done once in half an election timeout.
func (n *Node) askZooKeeper(ctx context.Context) {
	defer n.health.asking.Store(false)
	began := time.Now()
	asking, cancel := context.WithTimeout(ctx, n.cfg.ElectionTimeout)
	defer cancel()
	if n.group.Confirm(asking) == nil {
		n.health.confirmed.Store(began.UnixNano())
	}
	select {
	case <-ctx.Done():
	case <-time.After(n.cfg.ElectionTimeout/2 - time.Since(began)):
	}
}

// letGo ends at once what clients and followers have of this leadership, and
// waits for nothing. The role loop does the rest, when the disk lets it.
func (l *leadership) letGo(why string) {
	if !l.gone.CompareAndSwap(nil, &why) {
		return
	}
	l.cancel()
	l.cutOff()
	l.leader.End(errSteppedDown)
	l.n.events.Add(adminapi.KindResigned, uint64(l.epoch), why)
	l.post(func(r *role) {
		r.StandBack(why)
		r.StepDown(why)
	})
}

// cutOff closes the connections of clients and their port.
func (l *leadership) cutOff() {
	if _, s := l.service(); s != nil {
		s.CutOff("this node does not serve any more")
	}
}

// closeDoor lets clients go until openDoor, and goes on leading: if nobody else
// was elected meanwhile, this node serves again as soon as it hears a quorum,
// whether ZooKeeper is there or not.
func (l *leadership) closeDoor(why string) {
	if l.away.CompareAndSwap(nil, &why) {
		l.n.events.Add(adminapi.KindNoQuorum, uint64(l.epoch), why)
	}
	l.cutOff() // each time: it may have been about to open
}

func (l *leadership) openDoor() {
	if l.away.Swap(nil) != nil {
		poke(l.back)
	}
}

// awaitDoor returns when clients may come.
func (l *leadership) awaitDoor() error {
	for l.away.Load() != nil {
		select {
		case <-l.back:
		case <-l.ctx.Done():
			return l.ctx.Err()
		}
	}
	return l.ctx.Err()
}
