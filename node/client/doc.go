// Package client is a STOMP client that follows the leader of a cluster.
//
// The client is configured with the addresses of all nodes. Only the leader accepts connections.
// The client dials all addresses concurrently and uses the first that responds with CONNECTED, so a
// frozen or partitioned node causes no delay.
//
// When the connection is lost, all operations that wait for a receipt fail with [ErrInDoubt]. The
// client then finds the new leader and resubscribes. With [Config.Resend], it resends in-doubt
// messages with the same deduplication ID, so that a queue stores each only once. If a receipt is
// overdue on an open connection, the client probes the other addresses and switches to one that
// accepts it.
//
// Concurrent sends share one connection and do not wait for each other.
//
// Each client runs the goroutine runSessions, each connection runRead, runWrite and runMonitor, and
// each subscription runHandler. Dialing uses one goroutine per address. [Client.Close] stops them
// all.
package client
