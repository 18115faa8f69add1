// Package devserver is a small server that implements the ZooKeeper client protocol, so that
// development, tests and demos need no Java. It behaves like a single ZooKeeper 3.8 server, with
// sessions, ephemeral and sequential znodes, watches, ACLs and transactions. It does not replicate.
// Use three real ZooKeeper servers in production.
//
// # Goroutines
//
//	runAccept     one per server; accepts connections up to the limit
//	runConn       one per connection; reads packets and passes them to runProcessor
//	runWriter     one per connection; writes the queued frames
//	runProcessor  one per server; owns the tree, the sessions, the watches and
//	          the data directory, so they need no lock
//
// # Ordering and durability
//
// runProcessor takes the waiting requests as a batch and executes them in memory. It writes their
// changes to disk in one write. It then sends the replies and watch events in their original order.
// A client therefore never sees an unwritten change, and an event reaches a connection before any
// later reply.
//
// The server stores each znode and each session under its own goleveldb key, and writes each batch
// of changes atomically.
//
// All changes survive a process crash. A power loss can lose the changes since the last sync. The
// server syncs every batch that creates or deletes a znode, sets an ACL, or sets the data of a
// persistent znode. A session that survives a power loss therefore still has its ephemeral znodes.
//
// The following changes are not synced, because losing them is harmless:
//
//   - The start of a session that has created no znode. The client is told that the session
//     expired.
//   - The end of a session. The session expires again.
//   - The data of an ephemeral znode. The znode reverts to an older version, so its owner's next
//     write fails with a version conflict.
//
// Elections publish their data in ephemeral znodes, so they do not wait for the disk.
//
// # Restart
//
// The high half of the zxid is an epoch that increases with every start. It is the Unix time in
// seconds, or the stored epoch plus one if that is higher. A client is therefore never ahead of the
// server, even if the data directory is missing or empty. With a data directory, sessions survive a
// restart and get their full timeout again. Without one, their clients are told that they expired.
//
// # Unsupported features
//
// Baton does not use these features of ZooKeeper 3.5 and later: container znodes, TTL znodes,
// persistent watches, dynamic reconfiguration and multi-znode reads. Like an older ZooKeeper, the
// server answers such a request with the error code UNIMPLEMENTED and closes the connection. The
// server also has no quotas, SASL, super user, read-only mode or TLS. It answers the four-letter
// commands ruok, isro, srvr and mntr. For the other features, run a real ZooKeeper with "baton dev
// zookeeper --ensemble 1".
package devserver
