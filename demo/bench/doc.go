// Package bench measures failover time and follower catch-up on a local cluster. The subpackage
// throughput measures message rates.
package bench
