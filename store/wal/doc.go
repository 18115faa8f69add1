// Package wal implements a node's write-ahead log: an append-only sequence of record batches with
// group commit, stored in segment files.
//
// # Segments
//
// DIR/log holds the segments, named %016x.log after their base position. Log position P is in the
// last segment whose base is at or below P, at file offset 4096 + P - base. A batch never spans two
// segments. A batch larger than the segment size gets its own segment.
//
// All segments but the last are exactly as long as their content, so [Open] detects a missing or
// truncated segment without reading it. The last one is the active segment. Its space is
// preallocated, so that writing an accepted batch needs no new space. It ends cleanly with zeros. In
// a recycled file it may instead end with stale batches, whose positions do not match their offsets.
//
// Files named *.tmp are incomplete. START, START.copy and %016x.base hold trim metadata and belong
// to package store. Other files are ignored.
//
// # Header block
//
// The header block is the first 4096 bytes of a segment. Integers are little-endian, and CRCs are
// CRC-32C. The magic, the version and the CRC at offset 3068 keep their offsets in every version.
//
//	offset size field
//	     0    8 magic "BTNSEG1\n"
//	     8    4 version (4)
//	    12    4 number of epoch boundaries (at most 180)
//	    16    8 base position
//	    24    8 commit position when the segment was created, at most the base
//	    32   16 per boundary: epoch and start position, ascending, for the
//	            most recent epochs that began before the base
//	        ... reserved (0)
//	  3064    4 flags: 1 = recycled file
//	  3068    4 CRC of bytes 0..3068
//	  3072   16 flush mark A
//	  3584   16 flush mark B
//	        ... reserved (0)
//
// # Flush marks
//
// A flush mark records a position up to which the segment was already synced. Invalid bytes below
// the mark are therefore corruption, not a torn write. A mark is written after each 1/64 of a
// segment, and when the log is closed. Marks A and B alternate, so that a torn mark leaves the
// other intact. The highest valid mark applies. While the log is open, the mark lags by at least
// one sync.
//
//	offset size field
//	     0    8 position
//	     8    4 flags: 1 = sealed, meaning that the next segment starts at position
//	    12    4 CRC of bytes 0..12
//
// # Mark file
//
// The mark file holds the exact flush position. It is overwritten after every sync of the log and
// before that sync is acknowledged, so it is exact after a process crash. It is synced every 200
// ms, so it is at most that old after a power loss. As a separate file, it adds no sync to the
// commit path and survives the loss of a segment.
//
//	offset size field
//	     0    8 magic "BTNFLU1\n"
//	     8    8 epoch of the last flushed batch
//	    16    8 flush position
//	    24    4 CRC of bytes 0..24
//
// # Diverged tails
//
// [Log.TruncateTo] copies the removed batches to DIR/diverged/<epoch>-<from>-<to>.log. The name
// contains the decimal epoch of the last batch and two positions formatted as %016x. [Open] copies
// a torn tail to DIR/diverged/torn-<from>-<to>.log. Before a copy is added, all but the 15 copies
// with the highest positions are deleted.
//
// # Preallocation and full disks
//
// The preallocator allocates space in the active segment and in spare files (spare-N.tmp). A spare
// becomes the next segment through a header write and a rename. The preallocator therefore detects a
// full disk before any accepted batch depends on the missing space. It retries with a backoff from
// 50 ms to 1 s.
//
// A copy-on-write file system needs space even to overwrite allocated blocks. The writer then waits
// and repeats the same write at the same offset. A truncation fails if it cannot save the diverged
// tail.
//
// While syncs are smaller than 32 KiB, the log writes 256 KiB of zeros ahead, so that later syncs
// only overwrite blocks and need not commit the file system's journal.
//
// # Recycling
//
// Up to two trimmed segments are recycled as spares. The others shrink in steps of 2 MiB, so that
// deleting them does not delay syncs. On a full disk, they are deleted immediately. Three rules make
// recycling safe:
//
//   - Recovery ignores stale batches, whose positions do not match their offsets.
//   - Recovery removes any batch after the end of the log whose position does match, because that
//     batch belongs to a torn write.
//   - A reader checks after each read that the position has not been trimmed.
//
// # Concurrency
//
// Log.mu guards the state of the log and is never held during I/O. Log.trim is acquired before it.
// Package logstate records which write, sync, segment roll or truncation is in progress.
// Log.transition applies each event and wakes the goroutines that may proceed. They wait on four
// condition variables:
//
//	variable          waiters                      condition
//	flusherWake       runFlusher                   there are batches to write or sync
//	writerWake        runWriter                    there are batches to write, and the flusher is busy
//	preallocatorWake  runPreallocator              more disk space is needed
//	changed           appends, rolls, truncations, I/O or a truncation has ended,
//	                  trims, HoldSpace, Close      or space has changed
package wal
