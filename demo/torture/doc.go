// Package torture tests a cluster of real processes under random faults. A run consists of rounds
// on the same cluster. In each round, clients use queues, topics, transactions and schedules while
// faults are injected. The round then undoes all faults, verifies the logs, drains the queues and
// checks the history. Finally it checks that every node frees the disk space of the round. The
// first failed round ends the run, and the data directories are kept.
//
// Fan-out to slow and offline subscribers keeps shared bodies in the log, so that compaction moves
// them about once a second. The report counts these bodies.
//
// The seed of a round determines its fault plan exactly. It determines the behaviour of the clients
// as far as timing allows.
//
// Plans include storage faults. A round skips a storage fault that would exceed the fault model
// (see faultBudget), so the injected faults also depend on how fast the nodes repair themselves.
//
// TestRandomCluster runs the same clients, plans and checker against complete nodes in virtual time.
//
// A round has one goroutine per producer, per consumer and per connection, and one that reads the
// log. All of them exit with the round.
package torture
