// Package index holds the state that results from applying the log: the queues, and the log
// positions of their messages. It can be rebuilt from the log, so deleting it loses nothing.
//
// [Index.Apply] is the only way to change the index, both for replay and in normal operation. It
// applies each batch atomically and idempotently in memory. Accumulated changes are written to a
// goleveldb database in one atomic write, together with the applied position, its epoch and the
// running hash. After a crash, the unwritten part of the log is applied again.
//
// # Keys
//
// Numbers in keys are big-endian, with their size in bytes in parentheses. Values are uvarints in
// the order given.
//
//	key                             value
//	'e' queue ID (8) number (8)     block of messages with sequences from number*64
//	's' position (8)                live records and bytes in the segment at position
//	'b' position (8)                live references and size of the shared body at position
//	'x' deadline (8) body (8)       empty; orders messages by deadline. body is the position
//	    queue ID (8) sequence (8)   of the shared body minus 1, or 2^64-1 for a plain record
//	'u' deduplication ID            position of the record that introduced or moved the ID
//	'o' position (8)                time (zigzag), the send counters at that time, then the
//	                                ID; orders deduplication IDs by position
//	'c' client ID length,           position and record body of a durable subscription
//	    client ID, name
//	'r' record type (1) ID          record type, position and record body of a claim or
//	                                a group selector
//	'v' position (8)                position of the record that made this record a no-op
//	'k' position (8) epoch (8)      end of the batch with the Skip record for this
//	    checksum (4)                skipped batch
//	'p' queue name                  empty; the queue is paused
//	'q' queue name                  ID, next sequence, head, depth, bytes, enqueued,
//	                                acked, duplicates
//	'm' "state"                     format, applied position, epoch, running hash, queue
//	                                IDs assigned, deleted queues, sequence floor,
//	                                deduplication IDs, ignored acknowledgements, and the
//	                                send counters: IDs and bytes
//	'm' "epoch"                     epoch and body of the last epoch-start record
//	'm' "trim"                      the Trim that the index was initialized with
//	'm' "write"                     empty; marks the first write
//	'm' "write" random ID (8)       empty; marks the last write
//
// A block starts with two little-endian 64-bit bitmaps. Bit i of the first is set if sequence
// number*64+i is in the queue. Bit i of the second is set if that message has a deadline,
// redeliveries or a shared body. Each message then has three zigzag varints: its position minus the end of the
// previous record, and the differences of its size and timestamp from the previous message. If its
// second bit is set, two uvarints follow: the deadline, and the redelivery count plus 2^32 times
// the distance to the shared body. Empty blocks are deleted.
//
// # Trimmed logs
//
// Retention removes leading segments that hold no live message and no retained deduplication ID.
// The index can still be rebuilt from the remaining log and a [Base], which holds the queues,
// durable subscriptions, claims and group selectors at the new start.
//
// A no-op record is one that had no effect. Moves, sends with a deduplication ID, and queue
// deletions can be no-ops because of data that is later trimmed. The index lists such records under
// the key prefix 'v'. A [Trim] lists those that a replay could not detect.
//
// A move record repeats the message's deadline and redelivery count, so these survive the trimming
// of the original record.
//
// # Memory
//
// Recently used blocks are cached. Readers see unwritten changes layered over the database. A
// message that is enqueued and acknowledged between two database writes is never written. A deep
// queue costs one key per 64 messages.
//
// The cost of [Index.Totals], [Index.TakeQueueChanges] and [Index.SnapshotQueues] does not depend
// on the number of idle queues.
//
// # Storage
//
// goleveldb runs on package vfs. Each write reaches the operating system, so it survives a process
// crash. The database is synced once per 64 MiB of log. Together with goleveldb's strict mode, this
// leaves the index either in an earlier consistent state or detectably corrupt after a power loss.
package index
