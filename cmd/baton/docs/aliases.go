package docs

// aliases maps the name of a section to the words that people search for, and that its heading lacks.
// An alias counts as another heading if the query has all its keywords. Add an alias if a query finds
// the wrong section first.
var aliases = map[string][]string{
	"certificates/certificate-rotation": {
		"renew", "renew certificate", "certificate expired",
	},
	"client disconnect": {
		"kick",
	},
	"client list": {
		"who is connected", "connected clients", "who is consuming", "which consumers",
	},
	"clients/busy-consumers": {
		"slow consumer",
	},
	"clients/dead-letters": {
		"DLQ", "dead-letter queue",
	},
	"clients/heartbeats": {
		"heart beat", "keepalive", "clients keep getting disconnected", "connection drops",
	},
	"clients/poison-messages": {
		"poison pill", "bad message", "message keeps coming back",
	},
	"clients/redelivery": {
		"retry", "NACK",
	},
	"concepts/catch-up": {
		"catchup",
	},
	"concepts/high-availability": {
		"fail over", "leader fails", "HA", "notice a failure", "detect a failure", "know the leader is dead",
	},
	"concepts/how-the-winner-is-chosen": {
		"who wins", "longest log", "tie",
	},
	"concepts/leader-election": {
		"election", "how an election works", "vote",
	},
	"concepts/network-partitions": {
		"network split", "network fails", "network is down", "unplug",
	},
	"configuration": {
		"environment variables", "configuration file", "YAML",
	},
	"console/actions-and-fault-injection": {
		"simulate network", "cut the network", "inject",
	},
	"console/keys-on-all-screens": {
		"keyboard shortcuts", "key bindings",
	},
	"console/overview": {
		"timeline", "green bar", "red line", "zoom", "picture",
	},
	"console/replication": {
		"squares", "cells", "diagram",
	},
	"disaster-recovery/backup": {
		"back up",
	},
	"disaster-recovery/corruption": {
		"corrupt data",
	},
	"disaster-recovery/loss-of-one-disk": {
		"lost disk", "disk failure", "wipe a node", "resync",
	},
	"disaster-recovery/zookeeper-is-unavailable": {
		"ZooKeeper down", "ZooKeeper outage",
	},
	"faq/can-i-run-only-two-nodes": {
		"two nodes enough", "two servers enough", "two node cluster", "2 node cluster", "only 2 nodes", "2 nodes enough",
		"only two servers", "only two hosts", "only two machines", "run two nodes", "run 2 nodes", "run two servers",
		"use two nodes", "work with two nodes",
	},
	"faq/does-my-client-reconnect-automatically": {
		"client reconnect", "application reconnect", "client finds the leader", "client finds the new leader",
	},
	"faq/how-do-i-add-another-node": {
		"fourth node", "add a server", "add a host", "more nodes", "larger cluster",
	},
	"faq/how-do-i-empty-a-queue": {
		"clear a queue", "flush a queue", "delete all messages", "delete messages", "get rid of messages",
		"remove messages", "clear the backlog",
	},
	"faq/how-do-i-kill-a-node-and-bring-it-back": {
		"old leader came back", "old leader comes back", "node comes back", "rejoin", "simulate failure",
		"simulate crash", "kill the leader", "crash the leader", "break something", "watch a failover",
		"try a failover",
	},
	"faq/how-do-i-process-failed-messages-again": {
		"replay dead letters", "retry failed messages", "reprocess", "requeue",
	},
	"faq/how-do-i-send-and-read-a-message": {
		"test message", "peek", "look at messages", "view messages", "see what is in a queue", "look inside a queue",
		"publish",
	},
	"faq/how-do-i-turn-off-replication": {
		"disable replication", "without replication", "switch off replication", "standalone",
	},
	"faq/how-many-nodes-can-fail": {
		"why three", "three servers", "three nodes", "odd number", "how many servers",
		"how many failures", "why a majority",
	},
	"faq/is-it-safe-to-restart-a-node-or-reboot-its-server": {
		"reboot", "patch", "take a node offline", "shut down a node", "take a server out", "take a node out",
	},
	"faq/is-there-a-web-console-on-port-8161": {
		"8161", "web console", "web UI", "web interface", "admin UI", "admin web page", "console in a browser", "GUI",
	},
	"faq/nothing-works-where-do-i-start": {
		"broker is down", "cluster is down", "everything is down", "everything failed", "outage", "paged",
		"emergency", "what to check first",
	},
	"faq/one-node-is-down-what-do-i-do": {
		"node is down", "server is down", "follower is down", "host is down", "dead node", "dead server",
	},
	"faq/two-nodes-are-down-what-do-i-do": {
		"two nodes failed", "two servers failed", "two servers down", "two hosts down", "only one node left",
		"only one node is up",
	},
	"faq/what-happens-if-the-leader-crashes": {
		"server fails", "node fails", "node crashes", "leader dies", "how long does failover take", "failover time",
		"downtime",
	},
	"faq/what-is-baton-for": {
		"what is a message broker",
	},
	"faq/what-is-the-difference-between-a-queue-and-a-topic": {
		"queue versus topic", "queue or topic", "publish subscribe", "pub sub", "subscribe to a topic", "broadcast", "two consumers",
		"multiple consumers",
	},
	"faq/what-is-the-difference-between-the-leader-and-a-follower": {
		"leader versus follower", "messages copied", "data copied", "how replication works", "what do followers do",
	},
	"faq/when-is-my-message-safe": {
		"power goes out", "power outage", "saved", "persistent", "lose messages in a crash",
		"lose messages in a failover", "message survives",
	},
	"faq/where-are-messages-stored": {
		"where is data stored", "messages on disk", "message files", "storage location", "where are messages saved",
		"where are messages kept", "where is the data",
	},
	"faq/where-are-the-logs": {
		"log files", "show logs", "see logs",
	},
	"faq/where-did-my-message-go": {
		"did we lose",
	},
	"faq/which-address-and-port-does-my-application-connect-to": {
		"URL", "connection string", "read from a follower", "send to a follower", "connect to a follower",
		"default port",
	},
	"faq/who-is-the-leader-and-is-the-cluster-healthy": {
		"who is the leader", "which node is the leader", "current leader", "everything healthy", "cluster working",
		"cluster up", "in charge", "check status", "node status", "which broker is the leader", "which server is the leader",
		"find the leader", "active broker",
	},
	"faq/why-are-messages-piling-up": {
		"consumer not receiving", "consumer not getting", "consumer gets nothing", "not delivered", "not consumed",
		"not processed", "backing up queue", "building up",
	},
	"faq/why-did-i-get-the-same-message-twice": {
		"message twice", "received twice", "processed twice", "sent twice", "message again",
		"duplicates after failover", "two times", "more than once",
	},
	"faq/why-did-this-node-become-the-leader": {
		"who becomes leader", "next leader", "leader chosen", "leader picked", "new leader picked",
	},
	"faq/why-does-baton-need-zookeeper": {
		"what is ZooKeeper for", "without ZooKeeper", "have to install ZooKeeper",
	},
	"faq/why-is-sending-slow-or-stuck": {
		"send times out", "send timeout", "cannot send", "cannot publish", "publishing is slow", "everything is slow",
	},
	"getting-started": {
		"tutorial", "quick start", "Windows", "macOS", "where to begin", "hello world", "beginner",
		"run on my laptop",
	},
	"getting-started/start-the-demo": {
		"address already in use", "port already in use",
	},
	"getting-started/stop-the-demo": {
		"quit the demo", "exit the demo", "reset the demo", "start over", "leave the demo", "close the demo",
	},
	"guarantees/at-least-once-delivery": {
		"exactly once",
	},
	"guarantees/durability": {
		"power loss", "data loss", "all nodes down", "all servers down", "all nodes crash", "all servers crash",
	},
	"guarantees/message-ordering": {
		"in order", "FIFO",
	},
	"maintenance/change-the-address-of-a-node": {
		"change IP",
	},
	"maintenance/downgrade": {
		"roll back version", "roll back upgrade",
	},
	"maintenance/leadership-transfer": {
		"make leader", "move the leader", "switch leader", "change the leader", "force failover", "manual failover",
		"switchover", "move leadership", "hand over", "step down",
	},
	"maintenance/remove-nodes": {
		"remove a server", "remove a host", "decommission", "shrink",
	},
	"maintenance/replace-a-node": {
		"replace a server", "replace a host",
	},
	"maintenance/rolling-restart": {
		"restart all nodes", "restart the cluster", "restart order",
	},
	"maintenance/rolling-upgrade": {
		"upgrade without downtime", "new version", "update",
	},
	"maintenance/stopping-a-node": {
		"stop everything", "stop the cluster", "shut down the cluster", "shutdown",
	},
	"performance": {
		"benchmark", "latency", "how fast", "messages per second",
	},
	"queue list": {
		"how many messages", "queue depth", "queue length", "queue size", "count messages",
	},
	"security/audit-log": {
		"audit trail",
	},
	"sizing": {
		"scale out", "capacity",
	},
	"sizing/message-size": {
		"how large can a message be", "largest message", "message too large",
	},
	"sizing/number-of-nodes": {
		"how many nodes", "cluster size", "single node", "replicas",
	},
	"sizing/spreading-nodes-over-zones": {
		"datacenter", "data center", "region",
	},
	"stomp/receiving-messages": {
		"selector", "message filter", "subscriber offline",
	},
	"stomp/scheduled-messages": {
		"cron", "delayed message", "send later",
	},
	"stomp/sending-messages": {
		"TTL", "time to live", "message expiry", "priority",
	},
	"storage/declared-destinations": {
		"create queue", "create topic",
	},
	"teaching/lessons": {
		"lesson progress", "next lesson", "repeat a lesson",
	},
	"troubleshooting/a-disk-is-full": {
		"no space", "disk space", "disk is filling up",
	},
	"troubleshooting/a-follower-is-lagging": {
		"out of sync", "not in sync", "replication lag", "follower is behind", "node is behind", "falling behind",
		"caught up", "does not rejoin",
	},
	"troubleshooting/a-jms-consumer-with-batched-acknowledgements-stops": {
		"optimizeAcknowledge", "DUPS_OK consumer stops", "DUPS_OK_ACKNOWLEDGE consumer stops",
	},
	"troubleshooting/a-node-keeps-crashing-or-reconnecting": {
		"crash loop", "keeps restarting",
	},
	"troubleshooting/a-queue-is-not-draining": {
		"queue is growing", "backlog", "stuck messages", "prefetch limit reached",
	},
	"troubleshooting/clients-cannot-connect": {
		"connection refused", "login failed", "cannot connect", "cannot log in",
	},
	"troubleshooting/clock-skew": {
		"clock drift", "time synchronization",
	},
	"troubleshooting/failover-is-slow-or-the-leader-changes-often": {
		"leader keeps changing", "flapping", "why did the leader change", "why did it fail over",
		"unexpected failover", "increase the timeout",
	},
	"troubleshooting/messages-are-missing": {
		"lost messages",
	},
	"troubleshooting/producers-are-blocked": {
		"queue full", "send hangs",
	},
	"troubleshooting/the-host-does-not-have-the-listen-address": {
		"cannot listen on", "cannot assign requested address", "NAT", "DHCP", "public IP",
	},
	"user add": {
		"create a user", "new user",
	},
	"version": {
		"which version",
	},
}
