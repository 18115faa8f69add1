// Package lesson defines interactive lessons about replication and failover. Each step of a lesson
// explains a situation, may ask for a prediction, may inject a fault, and then waits until a real
// cluster shows the expected behaviour. If the cluster behaves differently, the lesson fails. Run
// without a learner, a lesson is therefore an end-to-end test of the broker.
//
// The package starts no processes and no goroutines. Package runner connects it to a cluster. To
// add a lesson, write a function that returns a [Lesson] and add it to [Catalog].
package lesson
