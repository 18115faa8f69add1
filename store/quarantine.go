package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"baton/store/index"
	"baton/store/record"
	"baton/store/wal"
)

// quarantineDir is the name pattern of quarantined logs. The store never
// deletes them.
const quarantineDir = "damaged-%d"

// addLoss records that the log may have lost acknowledged batches. It widens m.Loss to cover l.
func (m *Meta) addLoss(l record.Loss) { m.Loss = m.Loss.Add(l, m.Sealed) }

// ClearLoss durably resets Meta.Loss. Call it only after the flushed log again contains every
// committed batch that this node has acknowledged.
func (s *Store) ClearLoss() error {
	return s.updateMeta(func(m *Meta) { m.Loss = record.Loss{} })
}

// recordSuspectTail records a possible data loss before Open removes an invalid tail from the log.
// It returns an error to prevent the removal in three cases:
//   - Committed data would be lost, and no peer has a copy (s.cfg.Quarantine is false).
//   - A committed batch was fully written and is now corrupt.
//   - s.cfg.repairing is set, so Open must quarantine the whole log.
func (s *Store) recordSuspectTail(segment string, t wal.Tail) error {
	corrupt := &wal.CorruptionError{
		File:     segment,
		Position: t.From.Position,
		Found:    "no valid batch",
		Remedy:   wal.RemedyRepair,
		Expected: fmt.Sprintf("valid batches up to the committed position %d", t.Commit),
	}
	loss := record.Loss{Possible: t.Reach}
	committed := s.cfg.DurableCommits && t.Commit > t.From.Position
	if committed {
		if !s.cfg.Quarantine {
			return corrupt
		}
		loss.Known = record.LogEnd{Epoch: t.From.Epoch, Position: t.Commit}
	}
	if err := s.updateMeta(func(m *Meta) { m.addLoss(loss) }); err != nil {
		return err
	}
	committedBatchCorrupt := committed && t.Complete
	if committedBatchCorrupt || s.cfg.repairing {
		return corrupt
	}
	return nil
}

// canQuarantine reports whether err allows Open to quarantine the log and continue.
func (s *Store) canQuarantine(err error) bool {
	var c *wal.CorruptionError
	ownsDirectory := s.lock != nil
	return s.cfg.Quarantine && ownsDirectory && errors.As(err, &c)
}

// reopenWithoutLog quarantines a corrupt log and opens the store with an empty one. Meta.Loss keeps
// the last known end of the old log.
func (s *Store) reopenWithoutLog(cause error) (*Store, error) {
	err := s.closeFiles() // an open log may still create files in the directory that is about to move
	var movedTo string
	if err == nil {
		movedTo, err = s.quarantineUnreadable()
	}
	err = errors.Join(err, s.lock.Close())
	if err != nil {
		return nil, errors.Join(cause, fmt.Errorf("quarantine the corrupt log: %w", err))
	}
	s.cfg.Logger.Error("corrupt log quarantined", "dir", movedTo, "error", cause)
	reopened := newStore(s.cfg)
	if err := reopened.openFiles(); err != nil {
		return nil, errors.Join(err, reopened.closeAndUnlock())
	}
	reopened.recovered.MetaLost = s.recovered.MetaLost
	reopened.recovered.Quarantined = fmt.Sprintf("%v (moved to %s)", cause, movedTo)
	return reopened, nil
}

// quarantineUnreadable records in META what the corrupt log may have held, and moves the log to
// quarantine. It returns the new path.
func (s *Store) quarantineUnreadable() (moved string, err error) {
	damaged, err := wal.OpenDamaged(s.mainLogConfig())
	if err != nil {
		return "", err
	}
	loss, err := damaged.Loss()
	if err != nil {
		return "", err
	}
	err = s.updateMeta(func(m *Meta) {
		m.addLoss(loss)
		m.HasLog = false
	})
	if err != nil {
		return "", err
	}
	return s.moveToQuarantine()
}

// Quarantine moves the log into a new directory damaged-N, returns that path, and starts an empty
// log. Meta.Loss records the end of the old log. Set newDisk if the node may have acknowledged data
// beyond that end; the store then gets a new incarnation instead. Preconditions and error handling
// are as for [Store.Install].
func (s *Store) Quarantine(newDisk bool) (moved string, err error) {
	moveLog := func() (err error) {
		moved, err = s.moveToQuarantine()
		return err
	}
	err = s.beginEmptyLog(newDisk, moveLog)
	if err != nil {
		return "", fmt.Errorf("quarantine the log: %w", err)
	}
	return moved, nil
}

// moveToQuarantine renames the closed log to the next free quarantine name, and
// removes its index.
func (s *Store) moveToQuarantine() (string, error) {
	numbers, err := quarantineNumbers(s.cfg)
	if err != nil {
		return "", err
	}
	highest := slices.Max(append(numbers, 0)) // 0 if no log is quarantined yet
	moved := filepath.Join(s.cfg.Dir, fmt.Sprintf(quarantineDir, highest+1))
	if err := index.Wipe(s.cfg.FS, s.indexPath()); err != nil {
		return "", err
	}
	if err := s.cfg.FS.Rename(filepath.Join(s.cfg.Dir, logDir), moved); err != nil {
		return "", err
	}
	return moved, s.cfg.FS.SyncDir(s.cfg.Dir)
}

// quarantineNumbers lists the numbers of the quarantined logs in ascending order.
func quarantineNumbers(cfg Config) (numbers []int, err error) {
	infos, err := cfg.FS.List(cfg.Dir) // err is returned with the numbers of any listed entries
	for _, info := range infos {
		var n int
		if _, scanErr := fmt.Sscanf(info.Name, quarantineDir, &n); scanErr != nil {
			continue
		}
		exactName := info.Name == fmt.Sprintf(quarantineDir, n) // Sscanf ignores a suffix
		if info.Dir && exactName {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// removeMarkFile durably removes the flush mark of a log that is gone or about
// to be replaced.
func (s *Store) removeMarkFile() error {
	err := s.cfg.FS.Remove(filepath.Join(s.cfg.Dir, MarkFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return s.cfg.FS.SyncDir(s.cfg.Dir)
}
