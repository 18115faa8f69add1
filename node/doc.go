// Package node runs one broker node. It owns all components of the process, and switches between
// the leader and follower roles without a restart.
//
// A [Node] owns the store, the replication and admin listeners, the ZooKeeper client and the role
// loop. The role loop is the only goroutine that changes roles. It executes the decisions of
// package election: seal an epoch, lead, follow, or write to ZooKeeper.
//
// File names start with their owner or topic: leader_ for work done while leading, role_ for the
// role loop, and log_ for log maintenance on every node. See DESIGN.md for the file map, goroutines
// and locks.
package node
