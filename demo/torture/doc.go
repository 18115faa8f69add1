// Package torture runs a cluster of real processes in rounds, in each of which
// clients of all kinds use it while random faults hit it. At the end of a round
// everything is mended, the queues are drained, and the history of the round is
// judged; then the next one begins on the same cluster. The first round that
// breaks a promise ends the run, and what the nodes have is kept.
//
// What a round does comes from its seed: the plan of faults to the millisecond,
// what clients do as far as the machine's timing lets it.
//
// Plans include storage faults. A round skips a storage fault that would exceed
// the fault model (see budget), so the injected faults also depend on how fast
// the nodes repair themselves.
//
// Threads: in a round a goroutine for each producer and each consumer, and one
// that reads for each connection. All end with the round.
package torture
