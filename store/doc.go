// Package store manages a node's data directory: the write-ahead log (package wal), the index
// derived from it (package index), and the node metadata in META. It keeps them consistent across
// crashes and power loss.
//
//	DIR/lock        locked while a process has the store open
//	DIR/META        cluster ID, node ID, incarnation and sealed epoch; see Meta
//	DIR/FLUSHED     flush position of the log; see package wal
//	DIR/log/        log segments (package wal), START (index.Trim), *.base (index.Base), START.copy
//	DIR/index/      the index; may be deleted while the node is stopped
//	DIR/incoming/   snapshot being received; see package snapshot
//	DIR/install/    complete snapshot that is about to replace DIR/log
//	DIR/replaced/   replaced log that is being removed
//	DIR/damaged-N/  quarantined log that was corrupt, rolled back or abandoned
//	DIR/diverged/   copies of diverged batches and torn writes removed from the log
//
// META is a line with a JSON object, followed by a checksum. The object has the keys "version" and
// "meta". The version is 4. The file is replaced atomically.
//
// START.copy contains START and the base file that START names, in the format of
// [snapshot.TrimFiles.Encode], followed by a checksum.
//
// Each checksum covers all preceding bytes of its file; see [record.AppendChecksum].
package store
