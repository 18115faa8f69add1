// Package snapshots sends and receives snapshots of a node's log, for replication and for backups.
//
// An outgoing snapshot pins the log, so that retention does not delete the segments that it covers.
package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"baton/repl"
	"baton/repl/wire"
	"baton/store"
	"baton/store/record"
	"baton/store/snapshot"
	"baton/store/vfs"
)

// Service implements [repl.SnapshotSource] and [repl.SnapshotSink] for a store. It is safe for
// concurrent use.
type Service struct {
	store     *store.Store
	pins      pinSet
	refusedAt atomic.Pointer[time.Time] // when a snapshot was last too large for the disk, or nil
}

// refusalPeriod exceeds the time after which a leader repeats its offer of a snapshot.
const refusalPeriod = 5 * time.Second

// New returns a service for a store. Call ReleaseFinished before closing the store.
func New(s *store.Store) *Service {
	return &Service{store: s, pins: pinSet{timers: map[*snapshot.Snapshot]*time.Timer{}}}
}

// Backup returns a snapshot in the backup file format. The log stays pinned until the caller calls
// release.
func (s *Service) Backup(ctx context.Context) (backup io.WriterTo, release func(), err error) {
	snap, err := s.store.Snapshot(ctx)
	if err != nil {
		return nil, nil, err
	}
	s.pins.add(snap)
	return snap, func() { s.pins.remove(snap) }, nil
}

// UnpinBefore allows the deletion of the log before a position. A transfer that has passed that
// position continues. Slower transfers fail, and their followers request a new snapshot. It returns
// the number of failed transfers.
func (s *Service) UnpinBefore(limit record.Position) (canceled int) {
	s.pins.mu.Lock()
	defer s.pins.mu.Unlock()
	for snap, grace := range s.pins.timers {
		pinnedFrom := snap.UnpinRead()
		if pinnedFrom >= limit {
			continue
		}
		snap.Release()
		if grace == nil { // the transfer was still running
			canceled++
		}
	}
	return canceled
}

// ReleaseFinished releases the snapshots of finished transfers, before their grace period ends.
func (s *Service) ReleaseFinished() {
	s.pins.mu.Lock()
	defer s.pins.mu.Unlock()
	s.pins.releaseFinished()
}

// Snapshot implements [repl.SnapshotSource].
func (s *Service) Snapshot(ctx context.Context) (repl.OutgoingSnapshot, error) {
	snap, err := s.store.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	s.pins.add(snap)
	return outgoing{snap, &s.pins}, nil
}

// Receive implements [repl.SnapshotSink].
func (s *Service) Receive(manifest []byte) (repl.IncomingSnapshot, error) {
	m, err := snapshot.Decode(manifest)
	if err != nil {
		return nil, err
	}
	r, err := s.store.Receive(m)
	if errors.Is(err, snapshot.ErrTooLarge) {
		now := time.Now()
		s.refusedAt.Store(&now)
	}
	if err != nil {
		return nil, mapDiskFull(err)
	}
	return incoming{r}, nil
}

// LacksSpace reports whether this node currently refuses snapshots that are too large for its disk.
func (s *Service) LacksSpace() bool {
	at := s.refusedAt.Load()
	return at != nil && time.Since(*at) < refusalPeriod
}

type outgoing struct {
	*snapshot.Snapshot
	pins *pinSet
}

// Release implements [repl.OutgoingSnapshot]. The log stays pinned for the grace period.
func (g outgoing) Release() { g.pins.startGrace(g.Snapshot) }

func (g outgoing) Describe() (start, end record.Position, manifest []byte) {
	m := g.Manifest()
	return m.Start, m.End, m.Encode()
}

// Next returns the requested chunk and the request that follows it. The log follows the trim part.
func (g outgoing) Next(want wire.Want, limit int) (wire.Chunk, wire.Want, error) {
	manifest := g.Manifest()
	data, sum, err := g.Chunk(snapshot.Part(want.Part), want.At, limit)
	if err != nil {
		return wire.Chunk{}, wire.Want{}, err
	}
	next := wire.Want{Part: want.Part, At: want.At + record.Position(len(data))}
	endsTrimPart := snapshot.Part(want.Part) == snapshot.PartTrim && int64(next.At) == manifest.TrimSize
	if endsTrimPart {
		next = wire.Want{Part: wire.Part(snapshot.PartLog), At: manifest.Start}
	}
	return wire.Chunk{Part: want.Part, At: want.At, Sum: sum, Data: data}, next, nil
}

type incoming struct{ *snapshot.Receiver }

// Want returns the next chunk to request, the end of the log received so far, and whether the snapshot is
// complete.
func (t incoming) Want() (wire.Want, record.Position, bool) {
	part, at := t.Next()
	end := at
	if part == snapshot.PartTrim {
		end = 0 // the log follows the trim part, so none of it has arrived
	}
	return wire.Want{Part: wire.Part(part), At: at}, end, t.Complete()
}

func (t incoming) Write(c wire.Chunk) error {
	return mapDiskFull(t.Receiver.Write(snapshot.Part(c.Part), c.At, c.Data, c.Sum))
}

func (t incoming) Finish(ctx context.Context) error { return mapDiskFull(t.Receiver.Finish(ctx)) }

// mapDiskFull wraps a disk-full error in [repl.ErrFull]. A failed write of an incoming snapshot is
// recoverable, unlike a failed write of the live log.
func mapDiskFull(err error) error {
	if vfs.IsFull(err) {
		return fmt.Errorf("%w: %w", repl.ErrFull, err)
	}
	return err
}
