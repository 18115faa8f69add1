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
//	'o' position (8) 0 (1)          page of deduplication IDs, of which the last is at position
//	'c' client ID length,           position and record body of a durable subscription
//	    client ID, name
//	'r' record type (1) ID          record type, position and record body of a note or
//	                                a group selector
//	'v' position (8)                position of the record that made this record a no-op
//	'k' position (8) epoch (8)      end of the batch with the Skip record for this
//	    checksum (4)                skipped batch
//	'p' queue name                  empty; the queue is paused
//	'q' queue name                  ID, next sequence, head, depth, bytes, enqueued,
//	                                acked, duplicates
//	'm' "state"                     format, applied position, epoch, running hash, queue
//	                                IDs assigned, deleted queues, sequence floor,
//	                                deduplication IDs and their total length, ignored
//	                                acknowledgements, the send counters (IDs and bytes), and
//	                                the position below which IDs have expired
//	'm' "epoch"                     epoch and body of the last epoch-start record
//	'm' "trim"                      the Trim that the index was initialized with
//	'm' "write"                     empty; marks the first write
//	'm' "write" random ID (8)       empty; marks the last write
//
// A block starts with two little-endian 64-bit bitmaps. Bit i of the first is set if sequence
// number*64+i is in the queue. Bit i of the second is set if that message has a deadline,
// redeliveries or a shared body. Each message then has three zigzag varints: its position minus the end of the
// previous record, and the differences of its size and Entry.Stored from the previous message. If its
// second bit is set, two uvarints follow: the deadline, and the redelivery count plus 2^32 times
// the distance to the shared body. Empty blocks are deleted.
//
// A page holds about 4 KiB of IDs in log order. Each ID has four differences from the previous one:
// the time (zigzag), the two send counters and the position. Its length and its text follow.
//
// Format 10 lacks the last field of the state, and has two keys for each ID. 'o' position (8) holds the
// time, the send counters and the text. 'u' text holds the position, and is never read.
//
// # Trimmed logs
//
// Retention removes leading segments that hold no live message and no retained deduplication ID.
// The index can still be rebuilt from the remaining log and a [Base], which holds the queues,
// durable subscriptions, notes and group selectors at the new start.
//
// A move record repeats the message's deadline and redelivery count, so these survive the trimming
// of the original record. Records store redelivery totals instead of increments, because a replay
// cannot add up trimmed records. If the count changes between the creation and the commit of a move
// record, all nodes lose that change. The message may then be redelivered once more than its policy
// allows.
//
// A batch of moves ends with [record.StoredTimes], so Entry.Stored survives too. Earlier builds omit that record.
// A replay then uses the message's timestamp if it is plausible, and otherwise the time of the move.
//
// # No-op records
//
// A no-op record is one that had no effect. Three kinds of record can be no-ops because of data that
// is later trimmed:
//
//   - a move or a moved reference, if the message was acknowledged or moved before;
//   - an enqueue, a shared body or a moved ID, if the index already has its deduplication ID;
//   - a queue deletion, if the queue is not empty.
//
// The index lists such records under the key prefix 'v'. A [Trim] lists those that a replay could
// not detect. For a log that starts at B and was trimmed at applied position A, a replay treats a
// move as follows:
//
//	old position    position of the move  result
//	at or above B   any                   the same decision as in normal operation
//	below B         at or above A         no-op, because nothing below B was live at A
//	below B         below A               effective, unless the Trim lists it
//
// The list is necessary because the acknowledgement that made a move a no-op may itself be below B.
// Without the list, a rebuild could restore an acknowledged message.
//
// # Shared bodies
//
// The index counts the live references of each shared body, but only for accounting. Entry.Size and
// QueueInfo.Bytes count the body once per reference, and are used for queue sizes and destination
// limits. [Index.LiveBytes] counts it once while any reference is live, and is used for compaction
// and the store limit.
//
// Each moved reference follows the no-op rules separately. If all of them are no-ops, the new copy of
// the body is never live.
//
// # Deduplication
//
// The index compares whole IDs, which include the user and the destination; see
// [record.ScopeDedupID]. A second send with the same ID is counted and dropped in all of its queues,
// and its producer receives a normal confirmation.
//
// A table in memory maps the hash of each retained ID to its position; see [IDMemory]. A new ID thus needs
// no database read. A known hash counts as a duplicate only if the ID at that position is equal.
//
// Retention keeps every segment that contains a retained ID, so a Base need not store IDs. The leader
// expires IDs with Forget records; see [DedupWindow]. References can fill the log a hundred times
// faster than messages do. In that case the leader moves the oldest IDs instead of expiring them;
// see [record.MoveID].
//
// # Memory
//
// Recently used blocks are cached. Readers see unwritten changes layered over the database. A
// message that is enqueued and acknowledged between two database writes is never written. A deep
// queue costs one key per 64 messages. Apply holds no decoded messages. It decodes each record again
// when it notifies the [Sink].
//
// Random deadlines remove messages all over a queue. Up to 16,384 such blocks, which take 40 MiB, stay
// unwritten, so that one write covers many removals from each block. If the removals are spread over
// more than a million messages, most of them read and write a block.
//
// The cost of [Index.Totals], [Index.TakeQueueChanges] and [Index.SnapshotQueues] does not depend
// on the number of idle queues.
//
// # Storage
//
// goleveldb runs on package vfs. Each write reaches the operating system, so it survives a process
// crash. The database is synced once per 64 MiB of log. Together with goleveldb's strict mode, this
// leaves the index either in an earlier consistent state or detectably corrupt after a power loss.
//
// After a process crash, the stored index lags by up to 8 MiB of log, or by up to 64 MiB if thousands
// of queues or blocks are changing. A power loss can add another 64 MiB. After a clean shutdown there
// is no lag.
package index
