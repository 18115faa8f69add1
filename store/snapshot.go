package store

import (
	"context"
	"fmt"

	"baton/store/index"
	"baton/store/record"
	"baton/store/snapshot"
)

// Snapshot returns a snapshot of the log from its start to its append position. It waits until that
// position is flushed, or until ctx ends. It copies no log data and does not block appends. The
// caller must release the snapshot.
func (s *Store) Snapshot(ctx context.Context) (*snapshot.Snapshot, error) {
	// Read the applied position first, so that it cannot exceed the end of the snapshot.
	applied, chain := s.Applied()

	// Pin the whole log, because its start is not yet known.
	s.trimming.Lock() // a concurrent Trim either sees the pin or has already finished
	log := s.Log()
	pin := s.pinLog()
	start, err := ReadLogStart(s.cfg.FS, s.logPath())
	s.trimming.Unlock()
	p := log.Positions()
	fail := func(err error) (*snapshot.Snapshot, error) {
		pin.Release()
		return nil, fmt.Errorf("create snapshot from position %d: %w", p.Start, err)
	}
	if err != nil {
		return fail(err)
	}
	if start.Trim.Base != p.Start {
		return fail(fmt.Errorf("START names position %d", start.Trim.Base))
	}

	// Describe the pinned range.
	m := snapshot.Manifest{
		ClusterID:  s.Meta().ClusterID,
		Start:      p.Start,
		End:        p.Append,
		Epoch:      p.Epoch,
		StartChain: start.Base.Chain,
		Check:      applied,
		Chain:      chain,
		Boundaries: boundariesWithin(log.EpochBoundaries(), p),
	}
	if applied < p.Start { // the check position must lie within the snapshot
		m.Check = p.Start
		m.Chain = m.StartChain
	}

	// Create the snapshot when the whole range is on disk.
	if err := log.WaitFlushed(ctx, p.Append); err != nil {
		return fail(err)
	}
	snap, err := snapshot.New(m, log, start.files, pin)
	if err != nil {
		return fail(err)
	}
	return snap, nil
}

// boundariesWithin returns the boundaries of the epochs that had begun when the log had the positions p.
func boundariesWithin(all []record.EpochBoundary, p record.Positions) []record.EpochBoundary {
	var within []record.EpochBoundary
	for _, b := range all {
		if b.Start < p.Append && b.Epoch <= p.Epoch {
			within = append(within, b)
		}
	}
	return within
}

// Receive starts or resumes receiving a snapshot from another node. The current log stays in use
// until [Store.Install]. The caller must close the Receiver. It returns [snapshot.ErrTooLarge] if the snapshot would not
// fit on the disk even without the current log.
func (s *Store) Receive(m snapshot.Manifest) (*snapshot.Receiver, error) {
	if clusterID := s.Meta().ClusterID; clusterID != m.ClusterID {
		return nil, fmt.Errorf("%w (snapshot: %q, data directory: %q)", snapshot.ErrForeign, m.ClusterID, clusterID)
	}
	r, err := s.newReceiver(m)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.receiver = r // nil after an error, so that Install cannot use an earlier receiver
	return r, err
}

// newReceiver returns a receiver for a snapshot, unless the snapshot is known to be too large for the disk.
func (s *Store) newReceiver(m snapshot.Manifest) (*snapshot.Receiver, error) {
	maxBytes, known := s.MeasuredSpace().MaxSnapshot()
	if known {
		if err := snapshot.CheckSize(s.cfg.FS, s.cfg.Dir, m, maxBytes); err != nil {
			return nil, err
		}
	}
	return snapshot.Receive(s.cfg.walConfig(), m)
}

// Install atomically and durably replaces the log with the snapshot that a Receiver has finished.
// It starts an empty index, which the next Apply fills. META is unchanged. No other goroutine may
// use the log during the call, and earlier results of Log and Index become invalid.
//
// If no snapshot is complete, Install changes nothing and returns [snapshot.ErrIncomplete]. After
// any other error the Store is unusable. The directory then holds either the old or the new log,
// and can be opened as usual.
func (s *Store) Install() error {
	s.trimming.Lock()
	defer s.trimming.Unlock()
	s.applying.Lock()
	defer s.applying.Unlock()
	ix := s.Index()
	if ix == nil {
		return ErrClosed
	}
	receiver := s.takeReceiver()
	if receiver == nil || !receiver.Finished() {
		return fmt.Errorf("install snapshot: %w", snapshot.ErrIncomplete)
	}
	if err := s.replaceLog(ix, s.installIncoming); err != nil {
		return fmt.Errorf("install snapshot: %w", err)
	}
	p := s.log.Positions()
	s.cfg.Logger.Warn("snapshot installed", "start", p.Start, "position", p.Append)
	return nil
}

// installIncoming replaces the files of the closed log with those of the incoming log.
func (s *Store) installIncoming() error {
	if err := s.removeMarkFile(); err != nil {
		return err
	}
	if err := snapshot.Commit(s.cfg.FS, s.cfg.Dir); err != nil {
		return err
	}
	_, err := snapshot.Resume(s.cfg.FS, s.cfg.Dir)
	return err
}

// takeReceiver returns the latest snapshot receiver, or nil, and removes it from the store.
func (s *Store) takeReceiver() *snapshot.Receiver {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.mu.receiver
	s.mu.receiver = nil
	return r
}

// replaceLog closes the log and index, runs a callback that replaces their files, and reopens them.
func (s *Store) replaceLog(ix *index.Index, replace func() error) error {
	ix.Close()    // the error is irrelevant, because the index is wiped next
	s.log.Close() // ignore the error: a failed or corrupt log may be the reason for replacing it
	if err := replace(); err != nil {
		return err
	}
	s.start = index.Trim{}
	s.halt = haltState{}
	s.checkpoint.Store(0)
	if _, err := s.openLog(); err != nil {
		return err
	}
	log := s.log
	ix, err := s.openIndexFiles()
	if err != nil {
		log.Close()
		return fmt.Errorf("open new index: %w", err)
	}
	if err := s.seedIndex(ix); err != nil {
		ix.Close()
		log.Close()
		return fmt.Errorf("initialize new index: %w", err)
	}
	s.mu.Lock()
	s.mu.log = log
	s.mu.index = ix
	s.bodies.Store(&bodyCache{log: log})
	s.mu.Unlock()
	s.startLogAllocation()
	return nil
}

// logPin implements [snapshot.Pin].
type logPin struct {
	s  *Store
	id uint64
}

// pinLog prevents all trimming until the pin is advanced or released.
func (s *Store) pinLog() logPin {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.pinID++
	if s.mu.pins == nil {
		s.mu.pins = map[uint64]record.Position{}
	}
	s.mu.pins[s.mu.pinID] = 0 // the snapshot needs the log from position 0
	return logPin{s, s.mu.pinID}
}

func (p logPin) Advance(to record.Position) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.s.mu.pins[p.id] = to
}

func (p logPin) Release() {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	delete(p.s.mu.pins, p.id)
}

// lowestPinned returns the lowest position that a snapshot still needs, capped at `limit`. The log
// must not be trimmed beyond the result.
func (s *Store) lowestPinned(limit record.Position) record.Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.mu.pins {
		limit = min(limit, p)
	}
	return limit
}
