package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"

	"baton/node/admin/adminapi"
	"baton/node/broker"
	"baton/node/protocol/connector"
	"baton/node/protocol/stompserver"
	"baton/repl"
	"baton/repl/election"
	"baton/repl/progress"
	"baton/store/index"
	"baton/store/record"
)

// errSteppedDown is what proposals get whose leadership ended: whether they
// were committed is for the next leader to know.
var errSteppedDown = errors.New("node: not the leader any more")

// leadership is one epoch led by this node: the replicating leader, and once
// its first record is committed, the broker and its connectors.
type leadership struct {
	n        *Node
	epoch    record.Epoch
	leader   *repl.Leader
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup
	commits  atomic.Uint64          // proposals of clients that were committed
	gone     atomic.Pointer[string] // why clients and followers were let go for good, nil if they were not
	away     atomic.Pointer[string] // why there are no clients for now, nil if there may be
	back     chan struct{}          // capacity 1: away is nil again
	draining atomic.Bool            // the log is corrupt, and the leader is about to resign
	handed   bool                   // it began by a hand-over to this node
	mu       struct {
		sync.Mutex
		broker  *broker.Broker
		server  *connector.Server
		opened  int    // how many there were
		earlier totals // of those before
	}
}

// Lead implements election.Leader. Followers find this node by the address that is
// published next; clients when its first record is committed.
func (r *role) Lead(epoch record.Epoch, roster election.Roster) error {
	n := r.n
	ctx, cancel := context.WithCancel(r.ctx)
	l := &leadership{n: n, epoch: epoch, ctx: ctx, cancel: cancel, back: make(chan struct{}, 1), handed: r.handed == epoch}
	var source repl.SnapshotSource = n.snapshots
	if r.Self.Donor {
		source = nil // a snapshot would read the corrupt part of the log
	}
	leader, err := repl.StartLeader(repl.LeaderConfig{
		Identity: n.identity(), Epoch: epoch, Log: n.replLog(), Roster: roster, Policy: n.policy,
		Commit:            n.knownCommit(),
		Snapshots:         source,
		HeartbeatInterval: n.cfg.ElectionTimeout / 10,
		QuorumTimeout:     n.cfg.QuorumTimeout,
		HandOverTimeout:   n.cfg.ElectionTimeout,
		Listener:          l.listener(),
		Logger:            n.cfg.Logger,
	})
	if err != nil {
		cancel()
		return err
	}
	l.leader = leader
	r.leadership = l
	n.server.SetLeader(leader)
	n.state.setLeadership(l)
	l.wg.Go(l.runProgress)
	if r.Self.Donor {
		n.events.Add(adminapi.KindDamaged, uint64(epoch), "leading without clients, so that an intact log can copy the end of this one")
		return nil
	}
	l.wg.Go(l.runServe)
	l.wg.Go(l.runYield)
	l.wg.Go(l.runMove)
	l.wg.Go(l.runCompact)
	l.wg.Go(l.runForget)
	if n.cfg.Watchdog {
		l.wg.Go(l.runWatchdog)
	}
	return nil
}

// StopLeading implements election.Leader: clients are cut off without an ERROR, so
// that they fail over, then followers, then what waits for a quorum.
func (r *role) StopLeading(why string) {
	l := r.leadership
	r.leadership = nil
	r.n.state.setStatus(r.outside(why)) // the disk may hold up what follows
	r.n.state.setLeadership(nil)
	r.n.server.SetLeader(nil)
	l.stop()
	r.n.events.Add(adminapi.KindSteppedDown, uint64(l.epoch), fmt.Sprintf("no longer leads epoch %d: %s", l.epoch, why))
	r.wonFor = ""
}

func (l *leadership) stop() {
	l.cancel()
	l.cutOff()                    // clients first, so that they see a closed socket and no ERROR
	l.leader.Stop(errSteppedDown) // what waits in a proposal comes back
	l.wg.Wait()
	b, s := l.service()
	if s != nil {
		s.Close("this node does not lead any more")
	}
	l.n.applier.SetSink(nil)
	if b != nil {
		b.Close()
	}
}

// runServe opens the connectors when the epoch's first record is committed and
// everything committed is in the index, and again after clients had to be let go
// for a while.
func (l *leadership) runServe() {
	select {
	case <-l.leader.Ready():
	case <-l.ctx.Done():
		return
	}
	l.n.applier.Commit(l.leader.Commit())
	for upTo := l.leader.Commit(); ; upTo = l.n.store.Log().Positions().Append {
		// What was proposed for clients that were let go is in doubt until it is
		// applied; the next broker must not deliver what they have acknowledged.
		if l.awaitDoor() != nil || l.n.applier.Wait(l.ctx, upTo) != nil {
			return // stepping down, or the node is failing and says why itself
		}
		s, err := l.open()
		if err == nil {
			err = s.Serve()
		}
		if l.ctx.Err() != nil {
			return
		}
		if !errors.Is(err, connector.ErrClosed) {
			l.post(func(r *role) { r.Resign(fmt.Sprintf("cannot serve clients: %v", err)) })
			return
		}
		l.closeService()
	}
}

// closeService ends what open began, after clients were let go.
func (l *leadership) closeService() {
	b, s := l.service()
	s.Close("this node does not serve at the moment")
	l.n.applier.SetSink(nil)
	b.Close()
	figures, receipts, _ := l.figures()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.earlier.delivered, l.mu.earlier.receipts = figures.Delivered, receipts
	l.mu.broker, l.mu.server = nil, nil
}

// open makes a broker and a server that is ready to serve.
func (l *leadership) open() (*connector.Server, error) {
	n, name := l.n, l.name()
	bc := broker.Config{
		Proposer: l, Index: brokerIndex{n.store}, Messages: n.store,
		IDPrefix: "ID-" + name + "-", Policies: n.cfg.policies(), StoreBytes: n.cfg.StoreLimit, Limits: n.cfg.Limits.Broker, Logger: n.cfg.Logger,
		CronZone:  n.cfg.CronTimeZone,
		ClusterID: n.store.Meta().ClusterID,
		CatchUp:   func() { _ = l.awaitApplied() }, // an error ends the leadership, which says so itself
		OnFailure: l.cannotRead,
		OnChange:  func(c adminapi.Change) { n.audit.Add(c) },
	}
	ln, err := net.Listen("tcp", n.cfg.ListenStomp)
	if err != nil {
		return nil, err
	}
	doors := []*connector.Listener{{Listener: ln, Protocol: stompserver.New(stompserver.Config{Limits: n.cfg.Limits.frames(), BrokerID: n.brokerID()}), Port: n.certs.port(portStomp)}}
	switch door, err := n.openwireDoor(); {
	case err != nil:
		ln.Close()
		return nil, err
	case door != nil:
		doors = append(doors, door)
	}
	closeDoors := func() {
		for _, d := range doors {
			d.Close()
		}
	}
	var b *broker.Broker
	if err := n.applier.BuildSink(func() (index.Sink, error) {
		var err error
		b, err = broker.New(bc)
		return b, err
	}); err != nil {
		closeDoors()
		return nil, err
	}
	epoch := uint64(l.epoch)
	sc := connector.Config{
		Broker: b, Limits: n.cfg.Limits.Server, BodyMax: n.cfg.Limits.Body,
		Users: n.users.auth, Admit: n.fdLimit.AdmitClient, Logger: n.cfg.Logger, ServerName: "baton-" + name,
		OnFirstReceipt: func() {
			n.events.Add(adminapi.KindFirstReceipt, epoch, "the first producer heard success", "leader", n.cfg.ID)
		},
	}
	s, err := connector.New(sc, doors...)
	if err != nil {
		n.applier.SetSink(nil)
		b.Close()
		closeDoors()
		return nil, err
	}
	l.mu.Lock()
	l.mu.broker, l.mu.server = b, s
	l.mu.opened++
	l.mu.Unlock()
	if l.ctx.Err() != nil { // stopped meanwhile: stop may have missed the server
		s.Abort("this node does not lead any more")
		return s, nil
	}
	n.events.Add(adminapi.KindServing, epoch, fmt.Sprintf("%s serves clients on %s in epoch %d", n.cfg.ID, n.cfg.ListenStomp, l.epoch), "leader", n.cfg.ID)
	l.post(func(r *role) {}) // the status changed
	return s, nil
}

// name tells clients who serves them. It begins the ids of sessions and messages,
// so a broker that is not the first of its leadership has its number in it, with a
// letter between: the names of two nodes may differ by a number at the end.
func (l *leadership) name() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := leadershipName(l.n.cfg.ID, l.epoch)
	if l.mu.opened > 0 {
		name = fmt.Sprintf("%sr%d", name, l.mu.opened)
	}
	return name
}

// leadershipName is unique, for an epoch is led once; the node is there for
// people.
func leadershipName(node string, epoch record.Epoch) string {
	plain := strings.Map(func(c rune) rune {
		if c == '.' || c == '_' {
			return '-' // some clients escape or cut ids at other characters
		}
		return c
	}, node)
	return fmt.Sprintf("%s-%d", plain, epoch)
}

// service returns what serves clients, nil while nothing does.
func (l *leadership) service() (*broker.Broker, *connector.Server) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.broker, l.mu.server
}

// serving says whether the connectors are open.
func (l *leadership) serving() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.server != nil && l.away.Load() == nil && l.gone.Load() == nil
}

// post runs f in the role loop if this leadership is still the current one.
func (l *leadership) post(f func(*role)) {
	l.n.mail.post(func(r *role) {
		if r.leadership == l {
			f(r)
		}
	})
}

func (l *leadership) listener() repl.LeaderListener {
	n, epoch := l.n, uint64(l.epoch)
	return repl.LeaderListener{
		Commit: n.applier.Commit,
		FollowerAttached: func(f repl.FollowerAttached) {
			n.events.Add(adminapi.KindAttached, epoch, f.Node+" attached", "follower", f.Node, "from", fmt.Sprint(f.From))
		},
		FollowerLost: func(node string, err error) {
			n.events.Add(adminapi.KindDetached, epoch, fmt.Sprintf("lost follower %s: %v", node, err), "follower", node)
		},
		FollowerInSync: func(node string) {
			n.events.Add(adminapi.KindInSync, epoch, node+" is in sync", "follower", node)
		},
		CatchUp: func(node string, from, to record.Position) {
			n.events.Add(adminapi.KindCatchUp, epoch, fmt.Sprintf("%s catches up: %d bytes to go", node, to-from), "follower", node,
				"from", fmt.Sprint(from), "to", fmt.Sprint(to))
		},
		LearnerCaughtUp: func(node, incarnation string) {
			l.post(func(r *role) { r.Enlist(node, incarnation) })
		},
		Fenced: func(higher record.Epoch) {
			n.events.Add(adminapi.KindFenced, uint64(higher), fmt.Sprintf("epoch %d is fenced by epoch %d", l.epoch, higher))
			l.post(func(r *role) { r.StepDown(fmt.Sprintf("a follower sealed epoch %d", higher)) })
		},
		QuorumLost: func(missing []string) {
			n.events.Add(adminapi.KindNoQuorum, epoch, fmt.Sprintf("no quorum: %v missing; producers wait", missing))
		},
		QuorumBack: func() { n.events.Add(adminapi.KindQuorumBack, epoch, "the quorum is back") },
		SnapshotStarted: func(e repl.SnapshotEvent) {
			n.events.Add(adminapi.KindSnapshotStarted, epoch, fmt.Sprintf("sends the %s to %s, at %d: %s", e, e.Node, e.Resumed, e.Reason),
				"follower", e.Node, "start", fmt.Sprint(e.Start), "end", fmt.Sprint(e.End))
		},
		SnapshotFinished: func(e repl.SnapshotEvent, err error) {
			text := fmt.Sprintf("%s has the %s", e.Node, e)
			if err != nil {
				text = fmt.Sprintf("could not send the whole log to %s, which will ask again: %v", e.Node, err)
			}
			n.events.Add(adminapi.KindSnapshotFinished, epoch, text, "follower", e.Node, "start", fmt.Sprint(e.Start), "end", fmt.Sprint(e.End))
		},
		LogFailed: func(err error) {
			n.logFailed(err)
			l.post(func(r *role) { r.LeaderFailed() })
		},
	}
}

// Count implements election.Leader.
func (r *role) Count(changed map[string]string, roster election.Roster) bool {
	return r.leadership.leader.SetRoster(changed, roster) == nil
}

// Followers implements election.Leader.
func (r *role) Followers() election.Followers { return r.leadership.followers() }

func (l *leadership) followers() election.Followers {
	st := l.leader.Status()
	f := election.Followers{Ready: st.Ready, Agreed: st.Agreed, Learners: map[string]string{}}
	end := l.n.store.Log().Positions().Append
	for _, peer := range st.Followers {
		if !peer.Voter && peer.Connected && peer.State == progress.InSync {
			f.Learners[peer.Node] = peer.Incarnation
		}
		if peer.Voter && peer.Connected {
			f.Attached++
			if f.Flushed += peer.Flushed; peer.Flushed >= end {
				f.Complete++
			}
			if peer.State == progress.InSync {
				f.InSync = append(f.InSync, peer.Node)
			}
		}
	}
	return f
}
