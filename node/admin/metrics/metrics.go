// Package metrics exports a node's status to Prometheus. It keeps no counters of its own. Each
// scrape reads the status once, so metrics, status and console agree.
//
// The alert rules read baton_problems, so a new kind of problem needs no new rule. Each node exports only
// what it can see. Separate rules cover the problems that need several nodes, such as different settings,
// and the nodes that Prometheus cannot scrape. At most 1,000 queues have their own series.
package metrics

import (
	"hash/crc32"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"baton/node/adminapi"
	"baton/node/health"
)

// Source supplies the values for a scrape.
type Source interface {
	Status() adminapi.Status
	Queues() []adminapi.Queue
	Topics() ([]adminapi.Topic, error) // fails unless the node is the leader
}

// Handler serves GET /metrics in the Prometheus text format.
func Handler(src Source) http.Handler {
	return handlerFor(collector{src: src, queueSeries: &seriesSet{}, topicSeries: &seriesSet{}})
}

// handlerFor serves the metrics of c, the Go runtime and the process.
func handlerFor(c prometheus.Collector) http.Handler {
	reg := prometheus.NewRegistry()
	reg.MustRegister(
		c,
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{})
}

type collector struct {
	src                      Source
	queueSeries, topicSeries *seriesSet
}

// output sends the samples of one scrape.
type output chan<- prometheus.Metric

func (out output) gauge(d *prometheus.Desc, v float64, labels ...string) {
	out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (out output) counter(d *prometheus.Desc, v uint64, labels ...string) {
	out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("baton_"+name, help, labels, nil)
}

// Node metrics. They have no node label, because the scraper identifies the instance.
var (
	leader = newDesc("leader",
		"Whether this node is the active leader (1) or not (0). A new leader reports 0 until its promotion is complete.")
	ready = newDesc("ready",
		"Whether this node passes the check /readyz (1) or not (0). No node is ready while the cluster has no leader.")
	usersStale = newDesc("users_file_refused",
		"Whether the users file is invalid (1) or not (0). While it is invalid, the previous version remains in use.")
	configStale = newDesc("config_file_refused",
		"Whether the configuration file is invalid (1) or not (0). While it is invalid, the previous limits remain in use.")
	badLogins = newDesc("logins_refused_total",
		"Total number of failed authentication attempts by clients and operators.")
	halted = newDesc("halted",
		"Whether this node is halted because it cannot apply its log (1) or not (0).")
	quorumOK = newDesc("quorum",
		"Whether a quorum of replicas is in sync or still commits (1) or not (0). Reported by the leader only.")
	noQuorum = newDesc("no_quorum_seconds",
		"Seconds since the leader lost its quorum, or 0 if it has a quorum. Reported by the leader only.")
	sendWait = newDesc("send_wait_seconds",
		"Seconds for which the oldest accepted send has waited for its receipt, or 0 if none waits.")
	waitingSends = newDesc("waiting_sends",
		"Number of unconfirmed messages that wait for space in a queue, a subscriber's backlog or the store. Always 0 on followers.")
	epoch = newDesc("epoch",
		"Epoch that this node leads or follows.")
	sealed = newDesc("sealed_epoch",
		"Highest epoch that this node has sealed. The node rejects leaders of older epochs.")
	position = newDesc("position_bytes",
		"Positions in the write-ahead log, by kind: start, checkpoint, applied, commit, flush or append.",
		"kind")
	lagBytes = newDesc("follower_lag_bytes",
		"Replication lag of the follower in bytes. Reported by the leader only, after the follower has connected to it.",
		"follower")
	lagSeconds = newDesc("follower_lag_seconds",
		"Seconds since the follower last had the leader's entire log, at most the age of the leadership. "+
			"Reported together with baton_follower_lag_bytes.",
		"follower")
	inSync = newDesc("follower_in_sync",
		"Whether the follower is in sync (1) or not (0). Reported by the leader only.",
		"follower")
	zkConnected = newDesc("zookeeper_connected",
		"Whether this node is connected to ZooKeeper (1) or not (0).")
	zkServers = newDesc("zookeeper_servers",
		"Number of ZooKeeper servers that this node knows.")
	zkServerUp = newDesc("zookeeper_server_up",
		"Whether the server serves this node (1) or not (0).",
		"server")
	zkExpiries = newDesc("zookeeper_session_expiries_total",
		"Total number of expired ZooKeeper sessions.")
	connections = newDesc("client_connections",
		"Number of open client connections (STOMP and OpenWire).")
	subs = newDesc("client_subscriptions",
		"Number of active subscriptions (STOMP and OpenWire).")
	rejectedConnections = newDesc("client_connections_refused_total",
		"Total number of client connections rejected by a connection limit since this node became leader.")
	slowBlocked = newDesc("topic_blocked_producers",
		"Number of producers blocked by a slow topic subscriber.")
	slowEvicted = newDesc("topic_subscribers_disconnected_total",
		"Total number of slow topic subscribers disconnected by policy since this node became leader.")
	clientBytes = newDesc("client_memory_bytes",
		"Memory used for clients in bytes, by share of --memory: "+
			"connections, batches, bodies, transactions, outputs, topics, replies, proposals, waiting or selectors.",
		"use")
	spoolBytes = newDesc("transaction_spool_bytes",
		"Disk space in bytes for the messages of transactions that do not fit in memory.")
	evaluations = newDesc("selector_evaluations_total",
		"Total number of times that a subscription's selector was evaluated on a message since this node became leader.")
	messageEvents = newDesc("messages_total",
		"Total number of messages, by event: "+
			"enqueued, delivered, consumed, acked (consumed or otherwise removed), receipts, dropped, "+
			"or unrouted (dropped by a forward-only route).",
		"event")
	storeEvents = newDesc("store_events_total",
		"Total number of write-ahead log operations, by event: batch, flush or commit.",
		"event")
	commitTime = newDesc("commit_seconds",
		"Commit latency in seconds, from proposal to commit. The quantiles 0.5 and 0.99 cover the last 1,024 proposals. "+
			"Reported by the leader only, after its first commit.")
	storeBytes = newDesc("store_bytes",
		"Size of the data directory in bytes.")
	storeUsed = newDesc("store_used_bytes",
		"Size of the queued messages that count toward the store limit, in bytes. Reported by the leader only.")
	storeLimit = newDesc("store_limit_bytes",
		"Effective store limit in bytes. The source is store-limit or disks. Reported by the leader only.",
		"source")
	logDropped = newDesc("log_lines_dropped_total",
		"Total number of log lines dropped because the log output was too slow.")
	certificate = newDesc("certificate_expiry_seconds",
		"Expiry time of the certificate that expires first in this node's chain, in Unix seconds. "+
			"The position is leaf, intermediate or root.",
		"file", "position", "subject")
	diskSize = newDesc("disk_size_bytes",
		"Size of the data directory's file system in bytes.")
	buildInfo = newDesc("build_info",
		"Always 1. The version label contains the Baton version of this node.",
		"version")
	settingsHash = newDesc("settings_hash",
		"Hash of the settings and the users that should be equal on all nodes.")
	clock = newDesc("time_seconds",
		"Current time on this node in Unix seconds. Message expiry and schedules use the leader's clock.")
	replicas = newDesc("replicas",
		"Number of members in the cluster.")
	replicasInSync = newDesc("replicas_in_sync",
		"Number of in-sync replicas, including the leader. Reported by the leader only.")
	problems = newDesc("problems",
		"Number of problems that this node can see, by kind and severity. "+
			"Only the leader reports the problems of followers, destinations and transactions.",
		"kind", "severity")
	diskFree = newDesc("disk_free_bytes",
		"Free space on the data directory's file system in bytes.")
)

// Describe sends no descriptors, because the queues and followers change at run time. Prometheus
// calls this an unchecked collector.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect reads the status and the queues once and sends all metrics.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	out := output(ch)
	s := c.src.Status()
	collectNode(out, &s)
	collectSecurity(out, &s)
	collectReplication(out, &s)
	collectStore(out, &s)
	collectZooKeeper(out, s.ZooKeeper)
	collectClients(out, &s)
	collectProblems(out, &s)
	c.collectQueues(out)
	c.collectTopics(out)
}

func collectNode(out output, s *adminapi.Status) {
	inactive := s.State == adminapi.StatePromoting || s.State == adminapi.StateHalted
	out.gauge(leader, boolToFloat(s.Role == adminapi.RoleLeader && !inactive))
	out.gauge(ready, boolToFloat(s.Ready))
	out.gauge(starting, 0)
	out.gauge(halted, boolToFloat(s.Halt != nil))
	out.gauge(buildInfo, 1, s.Version)
	out.gauge(settingsHash, float64(crc32.ChecksumIEEE([]byte(s.Settings))))
	out.gauge(clock, float64(s.Now.UnixMicro())/1e6)
	out.counter(logDropped, s.Process.LogLinesDropped)
	if s.ConfigFile != nil {
		out.gauge(configStale, boolToFloat(s.ConfigFile.Problem != ""))
	}
}

func collectSecurity(out output, s *adminapi.Status) {
	if s.Users != nil {
		out.gauge(usersStale, boolToFloat(s.Users.Problem != ""))
		out.counter(badLogins, s.Users.Refused)
	}
	if !s.Security.Expires.IsZero() {
		expires := float64(s.Security.Expires.Unix())
		out.gauge(certificate, expires, s.Security.File, s.Security.Position, s.Security.Subject)
	}
}

// collectReplication sends the metrics of the quorum, the followers and the commit latency. It converts
// milliseconds to seconds.
func collectReplication(out output, s *adminapi.Status) {
	if s.Role == adminapi.RoleLeader {
		out.gauge(quorumOK, boolToFloat(s.Quorum.OK))
		out.gauge(noQuorum, float64(s.Counters.NoQuorumMS)/1000)
		out.gauge(replicasInSync, float64(s.Quorum.InSync))
	}
	out.gauge(replicas, float64(s.Quorum.Replicas))
	out.gauge(epoch, float64(s.Epoch))
	out.gauge(sealed, float64(s.Sealed))

	for _, f := range s.Followers {
		if f.LagBytes != nil && f.LagSeconds != nil {
			out.gauge(lagBytes, float64(*f.LagBytes), f.Node)
			out.gauge(lagSeconds, *f.LagSeconds, f.Node)
		}
		out.gauge(inSync, boolToFloat(f.State == adminapi.StateInSync), f.Node)
	}
	if c := s.Counters; c.CommitP99 > 0 {
		quantiles := map[float64]float64{0.5: c.CommitP50 / 1000, 0.99: c.CommitP99 / 1000}
		out <- prometheus.MustNewConstSummary(commitTime, c.CommitCount, c.CommitSumMS/1000, quantiles)
	}
}

func collectStore(out output, s *adminapi.Status) {
	out.gauge(position, float64(s.Positions.Start), "start")
	out.gauge(position, float64(s.Positions.Checkpoint), "checkpoint")
	out.gauge(position, float64(s.Positions.Applied), "applied")
	out.gauge(position, float64(s.Positions.Commit), "commit")
	out.gauge(position, float64(s.Positions.Flush), "flush")
	out.gauge(position, float64(s.Positions.Append), "append")

	out.counter(storeEvents, s.Counters.Batches, "batch")
	out.counter(storeEvents, s.Counters.Flushes, "flush")
	out.counter(storeEvents, s.Counters.Commits, "commit")

	if s.Process.StoreBytes > 0 {
		out.gauge(storeBytes, float64(s.Process.StoreBytes))
	}
	if s.Role == adminapi.RoleLeader && s.Usage.Store.Limit > 0 {
		source := "store-limit"
		if len(s.Usage.LimitingNodes) > 0 {
			source = "disks"
		}
		out.gauge(storeUsed, float64(s.Usage.Store.Used))
		out.gauge(storeLimit, float64(s.Usage.Store.Limit), source)
	}
	if s.Process.DiskSize > 0 {
		out.gauge(diskSize, float64(s.Process.DiskSize))
	}
	if s.Process.DiskFree != nil {
		out.gauge(diskFree, float64(*s.Process.DiskFree))
	}
}

func collectClients(out output, s *adminapi.Status) {
	out.gauge(connections, float64(s.Clients.Connections))
	out.gauge(subs, float64(s.Clients.Subscriptions))
	out.counter(rejectedConnections, s.Clients.Refused)
	out.gauge(slowBlocked, float64(s.Clients.TopicBlockedProducers))
	out.counter(slowEvicted, s.Clients.DisconnectedSubscribers)
	out.counter(evaluations, s.Clients.SelectorEvaluations)
	out.gauge(sendWait, float64(s.Sends.LongestWaitMS)/1000)
	out.gauge(waitingSends, float64(s.Sends.Waiting))
	out.gauge(spoolBytes, float64(s.Clients.SpoolBytes))
	for use, size := range memoryByUse(s.Clients.Memory) {
		out.gauge(clientBytes, float64(size), use)
	}

	out.counter(messageEvents, s.Counters.Enqueued, "enqueued")
	out.counter(messageEvents, s.Counters.Acked, "acked")
	out.counter(messageEvents, s.Counters.Consumed, "consumed")
	out.counter(messageEvents, s.Counters.Delivered, "delivered")
	out.counter(messageEvents, s.Counters.Receipts, "receipts")
	out.counter(messageEvents, s.Clients.Dropped, "dropped")
	out.counter(messageEvents, s.Clients.Unrouted, "unrouted")
}

func collectZooKeeper(out output, z adminapi.ZooKeeper) {
	out.gauge(zkConnected, boolToFloat(z.Connected))
	out.gauge(zkServers, float64(len(z.Ensemble)))
	out.counter(zkExpiries, uint64(z.Expiries))
	for _, server := range z.Ensemble {
		out.gauge(zkServerUp, boolToFloat(server.Serving), server.Address)
	}
}

// collectProblems sends a series for every kind and severity, so that each series exists before its
// first problem.
func collectProblems(out output, s *adminapi.Status) {
	found := health.FindLocal(s)
	for _, kind := range health.Kinds {
		for _, severity := range []health.Severity{health.Critical, health.Warning} {
			n := 0
			for _, p := range found {
				if p.Kind == kind && p.Severity == severity {
					n += p.Count
				}
			}
			out.gauge(problems, float64(n), string(kind), string(severity))
		}
	}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// memoryByUse returns the bytes for each value of the label "use".
func memoryByUse(m adminapi.ClientMemory) map[string]int64 {
	return map[string]int64{
		"connections":  m.Connections,
		"batches":      m.Batches,
		"replies":      m.Replies,
		"bodies":       m.Bodies,
		"transactions": m.Transactions,
		"outputs":      m.Outputs,
		"topics":       m.Topics,
		"proposals":    m.Proposals,
		"waiting":      m.Waiting,
		"selectors":    m.Selectors,
	}
}
