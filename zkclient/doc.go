// Package zkclient is a session-aware ZooKeeper client. It wraps go-zookeeper/zk and works around
// that library's known problems.
//
// A [Client] connects, moves between servers, and opens a new session when one expires. A [Session]
// is one of these sessions. A call on a Session is executed in that session or not at all, so a
// write that was queued before an expiry is never executed after it. Every call takes a context and
// returns when the context ends.
//
// DESIGN.md in this directory lists the problems and their workarounds.
//
// # Detecting a failed server
//
// The library needs two thirds of the session timeout to detect a server that stops responding. Two
// probes are faster:
//
//   - A follower that loses its leader calls [Client.Verify], because the ZooKeeper server may have
//     been on the same host. If the server does not respond, the client moves its session to
//     another server.
//   - A leader that loses its followers calls Group.Confirm of package group. Confirm sends a write
//     request, because a server without a quorum can still answer reads for a while.
//
// [Client.Probe] holds a separate session at one server, to show whether that server serves
// clients.
//
// # Logging
//
// The client logs one warning when an outage begins and one line when it ends. In between, it logs
// again if the error of a server changes, with pauses that grow to 30 s. A session expiry is logged
// as a separate event.
package zkclient
