// Package tuitest provides fixed cluster snapshots as test data for the console.
package tuitest

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/adminapi/history"
	"baton/node/listener"
	"baton/repl/quorum"
	"baton/tui/data"
)

// at is the timestamp of all test snapshots.
var at = time.Date(2026, 5, 14, 12, 41, 7, 0, time.UTC)

// At returns the timestamp of the test snapshots.
func At() time.Time { return at }

// State is a named test snapshot.
type State struct {
	Name string
	Snap *data.Snapshot
}

// A stateBuilder creates the snapshot of a named state.
type stateBuilder struct {
	name string
	make func() *data.Snapshot
}

var stateBuilders = []stateBuilder{
	{"healthy", Healthy},
	{"catching-up", CatchingUp},
	{"failover", Failover},
	{"failed-over", FailedOver},
	{"no-quorum", NoQuorum},
	{"zk-down", ZooKeeperDown},
	{"paused", Paused},
	{"partitioned", Partitioned},
	{"stale", StaleLeader},
	{"attached", Attached},
	{"starting", Starting},
	{"empty", Empty},
	{"one-node", OneNode},
	{"five-nodes", FiveNodes},
	{"unsanitized", Unsanitized},
	{"two-failovers", TwoFailovers},
	{"past-outages", PastOutages},
	{"client-impact", ClientImpact},
	{"lesson", Lesson},
	{"lesson-step-passed", LessonStepPassed},
	{"message-held", MessageHeld},
	{"message-question", MessageQuestion},
	{"message-elected", MessageElected},
	{"faulty-links", FaultyLinks},
	{"replayed", Replayed},
	{"activemq", ActiveMQ},
	{"ensemble", Ensemble},
}

func (b stateBuilder) build() *data.Snapshot {
	snap := b.make()
	snap.Derive()
	addHistory(snap)
	return snap
}

// States returns a new copy of every test snapshot, with derived fields filled in.
func States() []State {
	var out []State
	for _, b := range stateBuilders {
		out = append(out, State{b.name, b.build()})
	}
	return out
}

const position = 1_048_210

// Healthy returns three nodes that are in sync, with n1 as the leader.
func Healthy() *data.Snapshot {
	s := &data.Snapshot{
		At:         at,
		Seq:        1,
		Cluster:    "demo",
		Launched:   true,
		QueuesFrom: "n1",
		QueuesAt:   at.Add(-100 * time.Millisecond),
		Queues:     sampleQueues(),
		Ledger: data.Ledger{
			OK:        true,
			Sent:      418_204,
			Confirmed: 418_203,
			Received:  417_990,
			Rate:      1250,
		},
		Tree:    newTree(7, "elected", "n1", 3),
		Servers: standaloneServer(),
		Links:   healthyLinks(3),
		Chains:  data.Chains{Replicas: 3, Position: 1_048_210},
	}
	for i := 1; i <= 3; i++ {
		s.Nodes = append(s.Nodes, newFollower(i, 3))
		s.Processes = append(s.Processes, data.Process{
			Name:  nodeID(i),
			Kind:  "node",
			State: data.ProcessRunning,
			PID:   4710 + i,
			Since: at.Add(-842 * time.Second),
		})
	}
	s.Processes = append(s.Processes, data.Process{
		Name:  "zookeeper",
		Kind:  data.KindZooKeeper,
		State: data.ProcessRunning,
		PID:   4700,
		Since: at.Add(-843 * time.Second),
	})
	makeLeader(s, 0, 7)
	setWrites(s, position, at)
	addEvents(s,
		"-19s n1 zk.connected connected to ZooKeeper",
		"-18s n1 election.elected n1 elected leader for epoch 7: it has the longest log",
		"-17.9s n1 election.serving n1 is accepting connections on 127.0.0.1:61613 in epoch 7",
		"-17.7s n1 election.first_receipt first send confirmed",
		"-17.2s n2 repl.in_sync in sync with leader n1",
		"-17.1s n3 repl.in_sync in sync with leader n1")
	return s
}

// setWrites gives s twelve seconds of writes, which end at a log position and at a time.
func setWrites(s *data.Snapshot, end uint64, until time.Time) {
	const seconds, bytesPerSecond = 12, 60_000
	s.Writes = nil
	for age := uint64(seconds); age > 0; age-- {
		s.Writes = append(s.Writes, data.WriteSecond{
			At:       until.Add(-time.Duration(age) * time.Second),
			From:     end - age*bytesPerSecond,
			To:       end - (age-1)*bytesPerSecond,
			Messages: 96 + age*7%9,
		})
	}
	s.WritesEnd = end
	s.LeaderCommit = end
}

func nodeID(i int) string { return fmt.Sprintf("n%d", i) }

// newFollower returns node number i as an in-sync follower of n1.
func newFollower(i, replicas int) data.Node {
	base := 61610 + 10*(i-1)
	return data.Node{
		ID:       nodeID(i),
		Admin:    fmt.Sprintf("127.0.0.1:%d", base+1),
		Fresh:    data.Fresh,
		SeenAt:   at.Add(-80 * time.Millisecond),
		CPU:      3,
		InRate:   -1,
		OutRate:  -1,
		ByteRate: 310_000,
		Status: adminapi.Status{
			Node:      nodeID(i),
			ClusterID: "c0ffee",
			Version:   "1.0.0",
			PID:       4710 + i,
			StartedAt: at.Add(-842 * time.Second),
			Now:       at,
			Role:      adminapi.RoleFollower,
			State:     adminapi.StateInSync,
			Leader:    "n1",
			Epoch:     7,
			Sealed:    7,
			Epochs:    []adminapi.EpochStart{{Epoch: 6, Start: 0}, {Epoch: 7, Start: 700_000}},
			Addresses: adminapi.Addresses{
				listener.STOMP: fmt.Sprintf("127.0.0.1:%d", base+3),
				listener.Repl:  fmt.Sprintf("127.0.0.1:%d", base+9),
				listener.Admin: fmt.Sprintf("127.0.0.1:%d", base+1),
			},
			Positions: adminapi.Positions{Applied: position, Commit: position, Flush: position, Append: position},
			Counters:  adminapi.Counters{Enqueued: 418_203},
			Sync:      "quorum_disk",
			Quorum:    adminapi.Quorum{Replicas: replicas, Size: quorum.Size(replicas)},
			Link:      &adminapi.Link{Leader: "n1", Address: "127.0.0.1:61619", Connected: true, LastHeardMS: 40},
			ZooKeeper: adminapi.ZooKeeper{
				Path:      "/baton/demo",
				Connected: true,
				Server:    "127.0.0.1:61610",
				SessionID: fmt.Sprintf("0x1%x", 0xa+i),
				TimeoutMS: 4000,
				Eid:       fmt.Sprintf("%010d", 20+i),
			},
			Process: adminapi.Process{
				CPUSeconds: 31,
				RSSBytes:   48 << 20,
				Goroutines: 64,
				StoreBytes: 212 << 20,
				DiskFree:   new(uint64(98 << 30)),
				DiskSize:   100 << 30,
			},
		},
	}
}

// makeLeader makes a node the leader of an epoch and fills in its list of followers.
func makeLeader(s *data.Snapshot, leaderIndex int, epoch uint64) {
	leader := &s.Nodes[leaderIndex]
	leader.Status.Role = adminapi.RoleLeader
	leader.Status.State = adminapi.StateServing
	leader.Status.Leader = leader.ID
	leader.Status.Epoch = epoch
	leader.Status.Link = nil
	leader.CPU = 8
	leader.InRate = 1250
	leader.OutRate = 1180
	leader.Producers = 5
	leader.Status.Clients = adminapi.Clients{Connections: 12, Subscriptions: 7}
	leader.Status.Counters = adminapi.Counters{Enqueued: 418_203, Acked: 417_990, CommitP50: 1.1, CommitP99: 4}
	leader.Status.Sends = adminapi.Sends{ConfirmMS: 1.3}
	leader.Status.Process.RSSBytes = 61 << 20

	// The leader and its responding followers count toward the quorum.
	leader.Status.Followers = nil
	q := &leader.Status.Quorum
	q.InSync = 1
	q.OK = false
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if i != leaderIndex && n.Fresh == data.Fresh && n.Status.Role == adminapi.RoleFollower {
			leader.Status.Followers = append(leader.Status.Followers, inSyncFollower(n.ID))
			q.InSync++
		}
	}
	q.OK = q.InSync >= q.Size
	s.QueuesFrom = leader.ID
}

// inSyncFollower returns the leader's view of a follower that has the whole log.
func inSyncFollower(id string) adminapi.Follower {
	return adminapi.Follower{
		LagBytes:   new(uint64),
		LagSeconds: new(float64),
		Node:       id,
		State:      adminapi.StateInSync,
		Voter:      true,
		Connected:  true,
		Received:   position,
		Flushed:    position,
		Next:       position,
		RTTMillis:  0.4,
	}
}

// followerStatus returns the leader's status record for a follower, or nil if there is none.
func followerStatus(s *data.Snapshot, leader int, node string) *adminapi.Follower {
	fs := s.Nodes[leader].Status.Followers
	for i := range fs {
		if fs[i].Node == node {
			return &fs[i]
		}
	}
	return nil
}

// newTree returns the ZooKeeper tree of n nodes that have all sealed the given epoch.
func newTree(epoch uint64, phase, leader string, n int) data.Tree {
	t := data.Tree{
		At:        at.Add(-60 * time.Millisecond),
		Path:      "/baton/demo",
		Server:    "127.0.0.1:61610",
		SessionMS: 4000,
		Replicas:  n,
		Epoch:     epoch,
		Phase:     phase,
		Leader:    leader,
	}
	for i := 1; i <= n; i++ {
		t.Registered = append(t.Registered, nodeID(i))
		t.Members = append(t.Members, data.Member{
			Eid:      fmt.Sprintf("%010d", 20+i),
			Node:     nodeID(i),
			Session:  fmt.Sprintf("0x1%x", 0xa+i),
			Position: position,
			Epoch:    epoch,
			Weight:   1,
			Sealed:   epoch,
			Admin:    fmt.Sprintf("127.0.0.1:%d", 61610+10*(i-1)+1),
		})
	}
	return t
}

func sampleQueues() []data.QueueRow {
	row := func(name string, depth uint64, in, out float64, consumers int, oldest int64, trend ...float64) data.QueueRow {
		return data.QueueRow{
			Queue: adminapi.Queue{
				Name:      name,
				Depth:     depth,
				Consumers: consumers,
				Unacked:   consumers * 8,
				OldestMS:  oldest,
				Bytes:     depth * 300,
			},
			InRate:  in,
			OutRate: out,
			Trend:   trend,
		}
	}
	return []data.QueueRow{
		row("DLQ", 3, 0, 0, 0, 14_520_000, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3),
		row("audit.events", 90_211, 900, 610, 1, 134_000, 60e3, 63e3, 66e3, 70e3, 73e3, 76e3, 80e3, 83e3, 86e3, 90e3),
		row("mail.out", 0, 12, 12, 1, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0),
		row("orders", 1204, 310, 305, 4, 3100, 400, 500, 500, 700, 800, 900, 900, 1000, 1100, 1204),
		row("payments", 88, 120, 120, 2, 200, 120, 118, 119, 117, 110, 100, 95, 90, 88, 88),
		row("日本語.キュー", 17, 2.5, 1.5, 1, 900, 1, 2, 3, 5, 8, 9, 11, 13, 15, 17),
	}
}

// addEvents appends events given in the form "-19s node kind text".
func addEvents(s *data.Snapshot, lines ...string) {
	for _, l := range lines {
		words := strings.SplitN(l, " ", 4)
		ago := words[0]
		node := words[1]
		kind := words[2]
		text := words[3]
		offset, err := time.ParseDuration(ago)
		if err != nil {
			panic(err)
		}
		s.EventsTotal++
		e := adminapi.Event{At: s.At.Add(offset), Node: node, Kind: kind, Text: text}
		if kind == data.KindConsole {
			e = data.NewActionEvent(e.At, node, text)
		}
		e.Seq = s.EventsTotal
		s.Events = append(s.Events, e)
	}
}

// addHistory gives a derived snapshot one sample for each of the last 50 seconds. Until the last action or failover,
// n1 leads a healthy cluster. From then on, the nodes have their present states, and their lag grows.
func addHistory(s *data.Snapshot) {
	const seconds = 50
	present := data.NewSample(s, s)
	changed := s.At.Add(-seconds * time.Second)
	for _, e := range s.Events {
		if e.Kind == data.KindConsole {
			changed = e.At
		}
	}
	for age := seconds - 1; age >= 0 && s.Epoch > 0; age-- {
		when := s.At.Add(-time.Duration(age) * time.Second)
		sample := present
		sample.From = when.UnixMilli()
		sample.To = sample.From
		sample.AfterGap = false
		sample.Nodes = slices.Clone(present.Nodes)
		for i := range sample.Nodes {
			sample.Nodes[i].Behind /= uint64(1 + age)
		}
		if when.Before(changed) {
			makeHealthy(&sample)
		}
		if when.Before(changed) || s.Condition.Serves() {
			sample.Sends = uint64(1250 + 90*math.Sin(float64(age)))
			sample.SendsMS = 1000
		}
		sample.Queues = nil
		for _, q := range s.Queues[:min(len(s.Queues), history.QueuesMax)] {
			if age < len(q.Trend) {
				depth := uint64(q.Trend[len(q.Trend)-1-age])
				sample.Queues = append(sample.Queues, history.QueueSample{Name: q.Name, Depth: depth, Low: depth})
			}
		}
		s.History = s.History.Append(sample)
	}
}

// makeHealthy makes n1 the leader of epoch 7 in a sample, and the other nodes its followers.
func makeHealthy(sample *history.Sample) {
	sample.Outage = false
	sample.Epoch = 7
	sample.Winner = "n1"
	sample.ZooKeeper = history.Serving
	for i, n := range sample.Nodes {
		sample.Nodes[i] = history.NodeSample{ID: n.ID, Activity: history.Following, Leader: "n1"}
	}
	sample.Nodes[0].Activity = history.Serving
}

// newFailover returns a failover from n1 to n2. The ago argument is the age of the fault, and each
// phase is an offset from the fault.
func newFailover(id int, ago time.Duration, action, target string, phases ...time.Duration) failover.Run {
	r := failover.Run{
		ID:           id,
		Action:       action,
		Cause:        action + " " + target,
		Fault:        at.Add(-ago),
		LeaderBefore: "n1",
		EpochBefore:  7,
	}
	for i, phaseEnd := range []*time.Time{&r.Detected, &r.Sealed, &r.Elected, &r.Promoted, &r.FirstReceipt} {
		if i < len(phases) {
			*phaseEnd = r.Fault.Add(phases[i])
		}
	}
	if len(phases) > 1 {
		r.Epoch = 8
	}
	if len(phases) > 2 {
		r.LeaderAfter = "n2"
	}
	r.Heard = r.Done()
	return r
}

// earlierFailover returns the failover that made n1 the leader of epoch 7.
func earlierFailover() failover.Run {
	r := newFailover(1, 14*time.Minute, "kill", "n3", 12*ms, 21*ms, 30*ms, 62*ms, 96*ms)
	r.LeaderBefore, r.LeaderAfter = "n3", "n1"
	r.EpochBefore, r.Epoch = 6, 7
	return r
}

// setFailovers stores the failovers in s, and for each an outage from its fault to its promotion.
func setFailovers(s *data.Snapshot, runs ...failover.Run) {
	s.Failovers = runs
	s.Outages = nil
	for _, r := range runs {
		o := failover.Outage{
			Start:        r.Fault,
			Accuracy:     failover.Exact,
			Ongoing:      !r.Served(),
			Cause:        r.Cause,
			LeaderBefore: r.LeaderBefore,
			EpochBefore:  r.EpochBefore,
		}
		if r.Served() {
			o.Duration = r.Promoted.Sub(r.Fault)
			o.LeaderAfter = r.LeaderAfter
			o.Epoch = r.Epoch
		}
		s.Outages = append(s.Outages, o)
	}
}

// MustState returns the snapshot of the named state in [States]. It panics if there is none.
func MustState(name string) *data.Snapshot {
	for _, b := range stateBuilders {
		if b.name == name {
			return b.build()
		}
	}
	panic("tuitest: unknown state " + name)
}
