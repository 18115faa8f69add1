// Package tree implements ZooKeeper's tree of znodes, with metadata, sequence counters and
// ephemeral owners. It does not handle sessions, permissions, clocks or files.
//
// [Tree.Apply] is deterministic and returns a function that undoes the change. To roll back a
// failed transaction, call these functions in reverse order.
//
// A Tree is not safe for concurrent use.
package tree
