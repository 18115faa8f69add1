package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/health"
	"baton/node/pkg/sleep"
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

// history holds the samples for Status.History. Package health holds the rules. The node
// and its workload have separate loops, because a stalled disk can block a workload sample.
type history struct {
	node     atomic.Pointer[[]adminapi.Symptom]
	workload atomic.Pointer[workloadFindings] // nil unless the node serves clients
}

type workloadFindings struct {
	health.Findings
	broker *broker.Broker // the findings are outdated when this broker has closed
}

// sampleNode tracks the symptoms of the node until ctx ends.
func (c *Collector) sampleNode(ctx context.Context) {
	var tracker health.NodeTracker
	for sleep.UntilTick(ctx, historyInterval) {
		logMetrics := c.cfg.Store.Log().Metrics()
		syncs := health.Syncs{Count: logMetrics.Flushes, Total: logMetrics.FlushTotal}
		symptoms := tracker.Observe(c.basicStatus(c.cfg.Roles.Role()), syncs)
		c.history.node.Store(&symptoms)
	}
}

// sampleWorkload tracks the symptoms of destinations, transactions and clients until ctx ends.
func (c *Collector) sampleWorkload(ctx context.Context) {
	var tracker health.WorkloadTracker
	var cache queueCache
	queues := 0 // number of queues in the last sample
	for sleep.For(ctx, workloadInterval(queues)) {
		b, server, err := c.cfg.Roles.Service()
		// Discard the state of a broker that has closed. If err is not nil, b is nil.
		if last := c.history.workload.Load(); last != nil && last.broker != b {
			c.history.workload.Store(nil)
			tracker = health.WorkloadTracker{}
			cache = queueCache{}
			queues = 0
		}
		if err != nil {
			continue
		}

		b.Admin().TrimTopicCounters()
		workload := b.Admin().Workload()
		workload.Cleanup = b.Admin().CleanupKeys()
		workload.Queues = cache.readQueues(&c.cfg, b)
		workload.Clients = server.Symptoms()
		workload.Counts = append(b.Counts(), server.ConnectionCount())
		found := &workloadFindings{Findings: tracker.Observe(time.Now(), workload), broker: b}
		concernsClient := slices.ContainsFunc(found.Symptoms, func(x adminapi.Symptom) bool { return x.Remote != "" })
		if concernsClient {
			identifyClients(found.Symptoms, server.Connections(""))
		}
		c.history.workload.Store(found)
		queues = len(workload.Queues)
	}
}

// workloadInterval returns the time between two samples of a workload with the given number of queues.
func workloadInterval(queues int) time.Duration {
	interval := max(historyInterval, time.Duration(queues)*queueSampleBudget)
	return min(interval, maxWorkloadInterval)
}

// A queueCache avoids repeated snapshots of many idle queues.
type queueCache struct {
	queues        []adminapi.Queue
	at            time.Time
	applied       record.Position
	subscriptions int
	waitingSends  int
	settings      string
}

// readQueues returns the previous snapshot if it is large and recent, and if the log, the limits and the
// numbers of subscriptions and waiting sends are unchanged. An age alarm depends on the time, so it disables
// the cache.
func (c *queueCache) readQueues(cfg *Config, b *broker.Broker) []adminapi.Queue {
	applied, _ := cfg.Store.Applied()
	stats := b.Stats()
	settings := cfg.Parts.Settings()
	large := len(c.queues) >= minCachedQueues
	recent := time.Since(c.at) <= maxQueueCacheAge
	sameClients := stats.Subscriptions == c.subscriptions && stats.WaitingSends == c.waitingSends
	unchanged := applied == c.applied && sameClients && settings == c.settings
	if large && recent && unchanged && !cfg.HasAgeAlarm {
		return c.queues
	}

	*c = queueCache{
		queues:        b.Admin().Snapshot(),
		at:            time.Now(),
		applied:       applied,
		subscriptions: stats.Subscriptions,
		waitingSends:  stats.WaitingSends,
		settings:      settings,
	}
	return c.queues
}

// identifyClients names the client of each symptom so that baton client disconnect finds it.
func identifyClients(symptoms []adminapi.Symptom, conns []adminapi.Connection) {
	for i := range symptoms {
		symptom := &symptoms[i]
		index := slices.IndexFunc(conns, func(c adminapi.Connection) bool { return c.Remote == symptom.Remote })
		if index < 0 { // the client has left, or the symptom concerns no single connection
			symptom.Client = cmp.Or(symptom.Client, symptom.Remote)
			continue
		}
		id, name := conns[index].ID, conns[index].DisplayName()
		symptom.Client = fmt.Sprintf("%.64s", cmp.Or(name, symptom.Remote))
		// A truncated, missing or ambiguous name does not identify the connection, so add its ID.
		if symptom.Client != name || namesOtherConnection(conns, name, id) {
			symptom.Connection = id
		}
	}
}

// namesOtherConnection reports whether a name is also the name or the ID of a connection other than id.
func namesOtherConnection(conns []adminapi.Connection, name string, id uint64) bool {
	return slices.ContainsFunc(conns, func(c adminapi.Connection) bool {
		return c.ID != id && (c.DisplayName() == name || fmt.Sprint(c.ID) == name)
	})
}

// currentWorkload returns the last findings, or empty findings if the node does not serve clients.
func (c *Collector) currentWorkload() *workloadFindings {
	b, _, _ := c.cfg.Roles.Service()
	if w := c.history.workload.Load(); w != nil && w.broker == b {
		return w
	}
	return &workloadFindings{}
}

// addHistory sets Status.History.
func (c *Collector) addHistory(s *adminapi.Status, elections []adminapi.Election) {
	workload := c.currentWorkload()
	s.History = adminapi.History{Symptoms: workload.Symptoms, Omitted: workload.Omitted, Elections: elections}
	s.History.Crashes, s.History.LinkBreaks = c.cfg.Parts.Faults()
	s.History.Recoveries = c.cfg.Parts.Recoveries()
	s.History.Service, s.History.ServicePeriods = c.cfg.Parts.Service()
	if nodeSymptoms := c.history.node.Load(); nodeSymptoms != nil {
		s.History.Symptoms = slices.Concat(*nodeSymptoms, workload.Symptoms)
	}
}
