// Package store manages a node's data directory: the write-ahead log (package wal), the index
// derived from it (package index), and the node metadata in META. It keeps them consistent across
// crashes and power loss. DESIGN.md gives an overview and lists the invariants.
//
// # Files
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
//
// Files are replaced with [vfs.WriteFile] instead of package atomicfile, because the crash tests
// inject a fault at each step of vfs.WriteFile.
//
// # Versions
//
// [CheckVersion] runs before the first write to a directory, and before package inspect reads one.
// Every later build must open the directories and backups of a release, so a new version of a format needs
// a reader for the earlier versions. Raise the versions of META, the segments and the snapshot manifest together
// if earlier builds cannot read the new logs. A new record type needs no new version; see [record.NewestType].
//
// # Damaged small files
//
// META, FLUSHED, START, START.copy, the base files and the segment headers end with a CRC-32C of all
// their other bytes, including the version. Each decoder corrects one flipped bit in memory. A
// corrected META is exact, so the node keeps its seals. [Open] and [Store.VerifyFiles] write the
// correction to the file and log it.
//
// The node has lost its seals if META is corrupt, is missing although a log exists, or has sealed a
// lower epoch than the log has reached. The store then keeps the log and takes a new incarnation. If
// META records a log that does not exist, the store starts empty with a new incarnation and keeps
// the sealed epoch.
//
// START and its base file cannot be derived from the segments, because a log without START looks
// like a log that has lost its first segments. [ReadLogStart] uses START.copy if the copy is newer
// or the originals are invalid. A trim writes START, then the copy, and then removes the segments.
// If the copy cannot be written, the trim continues, and VerifyFiles writes the copy later.
//
// # Damaged log
//
// Valid batches after an invalid batch do not prove corruption, because a disk may persist unsynced
// sectors in any order. Recovery uses the following evidence instead, strongest first:
//
//  1. The invalid batch is below a flush mark in FLUSHED, the segment header or START. Flushed data
//     is corrupt. A cluster member quarantines the log, and a single node refuses to start.
//  2. A later batch header has a commit position above the invalid batch. Committed data is
//     missing. A cluster member records a known loss. The member removes the log's tail if the
//     batch has an unwritten sector, and otherwise quarantines the log. A single node refuses to
//     start. Without Config.DurableCommits, this evidence indicates only a possible loss.
//  3. The invalid batch has no unwritten sector, or the file ends inside it. The cause may be
//     corruption or a garbled write. The node removes the tail and records a possible loss.
//  4. None of the above applies. The write is torn, and the node removes the tail.
//
// A removed tail is first copied to DIR/diverged, unless the disk is full.
//
// Meta.Loss holds a lower and an upper bound for the previous end of the log. It is saved before the
// log is shortened, quarantined or deleted, and is cleared after a leader has repaired the log.
//
// A quarantined log is never deleted automatically. In a forced recovery, [Store.Salvage] copies its
// intact prefix into a new log. A prefix that ends below the applied position in START is unusable,
// because the queues cannot be rebuilt from it.
//
// Writes to an open file succeed after the file was deleted. [Store.VerifyPresence] detects such a
// loss. The log then refuses messages as on a full disk, until a snapshot replaces it. Writes to an
// open file also succeed in a directory that accepts no new file; see [Store.VerifyWritable].
//
// # Damaged index
//
// The index is deleted and rebuilt from the log in these cases:
//
//   - The index has another format version, or one of its files is corrupt or unreadable. goleveldb
//     verifies the checksum of every block that it reads from a table, a journal or the manifest.
//   - The index lacks a write between two other writes.
//   - The index's applied position is outside the log.
//   - The log has another epoch at the applied position. An epoch and a position together identify
//     the content of the log.
//   - The index depends on a skip record that the log no longer contains.
//
// Every read outside [Store.Apply] runs in [index.Index.Read], which marks the index as corrupt
// after such an error. The next Apply rebuilds the index up to the same position. Reads fail until
// the new index is complete.
//
// A partly rebuilt index is a valid index at a lower position. After Config.Interrupt or a crash, the next
// Open therefore continues the rebuild.
//
// # Skipped batches
//
// The index stages the changes of a batch, so an error or a panic leaves the index unchanged. Apply
// then returns a [HaltError], but Open succeeds. A disk error is never reported as a HaltError. A
// [record.Skip] identifies the batch by position, epoch and checksum, and cancels it on all nodes:
//
//   - A halted node searches the committed log for the Skip record, and then continues.
//   - A node that has applied the batch rebuilds its index when it reaches the Skip record.
//   - A node that has applied and trimmed the batch cannot rebuild its index, and needs a snapshot.
//
// The index and the base files record skipped batches. A truncation that removes a Skip record also
// rebuilds the index.
//
// # Trimming and compaction
//
// Apply writes the base file of a segment when it reaches the start of that segment. Segments and
// base files below START are obsolete, and Open removes them without reading them. If the log begins
// after the position in START, segments have been lost, and the log is corrupt.
//
// An index that is rebuilt from a trimmed log is correct only from the applied position in START, so
// Open applies the log at least that far. [Store.Truncate] below that position fails with
// [ErrTrimmed]. Under a quorum sync mode the position is committed, so this cannot happen. Under a
// local sync mode it is rare, and the node then needs a full copy of the leader's log.
//
// The leader compacts the oldest segment with live messages when both of these conditions hold:
//
//   - The log from that segment onward exceeds the compaction threshold (--compact-bytes).
//   - Less than a quarter of the segment, or of the log as a whole, is live. The second case covers
//     a segment that is filled by a queue without consumers.
//
// Compaction rewrites at most a third as much data as it frees. The log stays below the threshold
// plus four times the live data. The index counts only the live records and bytes per segment, so
// [Store.BuildMoves] finds the individual records by reading the segment.
//
// # Full disk
//
// Package wal handles a full disk for the log, and two reserve files do so for the index and META.
// Three special cases remain:
//
//   - goleveldb must be reopened after a failed write. The index keeps its unwritten changes in
//     memory and reopens the database in place. A rebuild would briefly show consumers an older
//     state.
//   - Opening the index needs space, so Open fails once the index reserve is used up.
//   - An obsolete log can occupy the space that its replacement snapshot needs; see [Store.Clear].
package store
