// Package repl replicates a log from a leader to its followers. A [Leader] appends batches, sends
// them and computes the commit position. A [Follower] appends the batches and acknowledges them.
// Package election chooses the leader and its epoch. This package guarantees that a leader cannot
// commit after its epoch has ended.
//
// See DESIGN.md for the invariants, the safety argument and the goroutines.
package repl
