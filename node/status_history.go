package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/problem"
	"baton/node/broker"
	"baton/node/broker/policy"
	"baton/node/sleep"
	"baton/store/record"
)

const (
	// historyInterval is the time between two samples. With many queues, the interval of the workload
	// samples is queueSampleBudget times the number of queues, up to maxWorkloadInterval.
	historyInterval     = time.Second
	queueSampleBudget   = 2 * time.Millisecond
	maxWorkloadInterval = 10 * time.Second
	// minCachedQueues and maxQueueCacheAge limit the use of a queueCache.
	minCachedQueues  = 500
	maxQueueCacheAge = 2 * time.Minute
)

// historyRecorder samples the node for Status.History. Package problem holds the rules. The node
// and its workload have separate loops, because a stalled disk can block a workload sample.
type historyRecorder struct {
	n        *Node
	node     atomic.Pointer[[]adminapi.Symptom]
	workload atomic.Pointer[workloadFindings] // nil unless the node serves clients
}

type workloadFindings struct {
	problem.Findings
	broker *broker.Broker // the findings are outdated when this broker has closed
}

// sampleNode tracks the symptoms of the node until ctx ends.
func (h *historyRecorder) sampleNode(ctx context.Context) {
	var tracker problem.NodeTracker
	for sleep.For(ctx, historyInterval) {
		m := h.n.store.Log().Metrics()
		symptoms := tracker.Observe(h.n.basicStatus(h.n.state.currentView()), problem.Syncs{Count: m.Flushes, Total: m.FlushTotal})
		h.node.Store(&symptoms)
	}
}

// sampleWorkload tracks the symptoms of destinations, transactions and clients until ctx ends.
func (h *historyRecorder) sampleWorkload(ctx context.Context) {
	var tracker problem.WorkloadTracker
	var cache queueCache
	for queues := 0; sleep.For(ctx, min(max(historyInterval, time.Duration(queues)*queueSampleBudget), maxWorkloadInterval)); {
		_, b, server, err := (operator{h.n}).requireLeader()
		if last := h.workload.Load(); last != nil && last.broker != b {
			h.workload.Store(nil)
			tracker, cache, queues = problem.WorkloadTracker{}, queueCache{}, 0
		}
		if err != nil {
			continue
		}
		w := b.Admin().Workload()
		w.Queues, w.Clients = cache.readQueues(h.n, b), server.Symptoms()
		found := &workloadFindings{tracker.Observe(time.Now(), w), b}
		if slices.ContainsFunc(found.Symptoms, func(x adminapi.Symptom) bool { return x.Remote != "" }) {
			identifyClients(found.Symptoms, server.Connections(""))
		}
		h.workload.Store(found)
		queues = len(w.Queues)
	}
}

// A queueCache avoids repeated snapshots of many idle queues.
type queueCache struct {
	queues        []adminapi.Queue
	at            time.Time
	applied       record.Position
	subscriptions int
}

// readQueues returns the previous snapshot if it is large and recent, and neither the log nor the
// number of subscriptions has changed. An age alarm depends on the time, so it disables the cache.
func (c *queueCache) readQueues(n *Node, b *broker.Broker) []adminapi.Queue {
	applied, _ := n.store.Applied()
	subscriptions := b.Stats().Subscriptions
	if len(c.queues) < minCachedQueues || time.Since(c.at) > maxQueueCacheAge || applied != c.applied || subscriptions != c.subscriptions ||
		slices.ContainsFunc(n.cfg.Policies, func(r policy.Rule) bool { return r.Policy.Alarm.Oldest > 0 }) {
		*c = queueCache{b.Admin().Snapshot(), time.Now(), applied, subscriptions}
	}
	return c.queues
}

// identifyClients names the client of each symptom so that baton client disconnect finds it.
func identifyClients(symptoms []adminapi.Symptom, conns []adminapi.Connection) {
	for i := range symptoms {
		x := &symptoms[i]
		at := slices.IndexFunc(conns, func(c adminapi.Connection) bool { return c.Address == x.Remote })
		if at < 0 { // the client has left, or the symptom concerns no single connection
			x.Client = cmp.Or(x.Client, x.Remote)
			continue
		}
		name := conns[at].DisplayName()
		x.Client = fmt.Sprintf("%.64s", cmp.Or(name, x.Remote))
		if x.Client != name || slices.ContainsFunc(conns, func(c adminapi.Connection) bool {
			return c.ID != conns[at].ID && (c.DisplayName() == name || fmt.Sprint(c.ID) == name)
		}) {
			x.Connection = conns[at].ID
		}
	}
}

// currentWorkload returns the last findings, or empty findings if the node does not serve clients.
func (h *historyRecorder) currentWorkload() *workloadFindings {
	_, b, _, _ := (operator{h.n}).requireLeader()
	if w := h.workload.Load(); w != nil && w.broker == b {
		return w
	}
	return &workloadFindings{}
}

// addHistory sets Status.History.
func (h *historyRecorder) addHistory(s *adminapi.Status, elections []adminapi.Election) {
	w := h.currentWorkload()
	s.History = adminapi.History{Symptoms: w.Symptoms, Omitted: w.Omitted, Elections: elections}
	if own := h.node.Load(); own != nil {
		s.History.Symptoms = slices.Concat(*own, w.Symptoms)
	}
}
