// Package bench measures failover time and follower catch-up on a local cluster. The subpackage
// throughput measures message rates, and the subpackage growth measures how costs grow with the
// state of the broker.
package bench
