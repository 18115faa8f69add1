package docs

// aliases maps the name of a section to the words that people search for, and that its heading lacks.
// An alias counts as another heading if the query has all its keywords. Add an alias if a query finds
// the wrong section first.
var aliases = map[string][]string{
	"clients/busy-consumers": {
		"slow consumer",
	},
	"clients/dead-letters": {
		"DLQ", "dead-letter queue",
	},
	"clients/heartbeats": {
		"heart beat", "keepalive",
	},
	"clients/poison-messages": {
		"poison pill",
	},
	"clients/redelivery": {
		"retry", "NACK",
	},
	"concepts/catch-up": {
		"catchup",
	},
	"concepts/high-availability": {
		"fail over", "leader fails", "HA",
	},
	"concepts/how-the-winner-is-chosen": {
		"who wins", "longest log", "tie",
	},
	"concepts/leader-election": {
		"election",
	},
	"configuration": {
		"environment variables", "configuration file", "YAML",
	},
	"console/keys-on-all-screens": {
		"keyboard shortcuts", "key bindings",
	},
	"disaster-recovery/loss-of-one-disk": {
		"lost disk", "disk failure",
	},
	"disaster-recovery/zookeeper-is-unavailable": {
		"ZooKeeper down", "ZooKeeper outage",
	},
	"getting-started": {
		"tutorial", "quick start", "Windows", "macOS",
	},
	"getting-started/start-the-demo": {
		"port in use",
	},
	"guarantees/at-least-once-delivery": {
		"exactly once",
	},
	"guarantees/durability": {
		"power loss", "data loss",
	},
	"maintenance/change-the-address-of-a-node": {
		"change IP",
	},
	"maintenance/declared-destinations": {
		"create queue", "create topic",
	},
	"maintenance/downgrade": {
		"roll back version", "roll back upgrade",
	},
	"performance": {
		"benchmark", "latency",
	},
	"security/audit-log": {
		"audit trail",
	},
	"security/certificate-rotation": {
		"renew", "renew certificate", "certificate expired",
	},
	"sizing": {
		"scale out", "capacity",
	},
	"sizing/number-of-nodes": {
		"how many nodes", "cluster size", "single node", "replicas",
	},
	"sizing/spreading-nodes-over-zones": {
		"datacenter", "data center", "region",
	},
	"stomp/destinations": {
		"queue versus topic",
	},
	"stomp/receiving-messages": {
		"selector", "message filter",
	},
	"stomp/scheduled-messages": {
		"cron", "delayed message",
	},
	"stomp/sending-messages": {
		"TTL", "time to live", "message expiry", "priority",
	},
	"troubleshooting/a-disk-is-full": {
		"no space", "disk space",
	},
	"troubleshooting/a-follower-is-lagging": {
		"out of sync", "not in sync", "replication lag",
	},
	"troubleshooting/a-queue-is-not-draining": {
		"queue is growing", "backlog", "stuck messages",
	},
	"troubleshooting/clients-cannot-connect": {
		"connection refused", "login failed",
	},
	"troubleshooting/clock-skew": {
		"clock drift", "time synchronization",
	},
	"troubleshooting/failover-is-slow-or-the-leader-changes-often": {
		"leader keeps changing", "flapping",
	},
	"troubleshooting/messages-are-missing": {
		"lost messages",
	},
	"troubleshooting/producers-are-blocked": {
		"queue full", "send hangs",
	},
}
