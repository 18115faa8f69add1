// Package zkclient is a session-aware ZooKeeper client. It wraps go-zookeeper/zk and works around
// that library's known problems.
//
// A [Client] connects, moves between servers, and opens a new session when one expires. A [Session]
// is one of these sessions. A call on a Session is executed in that session or not at all, so a
// write that was queued before an expiry is never executed after it. Every call takes a context and
// returns when the context ends.
//
// DESIGN.md in this directory lists the problems and their workarounds.
package zkclient
