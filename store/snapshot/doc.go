// Package snapshot transfers a whole log from one node to another. The receiver stages the log in a
// separate directory, and then replaces its own log atomically. Backups use the same format.
//
// # Contents
//
// A snapshot consists of a [Manifest] and the log's batches from its start to a fixed end. If the
// log has been trimmed, the snapshot also contains trim metadata, which summarizes the removed
// records. It does not contain the index, because the receiver rebuilds the index from the log.
//
// Creating a snapshot copies no log data. The sender reads the log on demand and pins its segments
// until [Snapshot.Release].
//
// The protocol carries no file names or paths. A chunk is identified by its part and position.
//
// # Manifest
//
// Integers are little-endian, and the CRC is CRC-32C.
//
//	offset size field
//	     0    8 magic "BTNSNAP\n"
//	     8    4 version (3)
//	    12    4 length of the whole manifest
//	    16    8 start position of the log
//	    24    8 end position of the snapshot
//	    32    8 epoch of the last batch before the end
//	    40    8 running hash at the start (record.Chain)
//	    48    8 check position, between start and end
//	    56    8 running hash at the check position
//	    64    8 size of the trim metadata, or 0
//	    72   32 SHA-256 of the trim metadata
//	   104    4 length of the cluster ID
//	   108    4 number of epoch boundaries (at most 4096)
//	   112      cluster ID
//	            16 bytes per boundary: epoch and start position, ascending
//	            4 CRC of all preceding bytes
//
// # Trim metadata
//
//	offset size field
//	     0    8 length of START
//	     8      START, then the base file of the first segment
//
// # Verification
//
// Each chunk carries its SHA-256. Each batch has its own checksums, and must continue the previous
// batch in position and epoch. The running hash at the check position must equal the sender's. That
// compares every batch header, and so every body checksum, with the log that the sender has
// applied.
//
// # Installation
//
//	DIR/incoming/   partly received log; kept across restarts to resume the transfer
//	DIR/install/    complete log that must replace DIR/log at the next open
//	DIR/replaced/   previous log, about to be removed
//
// [Commit] renames incoming to install, which is the commit point. [Resume] then wipes the index,
// renames log to replaced, renames install to log, and removes replaced. Each step can be repeated
// after a crash.
package snapshot
