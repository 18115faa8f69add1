package store

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"baton/store/index"
	"baton/store/record"
	"baton/store/snapshot"
	"baton/store/wal"
)

// LogCopy describes the current log or a quarantined log of a data directory.
type LogCopy struct {
	// Name is the directory of the log within the data directory.
	Name string
	// Usable is the end of the intact prefix, which Salvage can keep. Batches with one flipped bit
	// count as intact, because Salvage corrects them. Usable is zero if the prefix is too short to
	// rebuild the queues.
	Usable record.LogEnd
	// End is the last known end of the log before it was corrupted.
	End record.LogEnd
	// CommitTime is the time of the last batch in the usable prefix that is known to be committed, or zero.
	CommitTime time.Time
}

// QuarantinedLogs lists the names of the quarantined logs in cfg.Dir, oldest first.
func QuarantinedLogs(cfg Config) (names []string, err error) {
	numbers, err := quarantineNumbers(cfg.withDefaults())
	for _, n := range numbers {
		names = append(names, fmt.Sprintf(quarantineDir, n))
	}
	return names, err
}

// SurveyLog determines how much of a log is intact. name is [CurrentLog] or a result of
// [QuarantinedLogs]. It reads the whole log, changes nothing and needs no lock. It returns I/O
// errors and errors from ctx.
func SurveyLog(ctx context.Context, cfg Config, name string) (LogCopy, error) {
	c := LogCopy{Name: name}
	src, err := openSalvageSource(cfg.withDefaults(), name)
	if err != nil {
		return c, err
	}
	loss, err := src.log.Loss() // c.End is set even after an error
	c.End = loss.Known
	if loss.Possible.Epoch != record.UnknownEpoch {
		c.End = loss.Possible
	}
	if err != nil || !src.hasStart {
		return c, err
	}
	var clock commitClock
	end, err := src.log.ReadIntact(func(batch []byte) error {
		for h := range record.Batches(batch) {
			clock.add(h)
		}
		return ctx.Err()
	})
	hasBatches := end.Epoch != 0
	canRebuildIndex := end.Position >= src.start.Trim.Applied
	if hasBatches && canRebuildIndex {
		c.Usable = end
		c.CommitTime = clock.committed
	}
	return c, err
}

// salvageSource is a log that may be corrupt, with its START and base files.
type salvageSource struct {
	log      *wal.Damaged
	start    LogStart
	hasStart bool // START and the base file, or their copy, are intact
}

// openSalvageSource opens the log with the given directory name. A corrupt START or base file is not
// an error; hasStart is then false.
func openSalvageSource(cfg Config, name string) (src salvageSource, err error) {
	src.start, err = ReadLogStart(cfg.FS, filepath.Join(cfg.Dir, name))
	_, corrupt := errors.AsType[*wal.CorruptionError](err)
	if err != nil && !corrupt {
		return src, err
	}
	src.hasStart = err == nil
	walCfg := cfg.walConfig()
	walCfg.Name = name
	walCfg.Start = src.start.Trim.Base
	if name == CurrentLog {
		walCfg.MarkFile = filepath.Join(cfg.Dir, MarkFile)
	}
	src.log, err = wal.OpenDamaged(walCfg)
	return src, err
}

// Salvage replaces the log, which must be empty, with the usable prefix of the newest quarantined
// log. It returns that log's description, or the zero LogCopy if none is usable. It leaves the
// quarantined logs and Meta.Loss unchanged. Preconditions and error handling are as for
// [Store.Install].
func (s *Store) Salvage(ctx context.Context) (LogCopy, error) {
	if s.Log().Positions().Append != 0 {
		return LogCopy{}, errors.New("cannot salvage a quarantined log because the current log is not empty")
	}
	best, err := s.BestQuarantined(ctx)
	if err != nil {
		return LogCopy{}, err
	}
	noneUsable := best.Name == ""
	if noneUsable {
		return LogCopy{}, nil
	}
	s.trimming.Lock()
	defer s.trimming.Unlock()
	s.applying.Lock()
	defer s.applying.Unlock()
	ix := s.Index()
	if ix == nil {
		return LogCopy{}, ErrClosed
	}
	receiver := s.takeReceiver()
	if receiver != nil {
		receiver.Close() // the partly received snapshot is discarded next
	}

	if err := s.installQuarantined(ctx, ix, best); err != nil {
		return LogCopy{}, fmt.Errorf("salvage %s: %w", filepath.Join(s.cfg.Dir, best.Name), err)
	}
	s.cfg.Logger.Warn("quarantined log salvaged", "log", best.Name, "epoch", best.Usable.Epoch, "position", best.Usable.Position)
	return best, nil
}

// BestQuarantined returns the quarantined log with the newest usable prefix, or
// the zero LogCopy if none is usable. Errors are those of SurveyLog.
func (s *Store) BestQuarantined(ctx context.Context) (LogCopy, error) {
	names, err := QuarantinedLogs(s.cfg)
	if err != nil {
		return LogCopy{}, err
	}
	var best LogCopy
	for _, name := range names {
		candidate, err := SurveyLog(ctx, s.cfg, name)
		if err != nil {
			return LogCopy{}, err
		}
		if best.Usable.Before(candidate.Usable) {
			best = candidate
		}
	}
	return best, nil
}

// installQuarantined replaces the log with the intact prefix of a quarantined log. It seals the last epoch of
// that prefix before the replacement. The caller holds s.trimming and s.applying.
func (s *Store) installQuarantined(ctx context.Context, ix *index.Index, source LogCopy) error {
	if err := s.copyIntact(ctx, source.Name); err != nil {
		return err
	}
	sealEpoch := func(m *Meta) { m.Sealed = max(m.Sealed, source.Usable.Epoch) }
	if err := s.updateMeta(sealEpoch); err != nil {
		return err
	}
	return s.replaceLog(ix, s.installIncoming)
}

// copyIntact writes the intact prefix of a log to the directory for incoming logs.
func (s *Store) copyIntact(ctx context.Context, name string) error {
	src, err := openSalvageSource(s.cfg, name)
	if err != nil {
		return err
	}
	walCfg := s.cfg.walConfig()
	walCfg.Name = snapshot.IncomingDir
	walCfg.Start = src.start.Trim.Base
	walCfg.Boundaries, err = src.log.Boundaries()
	if err != nil {
		return err
	}
	if err := snapshot.Discard(s.cfg.FS, s.cfg.Dir); err != nil {
		return err
	}
	out, _, err := wal.Open(walCfg)
	if err != nil {
		return err
	}
	_, err = src.log.ReadIntact(func(batch []byte) error {
		_, err := out.AppendRaw(batch)
		return errors.Join(err, ctx.Err())
	})
	err = errors.Join(err, out.Close())
	if err != nil {
		return err
	}
	if walCfg.Start == 0 {
		return nil // a log that was never trimmed has no START file
	}
	return src.start.files.Write(s.cfg.FS, filepath.Join(s.cfg.Dir, walCfg.Name), walCfg.Start)
}

// Repair quarantines the log in cfg.Dir and salvages its intact prefix, so that a node without
// peers can start. Meta.Loss stays set until an operator accepts the data loss with a forced
// recovery. Errors come from [Open] and [Store.Salvage].
func Repair(ctx context.Context, cfg Config) (kept LogCopy, err error) {
	cfg.Quarantine = true
	cfg.repairing = true
	s, err := Open(cfg)
	if err != nil {
		return kept, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if s.Log().Positions().Append > 0 {
		if _, err := s.Quarantine(false); err != nil { // keeps the incarnation
			return kept, err
		}
	}
	return s.Salvage(ctx)
}
