package snapshot

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"baton/store/record"
)

// Part identifies the section of a snapshot that a chunk belongs to.
type Part uint8

// Parts of a snapshot. A number is never reused.
const (
	PartTrim Part = 1 // the START and base files, addressed by byte offset
	PartLog  Part = 2 // whole log batches, addressed by log position
)

// Log is the source of a snapshot's batches.
type Log interface {
	// Read returns whole batches starting at the given batch boundary. It returns at most max
	// bytes, but at least one batch. It returns nil at the end of the log.
	Read(from record.Position, max int) ([]byte, error)
}

// Snapshot is a pinned range of a log that another node can copy. It is safe for concurrent use.
// The caller must call Release.
type Snapshot struct {
	manifest Manifest
	log      Log
	trimData []byte
	mu       struct {
		sync.Mutex
		pin  Pin             // Release sets it to nil
		read record.Position // start of the last log chunk that was read
	}
}

// Pin prevents the deletion of the log segments that a snapshot needs.
type Pin interface {
	// Advance allows the deletion of the log before a position.
	Advance(to record.Position)
	// Release removes the pin. It is called once, and Advance is not called afterwards.
	Release()
}

// New returns a snapshot of a log. It keeps the trim metadata in memory and adds its size and
// checksum to the manifest. On success, the snapshot owns the pin.
func New(m Manifest, log Log, trimData TrimFiles, pin Pin) (*Snapshot, error) {
	blob := trimData.Encode()
	m.TrimSize = int64(len(blob))
	if len(blob) > 0 {
		m.TrimSum = sha256.Sum256(blob)
	}
	if why := m.findInconsistency(); why != "" {
		return nil, fmt.Errorf("%w: %s", ErrManifest, why)
	}
	s := &Snapshot{manifest: m, log: log, trimData: blob}
	s.mu.pin = pin
	s.mu.read = m.Start
	return s, nil
}

// Manifest returns the snapshot's manifest.
func (s *Snapshot) Manifest() Manifest { return s.manifest }

// Chunk reads from one part of the snapshot and returns the data with its SHA-256. It returns at
// most max bytes, but never splits a batch. At the end of the part it returns no data.
func (s *Snapshot) Chunk(part Part, at record.Position, max int) ([]byte, [sha256.Size]byte, error) {
	b, err := s.readPart(part, at, max)
	if err != nil {
		return nil, [sha256.Size]byte{}, fmt.Errorf("read snapshot at position %d: %w", at, err)
	}
	return b, sha256.Sum256(b), nil
}

// readPart implements Chunk, without the checksum. It records the position of a log read for
// UnpinRead.
func (s *Snapshot) readPart(part Part, at record.Position, limit int) ([]byte, error) {
	s.mu.Lock()
	released := s.mu.pin == nil
	if part == PartLog && at <= s.manifest.End {
		s.mu.read = max(s.mu.read, at)
	}
	s.mu.Unlock()

	switch {
	case released:
		return nil, ErrReleased
	case part == PartTrim && at <= record.Position(len(s.trimData)):
		b := s.trimData[at:]
		return b[:min(len(b), limit)], nil
	case part == PartLog && at >= s.manifest.Start && at <= s.manifest.End:
		return s.readLogPart(at, limit)
	}
	return nil, fmt.Errorf("%w: snapshot part %d does not contain position %d", ErrChunk, part, at)
}

// readLogPart reads whole batches from position at, but none beyond the end of the snapshot. It returns
// nil at that end.
func (s *Snapshot) readLogPart(at record.Position, limit int) ([]byte, error) {
	if at == s.manifest.End {
		return nil, nil
	}
	b, err := s.log.Read(at, limit)
	if err != nil {
		return nil, err
	}
	b = record.BatchesUpTo(b, s.manifest.End)
	if len(b) == 0 {
		return nil, fmt.Errorf("%w: no batch starts at position %d", ErrChunk, at)
	}
	return b, nil
}

// Release unpins the log's segments. It is safe to call more than once.
func (s *Snapshot) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.pin != nil {
		s.mu.pin.Release()
		s.mu.pin = nil
	}
}

// UnpinRead allows the deletion of the log that has already been read, and returns the first position
// that the snapshot still needs. The reader can continue, but cannot start again.
func (s *Snapshot) UnpinRead() record.Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.pin != nil {
		s.mu.pin.Advance(s.mu.read)
	}
	return s.mu.read
}
