package node

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/problem"
	"baton/node/auth/zkpassword"
	"baton/node/broker"
	"baton/node/listener"
	"baton/node/znode"
	"baton/repl/election"
	"baton/repl/quorum"
	"baton/store/record"
	"baton/zkclient"
)

// roleStatus is the role loop's part of the node status.
type roleStatus struct {
	role, state, reason string
	leader              string
	epoch, sealed       uint64
	eid                 string
	registered          []string
	sizeMismatch        *adminapi.SizeMismatch
}

// statusAfter returns the role status that results from an election decision.
func (r *role) statusAfter(d election.Decision) roleStatus {
	s := roleStatus{role: r.roleName(), sealed: uint64(r.Self.Sealed), eid: r.snap.Self, sizeMismatch: r.sizeMismatch,
		registered: slices.Sorted(maps.Keys(r.View.Cluster.Members)), epoch: uint64(r.View.Cluster.Epoch)}
	switch s.role {
	case adminapi.RoleLeader:
		s.leader, s.epoch, s.state = r.Self.Node, uint64(r.Self.Leading), adminapi.StatePromoting
		if r.leadership.isServing() {
			s.state = adminapi.StateServing
		}
	case adminapi.RoleFollower, adminapi.RoleLearner:
		s.leader, s.epoch = r.View.Cluster.Leader, uint64(r.Self.Following)
	default:
		s.state, s.reason = adminapi.StateWaiting, d.Reason
		if d.Kind == election.Elect || d.Kind == election.BecomeLeader { // these reasons are labels, not sentences
			s.reason = "waiting for the elected leader to take over"
		}
		if r.Self.SealedHere != 0 {
			s.state = adminapi.StateSealed
		}
	}
	if r.isStarting(s) {
		return startingStatus(s, "joining the election group")
	}
	if !r.View.Connected && !(r.snap.Connected && r.progress.reading) {
		s.reason = "ZooKeeper is unreachable; failover is not possible until it returns"
		if errors.Is(r.snap.Err, zkclient.ErrAuth) {
			s.reason = r.Self.Node + " " + zkpassword.DeniedReason
		}
	}
	return s
}

// waitingStatus returns the status of a node that is neither leader nor follower.
func (r *role) waitingStatus(why string) roleStatus {
	s := roleStatus{role: adminapi.RoleElecting, state: adminapi.StateWaiting, reason: why, sealed: uint64(r.Self.Sealed),
		registered: slices.Sorted(maps.Keys(r.View.Cluster.Members)), epoch: uint64(r.View.Cluster.Epoch)}
	if r.claim.reason != "" || r.addressProblem.reported != "" {
		s.role = adminapi.RoleRefused
	}
	if r.isStarting(s) {
		if !r.snap.Connected {
			why = "connecting to ZooKeeper"
		}
		return startingStatus(s, why)
	}
	return s
}

// connectGrace is how long a node tries its first connection before it reports that ZooKeeper is
// unreachable.
const connectGrace = 2 * time.Second

// isStarting reports whether a node without a role is on its way to its first member znode.
func (r *role) isStarting(s roleStatus) bool {
	return s.role == adminapi.RoleElecting && !r.listed && (r.snap.Connected || !r.joined && time.Since(r.began) < connectGrace)
}

func startingStatus(s roleStatus, why string) roleStatus {
	s.role, s.state, s.reason = adminapi.RoleStarting, adminapi.StateWaiting, why
	return s
}

// roleName returns the adminapi.Role constant for the node's current activity.
func (r *role) roleName() string {
	switch {
	case r.leadership != nil:
		return adminapi.RoleLeader
	case r.last.Kind == election.Refuse:
		return adminapi.RoleRefused
	case r.follower != nil && r.Self.LinkUp && r.View.Cluster.Members[r.Self.Node] != r.Self.Incarnation:
		return adminapi.RoleLearner
	case r.follower != nil && r.Self.LinkDead == 0:
		return adminapi.RoleFollower
	}
	return adminapi.RoleElecting
}

// Status returns the node's status for GET /v1/status.
func (n *Node) Status() adminapi.Status {
	v := n.state.currentView()
	s := n.basicStatus(v)
	n.addCounters(&s, v.totals, v.leadership)
	n.history.addHistory(&s, v.elections.Recent)
	return s
}

// basicStatus returns the status without the history and the message totals.
func (n *Node) basicStatus(v roleView) adminapi.Status {
	rs, l, f := v.status, v.leadership, v.follower
	disk := n.health.DiskProblem()
	if disk.Fault != "" && (l == nil || rs.reason == "") {
		rs.reason = disk.Reason // a disk problem takes precedence over other reasons
	}
	meta := n.store.Meta()
	s := adminapi.Status{
		Node: n.cfg.ID, ClusterID: meta.ClusterID, Incarnation: meta.Incarnation, Version: n.cfg.Version,
		PID: os.Getpid(), StartedAt: n.started, Now: time.Now(),
		Role: rs.role, State: rs.state, Reason: rs.reason, DiskFault: disk.Fault, Leader: rs.leader, Epoch: rs.epoch, Sealed: uint64(meta.Sealed),
		Addresses: adminapi.Addresses(n.published),
		Sync:      n.policy.String(), Settings: n.settings + "&users=" + url.QueryEscape(n.users.Summary()),
		Quorum:    adminapi.Quorum{Replicas: n.clusterSize(), Size: quorum.Size(n.clusterSize())},
		ZooKeeper: n.zooKeeperStatus(rs), Security: n.certs.Describe(n.revocations.OwnProblem()),
	}
	s.Users, s.Storage, s.SizeMismatch = n.users.Describe(), n.logs.Describe(), rs.sizeMismatch
	s.Process, s.ApplyLagMS = n.sampler.latestSample(), n.applier.Lag().Milliseconds()
	s.Peers, s.Stopping = znode.PeersOf(n.group.Snapshot(), n.cfg.ID), n.isStopping()
	n.addPositions(&s)
	switch {
	case l != nil:
		l.addLeaderStatus(&s)
	case f != nil:
		describeLink(&s, f)
		s.Link.Stomp, s.Link.Admin = v.leaderAt[listener.STOMP], v.leaderAt[listener.Admin]
	}
	s.Usage = n.computeUsage(&s)
	n.addHalt(&s)
	n.ready.addReadiness(&s)
	return s
}

// computeUsage fills in Status.Usage from the other fields of the status.
func (n *Node) computeUsage(s *adminapi.Status) (u adminapi.Usage) {
	l, m := n.cfg.Limits.withDefaults(), s.Clients.Memory
	for _, x := range []adminapi.Utilization{
		{Used: m.Bodies, Limit: l.Server.BodyMemory}, {Used: m.Outputs, Limit: l.Server.OutputMemory}, {Used: m.Transactions, Limit: l.Broker.TransactionMemory},
		{Used: m.Topics, Limit: l.Broker.MemoryBytes}, {Used: m.Proposals, Limit: l.Broker.ProposalBytes}, {Used: m.Waiting, Limit: l.Broker.WaitingBytes},
	} {
		if u.Memory.Limit == 0 || float64(x.Used)/float64(x.Limit) > float64(u.Memory.Used)/float64(u.Memory.Limit) {
			u.Memory = x
		}
	}
	if u.Store.Limit = n.cfg.StoreLimit; u.Store.Limit == 0 {
		u.Store = adminapi.Utilization{Used: int64(s.Process.StoreBytes), Limit: int64(s.Process.StoreBytes + s.Process.DiskFree)}
		return u
	}
	u.Store.Used = int64(n.store.Index().TotalLiveBytes())
	return u
}

// RecordTimes returns when this node wrote, flushed, committed and applied the record at a log
// position.
func (n *Node) RecordTimes(position uint64) adminapi.RecordTimes {
	p := record.Position(position)
	l, _ := n.state.currentLeadership()
	out := adminapi.RecordTimes{Leads: l != nil}
	out.Committed, out.Applied = n.applier.Times(p)
	out.Written, out.Flushed = n.store.Log().WriteTimes(p)
	out.Now = time.Now()
	return out
}

func (n *Node) addPositions(s *adminapi.Status) {
	p := n.store.Log().Positions()
	applied, chain := n.store.Applied()
	s.Positions = adminapi.Positions{Start: uint64(p.Start), Checkpoint: min(uint64(n.store.Checkpoint()), uint64(applied)), Applied: uint64(applied), Commit: uint64(applied),
		Flush: uint64(p.Flush), Append: uint64(p.Append)}
	boundaries := n.store.Log().EpochBoundaries()
	for _, b := range boundaries[max(0, len(boundaries)-adminapi.EpochsMax):] {
		s.Epochs = append(s.Epochs, adminapi.EpochStart{Epoch: uint64(b.Epoch), Start: uint64(b.Start)})
	}
	s.Chain = adminapi.Chain{Position: uint64(applied), Hash: fmt.Sprintf("%016x", chain)}
	for _, c := range n.store.Index().Points() {
		s.Chain.Recent = append(s.Chain.Recent, adminapi.ChainPoint{Position: uint64(c.Position), Hash: fmt.Sprintf("%016x", c.Chain)})
	}
}

func (n *Node) zooKeeperStatus(rs roleStatus) adminapi.ZooKeeper {
	st := n.zk.State()
	return adminapi.ZooKeeper{Servers: n.cfg.ZK, Path: n.cfg.ZKPath, Connected: st.Connected, Server: st.Server,
		SessionID: fmt.Sprintf("%x", uint64(st.SessionID)), TimeoutMS: int(st.SessionTimeout.Milliseconds()), Eid: rs.eid, Expiries: int(st.Expiries),
		Auth: n.zkAuth.Describe()}
}

// totals accumulates the counters of closed brokers or past epochs.
type totals struct{ delivered, receipts, commits uint64 }

func (t *totals) add(l *leadership) {
	b, receipts, commits := l.readCounters()
	t.delivered += b.Delivered
	t.receipts += receipts
	t.commits += commits
}

// readCounters returns the counters of this leadership, including those of its closed brokers.
func (l *leadership) readCounters() (b broker.Stats, receipts, commits uint64) {
	l.mu.Lock()
	br, srv, earlier := l.mu.broker, l.mu.server, l.mu.earlier
	l.mu.Unlock()
	if br != nil {
		b = br.Stats()
	}
	if srv != nil {
		receipts = srv.Stats().Receipts
	}
	b.Delivered += earlier.delivered
	receipts += earlier.receipts
	return b, receipts, l.commits.Load()
}

func (n *Node) addCounters(s *adminapi.Status, t totals, l *leadership) {
	if l != nil {
		t.add(l)
	}
	w := n.store.Log().Metrics()
	c := &s.Counters
	c.Batches, c.Flushes, c.Delivered, c.Receipts, c.Commits = w.Batches, w.Flushes, t.delivered, t.receipts, t.commits
	stored := n.store.Index().Totals()
	c.Enqueued, c.Acked = stored.Enqueued, stored.Acked
}

// Queues returns all queues for GET /v1/queues. A follower reports only stored statistics, such as
// the depth.
func (n *Node) Queues() []adminapi.Queue {
	var list []adminapi.Queue
	if _, b, _, err := (operator{n}).requireLeader(); err == nil {
		list = b.Admin().Snapshot()
		found := n.history.currentWorkload()
		for i := range list {
			list[i].Symptom = found.SymptomOf(problem.OnQueue, list[i].Name)
		}
	} else {
		list = broker.QueueRows(n.store.Index())
	}
	n.rates.FillQueues(list, time.Now())
	return list
}

// Details returns the statistics for the ActiveMQ-compatible endpoints.
func (n *Node) Details() adminapi.Details {
	_, b, server, err := (operator{n}).requireLeader()
	if err != nil {
		return adminapi.Details{}
	}
	d := b.Admin().Details()
	d.Connections = server.Accepted()
	return d
}

// Topics returns the topic statistics for GET /v1/topics. It fails unless this node is the leader.
func (n *Node) Topics() ([]adminapi.Topic, error) {
	list, err := callBroker(operator{n}, false, func(a *broker.Admin) ([]adminapi.Topic, error) { return a.Topics(), nil })
	n.rates.FillTopics(list, time.Now())
	found := n.history.currentWorkload()
	for i := range list {
		list[i].Symptom = found.SymptomOf(problem.OnTopic, list[i].Name)
	}
	return list, err
}

// addHalt sets Status.Halt if the node cannot apply a committed batch.
func (n *Node) addHalt(s *adminapi.Status) {
	h := n.halt.Current()
	if h == nil {
		return
	}
	s.Halt, s.Reason = h, h.String()
	s.Positions.Commit = max(s.Positions.Commit, uint64(n.knownCommit()))
	if s.Role == adminapi.RoleLeader && s.State == adminapi.StatePromoting {
		s.State = adminapi.StateHalted
	}
}
