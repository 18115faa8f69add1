// Package sets performs an operator's actions on sets of queues, messages, schedules, connections and durable
// subscriptions. It prints nothing and asks no questions, so that the commands and the console can share it.
//
// A [Job] purges, deletes or moves. Its preview changes nothing, and returns what a question shows. The run of that
// [Plan] then touches only what the preview has seen. The other actions take a list of items.
//
// Every action returns [Outcomes], which give each item a [State]. A call ends early if its context ends or the leader
// fails. The states derive from error codes, and never from the text of an error.
package sets
