// Package group stores a cluster's membership under one ZooKeeper path.
//
//	PATH/cluster         persistent; format version and ClusterData as JSON; created once,
//	                 then changed only by version-checked writes
//	PATH/progress        persistent; ProgressData as JSON; read on request and
//	                 not part of a Snapshot
//	PATH/endpoints       persistent; admin address by node ID as JSON; exists only
//	                 with a password, and is readable without it
//	PATH/revocations     persistent; the certificate revocation list of a cluster
//	                 with TLS; read on request and not part of a Snapshot
//	PATH/0NNNNNNNNNN     one per member, ephemeral and sequential; MemberData as
//	                 JSON; the ten digits are the member's election ID (eid)
//
// The member znodes extend those of ActiveMQ's replicated LevelDB store (5.9 to 5.16), so tools for
// either tree can read the other.
//
// An [Observer] maintains a view of the tree through watches. A [Group] is an Observer that also
// maintains exactly one member znode with the latest published data. It does so across disconnects,
// session expiries, lost replies and deletions.
//
// ZooKeeper can be restored from an older copy between two connections. [Snapshot].Reads identifies
// the connection of a view, and [Group.WriteClusterNow] writes only on that connection.
//
// This package makes no election decisions. Callers must tolerate stale views, such as the view of
// a member that is partitioned from ZooKeeper.
package group
