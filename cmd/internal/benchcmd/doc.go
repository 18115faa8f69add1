// Package benchcmd implements the benchmarks and the randomized fault injection test.
package benchcmd
