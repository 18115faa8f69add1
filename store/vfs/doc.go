// Package vfs is the file system interface through which the store performs all disk I/O. [OS]
// implements it on the real disk. [Hook] and [Watch] wrap an [FS] to intercept or track its calls.
// Package vfstest has implementations for tests.
//
// The store may assume only the following of an FS:
//
//   - The content and size of a file are durable when Sync returns. Before that, a power loss may
//     keep any subset of the written 512-byte sectors.
//   - A created, renamed or removed directory entry is durable when SyncDir returns. Rename is
//     atomic.
//   - After a failed Sync the state of the data is unknown, even if a later Sync succeeds. The
//     caller must stop using the file.
package vfs
