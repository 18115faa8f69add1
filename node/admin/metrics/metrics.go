// Package metrics exports a node's status to Prometheus. It keeps no counters of its own. Each
// scrape reads the status once, so metrics, status and console agree.
package metrics

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"baton/node/admin/adminapi"
)

// Source supplies the values for a scrape.
type Source interface {
	Status() adminapi.Status
	Queues() []adminapi.Queue
}

// Handler serves GET /metrics in the Prometheus text format.
func Handler(src Source) http.Handler {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collector{src, &seriesSet{}}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{})
}

type collector struct {
	src    Source
	series *seriesSet
}

type description = prometheus.Desc

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("baton_"+name, help, labels, nil)
}

// Node metrics. They have no node label, because the scraper identifies the instance.
var (
	leader              = newDesc("leader", "1 while this node leads and serves clients.")
	usersStale          = newDesc("users_file_refused", "1 while the file of users is bad, and the one before is in use.")
	badLogins           = newDesc("logins_refused_total", "Logins of clients and operators that were refused.")
	halted              = newDesc("halted", "1 while this node cannot apply its log; see baton status.")
	quorumOK            = newDesc("quorum", "1 while a quorum holds what the leader writes; leader only.")
	noQuorum            = newDesc("no_quorum_seconds", "How long the leader has been without quorum.")
	epoch               = newDesc("epoch", "Epoch that this node leads or follows.")
	sealed              = newDesc("sealed_epoch", "Highest epoch that this node sealed: it follows no older leader.")
	position            = newDesc("position_bytes", "Positions of the node's log.", "kind")
	lagBytes            = newDesc("follower_lag_bytes", "Bytes a follower is behind; leader only.", "follower")
	lagSeconds          = newDesc("follower_lag_seconds", "Seconds since a follower held all; leader only.", "follower")
	inSync              = newDesc("follower_in_sync", "1 while a follower is in sync; leader only.", "follower")
	zkConnected         = newDesc("zookeeper_connected", "1 while the ZooKeeper session is connected.")
	zkExpiries          = newDesc("zookeeper_session_expiries_total", "ZooKeeper sessions lost.")
	connections         = newDesc("stomp_connections", "Client connections.")
	subs                = newDesc("stomp_subscriptions", "Subscriptions.")
	rejectedConnections = newDesc("stomp_connections_refused_total", "Clients turned away, for too many were there; of this leadership.")
	slowBlocked         = newDesc("topic_blocked_producers", "Producers that wait for a slow topic subscriber.")
	slowEvicted         = newDesc("topic_subscribers_disconnected_total", "Slow topic subscribers disconnected by policy since this node became leader.")
	clientBytes         = newDesc("client_memory_bytes", "Memory that clients cost, by the limit that bounds it.", "use")
	counter             = newDesc("messages_total", "Messages by what happened to them.", "event")
	commits             = newDesc("store_events_total", "Batches, flushes and commits of the log.", "event")
	commitTime          = newDesc("commit_seconds", "Recent time from proposal to commit.", "quantile")
	storeBytes          = newDesc("store_bytes", "Size of the data directory.")
	logDropped          = newDesc("log_lines_dropped_total", "Lines of the node's own log that could not be written in time.")
	certificate         = newDesc("certificate_expiry_seconds", "When the certificate of the node that ends first does, in Unix time.", "file")
	diskSize            = newDesc("disk_size_bytes", "Size of the data directory's file system.")
	buildInfo           = newDesc("build_info", "1, with the version of this node.", "version")
	clock               = newDesc("time_seconds", "The node's clock, in Unix time. Expiry and schedules go by that of the leader.")
	replicas            = newDesc("replicas", "Configured size of the cluster.")
	replicasInSync      = newDesc("replicas_in_sync", "Replicas that hold all that the leader has, itself included; leader only.")
	diskFree            = newDesc("disk_free_bytes", "Free bytes on the data directory's file system.")
)

// Describe sends no descriptors, which makes this an unchecked collector. The set of queues and
// followers changes at run time.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect reads the status and the queues once and sends all metrics.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	count := func(d *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
	}
	s := c.src.Status()
	gauge(leader, boolToFloat(s.Role == adminapi.RoleLeader && s.State != adminapi.StatePromoting && s.State != adminapi.StateHalted))
	gauge(halted, boolToFloat(s.Halt != nil))
	if s.Users != nil {
		gauge(usersStale, boolToFloat(s.Users.Problem != ""))
		count(badLogins, s.Users.Refused)
	}
	gauge(quorumOK, boolToFloat(s.Quorum.OK))
	gauge(noQuorum, float64(s.Counters.NoQuorumMS)/1000)
	gauge(epoch, float64(s.Epoch))
	gauge(sealed, float64(s.Sealed))
	for kind, p := range map[string]uint64{"start": s.Positions.Start, "checkpoint": s.Positions.Checkpoint,
		"applied": s.Positions.Applied, "commit": s.Positions.Commit, "flush": s.Positions.Flush, "append": s.Positions.Append} {
		gauge(position, float64(p), kind)
	}
	for _, f := range s.Followers {
		gauge(lagBytes, float64(f.LagBytes), f.Node)
		gauge(lagSeconds, f.LagSeconds, f.Node)
		gauge(inSync, boolToFloat(f.State == adminapi.StateInSync), f.Node)
	}
	gauge(zkConnected, boolToFloat(s.ZooKeeper.Connected))
	count(zkExpiries, uint64(s.ZooKeeper.Expiries))
	gauge(connections, float64(s.Clients.Connections))
	gauge(subs, float64(s.Clients.Subscriptions))
	count(rejectedConnections, s.Clients.Refused)
	gauge(slowBlocked, float64(s.Clients.BlockedBySubscribers))
	count(slowEvicted, s.Clients.EvictedSubscribers)
	m := s.Clients.Memory
	for use, v := range map[string]int64{"bodies": m.Bodies, "transactions": m.Transactions, "outputs": m.Outputs, "topics": m.Topics, "proposals": m.Proposals, "waiting": m.Waiting} {
		gauge(clientBytes, float64(v), use)
	}
	for event, v := range map[string]uint64{"enqueued": s.Counters.Enqueued, "acked": s.Counters.Acked,
		"delivered": s.Counters.Delivered, "receipts": s.Counters.Receipts, "dropped": s.Clients.Dropped} {
		count(counter, v, event)
	}
	for event, v := range map[string]uint64{"batch": s.Counters.Batches, "flush": s.Counters.Flushes, "commit": s.Counters.Commits} {
		count(commits, v, event)
	}
	gauge(commitTime, s.Counters.CommitP50/1000, "0.5")
	gauge(commitTime, s.Counters.CommitP99/1000, "0.99")
	gauge(storeBytes, float64(s.Process.StoreBytes))
	if s.Security.TLS {
		gauge(certificate, float64(s.Security.Expires.Unix()), s.Security.File)
	}
	gauge(diskSize, float64(s.Process.DiskTotal))
	gauge(buildInfo, 1, s.Version)
	gauge(clock, float64(s.Now.UnixMicro())/1e6)
	gauge(replicas, float64(s.Quorum.Replicas))
	gauge(replicasInSync, float64(s.Quorum.Have))
	gauge(diskFree, float64(s.Process.DiskFree))
	count(logDropped, s.Process.LogDropped)
	c.collectQueues(gauge, count)
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
