package repl

import (
	"context"
	"fmt"

	"baton/repl/wire"
	"baton/store/record"
)

// SnapshotSource creates snapshots for followers that need records which the leader no longer
// retains. A snapshot is a copy of the whole retained log.
type SnapshotSource interface {
	// Snapshot pins the log from its start to at least the current append position. ctx is
	// cancelled when the session ends.
	Snapshot(ctx context.Context) (OutgoingSnapshot, error)
}

// OutgoingSnapshot is a snapshot being sent. Its methods are called by one goroutine at a
// time.
type OutgoingSnapshot interface {
	// Describe returns the snapshot's log range and its manifest. The manifest is passed to the
	// follower's SnapshotSink and must not exceed wire.MaxManifest bytes.
	Describe() (start, end record.Position, manifest []byte)
	// Next returns the chunk at the requested offset, and the offset of the following chunk. A
	// chunk has at most max bytes, unless a single batch is larger. An empty chunk marks the end.
	// The offset comes from the peer and must be validated.
	Next(w wire.Want, max int) (wire.Chunk, wire.Want, error)
	// Release frees the snapshot. It is called exactly once.
	Release()
}

// SnapshotSink stores a snapshot from the leader separately from the follower's current log.
type SnapshotSink interface {
	// Receive starts or resumes a snapshot. The manifest comes from the peer and must be validated.
	Receive(manifest []byte) (IncomingSnapshot, error)
}

// IncomingSnapshot is a snapshot being received. Its methods are called by one goroutine
// at a time.
type IncomingSnapshot interface {
	// Want returns the start of the next missing chunk, the log position received so far, and
	// whether the snapshot is complete.
	Want() (w wire.Want, at record.Position, complete bool)
	// Write validates and stores a chunk from the peer, which must be the next missing chunk.
	Write(c wire.Chunk) error
	// Finish verifies the complete snapshot and makes it durable. It does not install it.
	Finish(ctx context.Context) error
	// Close is called exactly once. It keeps the received data, so that a later Receive can resume.
	Close() error
}

// SnapshotEvent describes a snapshot transfer.
type SnapshotEvent struct {
	Node       string // node ID of the peer
	Start, End record.Position
	Resumed    record.Position // position at which the transfer resumed; Start for a new transfer
	Reason     string          // why a snapshot is needed; "" on the receiving side
}

func (e SnapshotEvent) String() string {
	return fmt.Sprintf("log positions %d to %d", e.Start, e.End)
}

type snapshotTransfer struct {
	SnapshotEvent
	at record.Position
}

type sentChunk struct {
	end  wire.Want // start of the following chunk
	size int
}

type inFlightChunks struct {
	chunks []sentChunk
	bytes  int
}

func (f *inFlightChunks) addChunk(end wire.Want, size int) {
	f.chunks = append(f.chunks, sentChunk{end: end, size: size})
	f.bytes += size
}

// acknowledge removes the chunks that the follower has received.
func (f *inFlightChunks) acknowledge(w wire.Want) {
	for len(f.chunks) > 0 {
		oldest := f.chunks[0]
		if wantLess(w, oldest.end) {
			return // the follower still needs data of this chunk
		}
		f.bytes -= oldest.size
		f.chunks = f.chunks[1:]
	}
}

// wantLess reports whether snapshot offset a precedes offset b.
func wantLess(a, b wire.Want) bool {
	if a.Part != b.Part {
		return a.Part < b.Part
	}
	return a.At < b.At
}
