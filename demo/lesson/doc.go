// Package lesson defines interactive lessons about replication and failover. Each step of a lesson
// explains a situation, may ask for a prediction, may inject a fault, and then waits until a real
// cluster shows the expected behaviour. If the cluster behaves differently, the lesson fails. Run
// without a learner, a lesson is therefore an end-to-end test of the broker.
//
// A learner can also act on the cluster directly. A [Session] accepts such an action as that of a step,
// waits until it is undone, or stops with the reason. The rules are in learner.go. In a task (task.go), the learner
// chooses the actions, and a mistake costs only a point.
//
// The lesson "follow" has no fixed steps. It creates each step from the observed state, because the
// learner chooses when to kill which node. Its rules are in follow_state.go, and its texts in follow_text.go.
//
// Most lessons are YAML files, which package lessonfile reads: those of a trainer ([Load]), and those in the directory
// builtin. The files script*.go turn them into steps. The lessons that the format cannot express are in lessons_*.go.
//
// The package starts no processes and no goroutines. Package runner connects it to a cluster.
package lesson
