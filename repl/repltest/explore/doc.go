// Package explore is a model checker for the election and replication rules. It visits every
// reachable state within small bounds, breadth first, and checks the safety invariants in each.
//
// Package sim runs long random executions of a detailed cluster. This package covers all executions
// of a reduced model, which has only logs, seals, ZooKeeper's data and each leader's state. The
// model has no time. An election may start at any moment, an ack may be delayed forever, a stale
// leader may continue indefinitely, and an elector may see any quorum of the seals.
//
// Production code decides elections, commits, learner promotion and log divergence. ZooKeeper may
// be rolled back once, but is never wiped. The cluster may start with any subset of three nodes and
// change to any other subset. In every election, any subset of the nodes may have stalled as leaders,
// and the wait for the seals of the others may have ended or not.
//
// # State space reduction
//
// Executions that differ only in the order of independent steps are merged:
//
//   - An election starts together with its first seal. Before that seal it can only disable other
//     steps.
//   - A leader appends a proposal when its log is next observed: on replication, on a seal, or on a
//     crash.
//   - A leader flushes only if that commits an entry. After a crash, the log may end anywhere
//     between its flushed position and its end.
//   - Commit positions advance immediately. Acks are never withdrawn, so a late ack cannot commit
//     an entry that an earlier ack would not have committed.
//   - The winner of an election leads immediately. A winner that never leads is equivalent to no
//     election result.
//   - A crash and the restart are one step, because a stopped node behaves like a running node that
//     takes no steps. Its published data stays visible.
//
// States are also merged if they differ only in the names of nodes, in acks below the commit
// position, or in the state of a leader that can no longer commit. An entry is identified by its
// epoch and index, because an epoch has only one leader.
//
// Visited states are stored as 64-bit hashes. Among four million states, the probability of a
// collision that skips a state is below one in a million.
//
// # Tests
//
// TestExplore checks every order of steps within the bounds in BATON_EXPLORE, and logs the number
// of states. The only storage fault is a replaced disk. With BATON_TESTS=all, it explores these
// bounds completely:
//
//	Epochs  Records  Crashes  Replaced disks  ZooKeeper rollbacks
//	2       3        2        1               0
//	2       2        1        0               1
//
// TestInjectedBugsAreDetected uses up to four epochs. It explores the correct rules with the bounds of
// each bug, up to the number of steps that expose the bug.
//
// TestMembershipChanges tries every subset of three nodes, without replaced disks. Package sim
// lists the injected bugs.
package explore
