// Package sim runs a whole cluster on one thread, from one seed, in virtual
// time, and checks after every step that nothing committed is lost.
//
// # What is production code and what is not
//
// Everything that decides is what ships, called from here as it is called there:
//
//   - election: the role loop as a whole. It decides, and it seals, stops,
//     flushes, publishes, leads, follows, installs logs, registers disks, stands
//     back, repairs its disk and writes to ZooKeeper in the order in which the node
//     does. The operator uses its Diagnose and Force;
//   - tally, quorum, progress: whose acks count, what is committed, who is in
//     sync, how much is in flight, when a learner is offered for registration;
//   - diverge, accept: where a follower goes on, which frames and batches it
//     takes, what it must not cut or replace;
//   - suspicion: when a leader counts as dead and when it is dialled again.
//
// What the loop moves is written a second time, because the original waits, on
// goroutines: role.go for the node's side of the loop, leader.go and follower.go
// for the sessions of package repl, client.go for zkclient and its group,
// recovery.go for store.Open, repair.go and progress.go for the node's files of the
// same names, and operator.go for baton form. One
// order that matters is kept by hand: forget acks, make a snapshot.
// The original of those is tested in repl, node and node/nodetest, with real
// goroutines, connections and processes.
//
// Disks, network, clocks, processes and ZooKeeper are simulated: logs with a
// flushed and an unflushed part, META, connections with delays of their own and
// cuts in one or both ways, clocks that differ and run at different speeds,
// processes that are killed, paused and restarted, machines that lose power in
// the middle of a write, disks that are replaced, logs
// that are trimmed, sessions and watches, a ZooKeeper that is away, slow, wiped,
// or back at an older copy of itself.
//
// Not simulated: bytes (package wire and the log have tests of their own), the
// handshake and its tokens, parts of a snapshot, and more forgetting than anything
// could notice: a new disk that has not seen the cluster yet while ZooKeeper
// forgets it too; a ZooKeeper back at a copy that knows of fewer members, or
// replicas, while disks are replaced or a stranger is there.
//
// # Storage faults
//
// Every power loss may leave a torn tail that looks like corruption, and a stale
// flush mark. A run with Config.Storage adds these faults, on any number of nodes:
//
//   - bit flips, found while the node runs or when it starts, including flips in
//     acknowledged entries above a stale flush mark;
//   - a lost segment, in the middle or at the end of the log;
//   - the loss of META or of the whole disk;
//   - a data directory that is replaced by an older copy.
//
// An operator forces a recovery when the cluster asks for one: always after the
// faults have ended, and in some runs earlier. The checkers require:
//
//   - A committed entry is lost only by a forced recovery. The one exception is an
//     entry that a quorum of disks has lost above their flush marks, which looks
//     exactly like torn writes. Result.Undetectable counts these losses.
//   - After a forced recovery the leader holds the newest log that was offered.
//   - A running node quarantines its log only after a rollback or a forced recovery.
//     A corrupt batch header above the flush mark may also look like a rollback.
//   - Every run ends with a leader and with intact logs. The cluster may ask for an
//     operator only if no intact log reaches the positions of a quorum, and never
//     after power losses alone.
//
// These combinations are left out, because no evidence of the fault remains: a
// rollback that the progress record in ZooKeeper does not contradict; ZooKeeper
// losing that record before the node has read it; ZooKeeper losing a forced
// recovery before every node has applied it; ZooKeeper losing the registry while a
// quorum of disks is replaced. Corruption on a single replica is left to the tests
// of store.Repair. The progress record is never read from a lagging server.
//
// # Runs
//
// A run is a pure function of its Config: the same seed gives the same trace,
// as long as this package draws the same. A seed decides on the number of
// replicas, the sync policy, which faults there are and how often, how slow
// everything is. What a policy does not guarantee is not required: under local_*
// and remote_* a failover may lose records, under quorum_mem a power loss
// of all nodes may lose records and no other power loss occurs.
//
// Planted faults (see Plant) turn a rule of the surroundings off, to show that
// the checkers would notice.
package sim
