package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"
	"time"

	"baton/store/record"
	"baton/store/vfs"
)

const (
	markFileMagic = "BTNFLU1\n"
	markFileSize  = 28
	// markSyncInterval is how often the mark file is synced. It bounds staleness after a power
	// loss.
	markSyncInterval = 200 * time.Millisecond
)

// markFile is the open Config.MarkFile. A nil *markFile records nothing.
type markFile struct {
	file    vfs.File
	dirty   atomic.Bool   // the file was written since its last sync
	dirtied chan struct{} // signals that dirty has become true; capacity 1
}

// ParseMarkFile decodes a mark file. It corrects a single flipped bit in b. It returns the zero
// LogEnd if the content is invalid, which a power loss may cause.
func ParseMarkFile(b []byte) record.LogEnd {
	if len(b) < markFileSize {
		return record.LogEnd{}
	}
	_, intact := record.CorrectChecksummed(b[:markFileSize])
	if !intact || string(b[:len(markFileMagic)]) != markFileMagic {
		return record.LogEnd{}
	}
	const epochOffset, positionOffset = 8, 16
	return record.LogEnd{
		Epoch:    record.Epoch(binary.LittleEndian.Uint64(b[epochOffset:])),
		Position: record.Position(binary.LittleEndian.Uint64(b[positionOffset:])),
	}
}

// readMarkFile returns the flushed end that Config.MarkFile records, or the
// zero LogEnd if it records none.
func readMarkFile(cfg Config) (record.LogEnd, error) {
	if cfg.MarkFile == "" {
		return record.LogEnd{}, nil
	}
	b, err := vfs.ReadFile(cfg.FS, cfg.MarkFile, readChunk)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return record.LogEnd{}, fmt.Errorf("read flush mark: %w", err)
	}
	return ParseMarkFile(b), nil
}

// openMarkFile opens or creates Config.MarkFile and durably records the given flush position. It
// returns nil if the disk has no space for a new file.
// It also returns nil if Config.MarkFile is empty.
func openMarkFile(cfg Config, end record.LogEnd) (*markFile, error) {
	if cfg.MarkFile == "" {
		return nil, nil
	}
	f, err := cfg.FS.Open(cfg.MarkFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = vfs.WriteFile(cfg.FS, cfg.MarkFile, make([]byte, markFileSize))
		if vfs.IsFull(err) {
			cfg.Logger.Warn("disk full; cannot create the file that records the flush position", "file", cfg.MarkFile)
			return nil, nil
		}
		if err == nil {
			f, err = cfg.FS.Open(cfg.MarkFile)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open flush mark: %w", err)
	}
	m := &markFile{file: f, dirtied: make(chan struct{}, 1)}
	if err := m.reset(end); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return m, nil
}

// write overwrites the mark without syncing, and wakes runMarkSync if the file was clean.
func (m *markFile) write(end record.LogEnd) error {
	b := append(make([]byte, 0, markFileSize), markFileMagic...)
	b = binary.LittleEndian.AppendUint64(b, uint64(end.Epoch))
	b = binary.LittleEndian.AppendUint64(b, uint64(end.Position))
	b = record.AppendChecksum(b)
	if _, err := m.file.WriteAt(b, 0); err != nil {
		return fmt.Errorf("write flush mark: %w", err)
	}
	wasDirty := m.dirty.Swap(true)
	if !wasDirty {
		select {
		case m.dirtied <- struct{}{}:
		default:
		}
	}
	return nil
}

// advance records a higher flush position without syncing. It ignores a full disk, because the
// previous position remains a valid lower bound.
func (m *markFile) advance(end record.LogEnd) error {
	if m == nil {
		return nil
	}
	err := m.write(end)
	if vfs.IsFull(err) {
		return nil
	}
	return err
}

// reset durably records a flush position, which may be lower than the previous one.
func (m *markFile) reset(end record.LogEnd) error {
	if m == nil {
		return nil
	}
	if err := m.write(end); err != nil {
		return err
	}
	return m.sync()
}

func (m *markFile) sync() error {
	m.dirty.Store(false) // before the sync, so that a concurrent write sets it again
	if err := m.file.Sync(); err != nil {
		return fmt.Errorf("sync flush mark: %w", err)
	}
	return nil
}

// close syncs the mark if it has changed, and closes the file.
func (m *markFile) close() (err error) {
	if m == nil {
		return nil
	}
	if m.dirty.Load() {
		err = m.sync()
	}
	return errors.Join(err, m.file.Close())
}

// runMarkSync syncs the mark file periodically, off the commit path. It does not wake while the log
// is idle.
func (l *Log) runMarkSync() {
	tick := time.NewTicker(markSyncInterval)
	defer tick.Stop()
	for {
		select {
		case <-l.closing:
			return
		case <-tick.C:
		}
		if !l.mark.dirty.Load() {
			// The log is idle. Wait for the next change, and sync it one interval later.
			select {
			case <-l.closing:
				return
			case <-l.mark.dirtied:
			}
			tick.Reset(markSyncInterval)
			continue
		}
		if err := l.mark.sync(); err != nil {
			l.mu.Lock()
			l.fail(err)
			l.mu.Unlock()
			return
		}
	}
}

// endAt returns the LogEnd of the log's prefix that ends at p.
func (l *Log) endAt(p record.Position) record.LogEnd {
	l.mu.Lock()
	defer l.mu.Unlock()
	return record.FlushedEnd(p, l.mu.boundaries)
}

// FlushedEnd returns the end of the part of the log that is on stable storage.
func (l *Log) FlushedEnd() record.LogEnd {
	l.mu.Lock()
	defer l.mu.Unlock()
	return record.FlushedEnd(l.mu.pos.Flush, l.mu.boundaries)
}
