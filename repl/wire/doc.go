// Package wire encodes and decodes the frames of the replication protocol. It reads from an
// io.Reader and appends to byte slices. Connections and deadlines are handled by its callers.
//
// # Frame
//
// All integers are little-endian. The CRC is CRC-32C (Castagnoli).
//
//	offset size  field
//	     0    4  length of the whole frame, including the header
//	     4    1  type
//	     5    1  protocol version (8)
//	     6    2  reserved (0)
//	     8    8  sender's epoch: the leader's epoch, or the follower's sealed epoch
//	    16    4  CRC of bytes 0..16 and of the body
//	    20       body
//
// Every protocol version checks the length and the version first, so that a peer with another
// version gets a version error instead of a checksum error. The length is checked before any memory
// is allocated.
// The limit is MaxHandshake until both sides are authenticated, and MaxFrame afterwards.
//
// # Bodies
//
// A string is a 2-byte length followed by its bytes. A position or an epoch is 8 bytes. A body with
// trailing bytes is rejected.
//
//	type name         from      body
//	   1 Hello        follower  cluster ID, node, incarnation, expected leader, nonce (32)
//	   2 Challenge    leader    cluster ID, node, nonce (32)
//	   3 Proof        follower  MAC (32)
//	   4 Welcome      leader    MAC (32)
//	   5 Refuse       either    code (2), epoch, text
//	   6 Attach       follower  log start, log end, number of epochs (4), epoch and start of each, capacity, flags (1)
//	   7 Position     leader    verdict (1: 1 continue, 2 truncate), flags (1), position, leader's end, commit
//	   8 Append       leader    commit, then whole batches as package record defines them
//	   9 Ack          follower  received, flushed, applied, partial, capacity, flags (1 byte; 1 = backlogged)
//	  10 Heartbeat    leader    commit, leader's end, time (8, opaque), number of connected followers (2), ID of each,
//	                            why the leader cannot serve (empty if it can), then its newest service period:
//	                            number (8), length and idle time (8 each, nanoseconds), cause of its end
//	  11 HeartbeatAck follower  time of the answered heartbeat
//	  12 Snapshot     leader    leader's end, commit, start and end of the snapshot, then its manifest
//	  13 Want         follower  part (1), position of the first missing byte
//	  14 Chunk        leader    part (1), position, SHA-256 (32), then the data
//	  15 Probe        any node  empty
//
// Flag 2 of Attach and of Ack reports a full disk.
// Flag 1 of Attach requests a snapshot because the follower's log is corrupt. Flag 1 of Position
// asks the follower to acknowledge each write immediately, not only each flush.
//
// # Handshake
//
//	follower                    leader
//	Hello(IDs, nonce)   ------>
//	                <------ Challenge(IDs, nonce)
//	Proof(MAC)          ------>
//	                <------ Welcome(MAC)
//	Attach(log)         ------>
//	                <------ Position(start), then Append, Append, ...
//	                        or Snapshot(manifest)
//	Want(first chunk)   ------>
//	                <------ Chunk, Chunk, ...
//	Want(next chunk)    ------>
//
// A MAC is an HMAC-SHA-256 keyed with the shared token. Its input is a label that names the side,
// the protocol version, and the epochs and bodies of Hello and Challenge. It thus covers both
// nonces and all IDs, and cannot be replayed, reflected or used in another cluster. The token
// itself is never sent. A missing token is the empty key, which matches only another missing token.
//
// A node that only checks whether it can reach another node takes the follower's side of the
// handshake. It sends Probe instead of Attach, and closes the connection. Probe has no response.
//
// Frames after the handshake carry a checksum, not a MAC. On an untrusted network, run the protocol
// inside mutual TLS.
//
// Refuse may replace any response and ends the connection.
package wire
