// Package node assembles one broker node from its components, and switches between the leader and
// follower roles without a restart.
//
// A [Node] creates, starts and stops the components. Each component receives only
// what it uses; see components.go. The role loop is the only goroutine that changes roles. It executes
// the decisions of package election: seal an epoch, lead, follow, or write to ZooKeeper.
//
// File names start with their owner: role_ for the role loop, and leader_ for work done while
// leading. See DESIGN.md for the packages, goroutines and locks.
//
// # Startup and shutdown
//
// [New] loads the credentials, checks that the client ports are free, and binds the replication and
// admin ports. It starts the ZooKeeper client, and an admin server that reports the node as starting. An
// unreachable ZooKeeper does not make New fail. [Node.Open] then recovers the store, starts the replication
// server, and completes the admin API; see startup.go.
//
// At shutdown, a leader first transfers leadership to an in-sync follower. The node then ends its role,
// deletes its member znode, and closes the listeners and the store.
//
// To restart or kill a node, the process executes its own command line, so it needs no supervisor. It
// first runs baton config check with the program that is on disk. A kill closes nothing, as in a crash.
//
// # Reloading
//
// A node polls its certificate, user and configuration files (reload.go). From the configuration file, it
// applies only the store and queue limits, and reports all other changes (reload_config.go).
//
// # Node identity
//
// A process joins only if members on other hosts can reach its addresses (role_addresses.go). It also
// probes the admin address in any znode with its own node ID (role_claim.go):
//
//   - If another process responds, this process never joins. The other process confirms records that
//     this log lacks.
//   - If no process listens, or this process has bound that address, the znode is stale. The process
//     joins at once.
//   - If the address is unreachable, or is loopback on another host, the process waits until the znode
//     expires.
//
// If two processes join anyway, the older process exits with an error.
//
// # Storage faults
//
// Package store detects data loss, and package election decides which nodes may vote and lead.
//
//   - A leader that finds a corrupt log stops proposals and lets its followers catch up before it resigns.
//   - If a corrupt log is newer than every intact log, its node leads briefly as a donor. The donor serves
//     no clients while another node copies the newest records.
//   - A leader that cannot read a message remains the leader if no follower is in sync. Only the affected
//     queue stalls.
//   - A leader that cannot bind a client port or read its index resigns, and stays ineligible for five
//     election timeouts.
//   - baton cluster recover asks a node to choose one log and to write that decision to the cluster znode.
//     Each node applies the decision before it seals the new epoch, including a node that returns later.
//
// # Logging and timers
//
// The level ERROR means that the node cannot serve or needs an operator. WARN means reduced redundancy or
// an operation that will be retried.
//
// Periodic loops wait with sleep.UntilTick, so an idle node wakes once for the heartbeats and most checks.
// The watchdog is an exception. Its time limits are multiples of its interval, and an interval that
// ends slightly early would delay a verdict by another one.
package node
