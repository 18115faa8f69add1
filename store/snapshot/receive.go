package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
)

// Subdirectories of the data directory, and the read size for scanning a partly received log.
const (
	IncomingDir = "incoming"
	installDir  = "install"
	replacedDir = "replaced"
	logDir      = "log"
	indexDir    = "index"
	scanChunk   = 1 << 20
)

// Receiver stores an incoming snapshot in the data directory. It is not safe for concurrent use.
// The caller must close it.
type Receiver struct {
	transferState
	cfg      wal.Config
	dir      string
	log      *wal.Log
	finished bool
}

// ErrTooLarge means that a snapshot does not fit on the disk.
var ErrTooLarge = errors.New("the disk is too small for the leader's log")

// CheckSize returns [ErrTooLarge] if a snapshot needs more than maxBytes beyond the space that an earlier attempt
// occupies in the data directory. It then removes the data of that attempt.
func CheckSize(fsys vfs.FS, dataDir string, m Manifest, maxBytes int64) error {
	dir := filepath.Join(dataDir, IncomingDir)
	files, err := fsys.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	needed := int64(m.End - m.Start)
	for _, f := range files {
		needed -= f.Size
	}
	if needed <= maxBytes {
		return nil
	}
	return errors.Join(ErrTooLarge, removeAll(fsys, dir))
}

// Receive starts or resumes receiving a snapshot. Data from an earlier attempt is kept if it is a
// prefix of this snapshot, and removed otherwise. cfg is the configuration of the log to replace.
// The caller must hold the lock of the data directory.
func Receive(cfg wal.Config, m Manifest) (*Receiver, error) {
	if cfg.FS == nil {
		cfg.FS = vfs.OS{}
	}
	cfg.Name = IncomingDir
	cfg.Start = m.Start
	cfg.Boundaries = m.boundariesBefore(m.Start)
	r := &Receiver{cfg: cfg, dir: filepath.Join(cfg.Dir, IncomingDir), transferState: transferState{manifest: m}}
	err := r.openIncoming()
	if err == nil && r.isPrefix() {
		return r, nil
	}

	// The existing data is corrupt or belongs to another snapshot, so start again.
	r.Close()
	if err := removeAll(cfg.FS, r.dir); err != nil {
		return nil, fmt.Errorf("remove the previous partial snapshot: %w", err)
	}
	*r = Receiver{cfg: cfg, dir: r.dir, transferState: transferState{manifest: m}}
	if err := r.openIncoming(); err != nil {
		r.Close()
		return nil, fmt.Errorf("receive snapshot: %w", err)
	}
	return r, nil
}

// openIncoming opens the partly received log and recomputes the state of the transfer.
func (r *Receiver) openIncoming() (err error) {
	r.log, _, err = wal.Open(r.cfg)
	if err != nil {
		return err
	}
	if err := r.reuseTrimFiles(); err != nil {
		return err
	}
	r.end = r.log.Positions().Start
	r.chain = r.manifest.StartChain
	received := r.log.Positions().Append
	for r.end < received {
		b, err := r.log.Read(r.end, scanChunk)
		if err != nil {
			return err
		}
		if err := r.hashBatches(b); err != nil {
			return err
		}
	}
	return nil
}

// isPrefix reports whether the partly received log is a prefix of the snapshot. Two logs with the
// same epoch at the same position are identical up to that position.
func (r *Receiver) isPrefix() bool {
	p := r.log.Positions()
	if p.Start != r.manifest.Start || p.Append > r.manifest.End {
		return false
	}
	if p.Append == p.Start {
		return true // the log is empty
	}
	snapshotEpoch := record.FlushedEnd(p.Append, r.manifest.Boundaries).Epoch
	epochKnown := p.Epoch != 0
	return epochKnown && p.Epoch == snapshotEpoch
}

// reuseTrimFiles keeps the START and base files of an earlier attempt if they match the manifest.
func (r *Receiver) reuseTrimFiles() error {
	if r.manifest.TrimSize == 0 { // the log was never trimmed
		return nil
	}
	trimFiles, err := ReadTrimFiles(r.cfg.FS, r.dir, r.manifest.Start)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	b := trimFiles.Encode()
	matches := int64(len(b)) == r.manifest.TrimSize && sha256.Sum256(b) == r.manifest.TrimSum
	if !matches {
		return nil // stale files are overwritten later
	}
	r.trimReceived = r.manifest.TrimSize
	return nil
}

// Write verifies and stores the chunk that Next requested. A chunk rejected with ErrChunk is not
// stored. Other errors are ErrDiffers and I/O errors.
func (r *Receiver) Write(part Part, at record.Position, b []byte, sum [sha256.Size]byte) error {
	if err := r.checkChunk(part, at, b, sum); err != nil {
		return err
	}
	if part == PartTrim {
		trimFiles, err := r.addTrimChunk(b)
		if err == nil && trimFiles != nil {
			err = trimFiles.Write(r.cfg.FS, r.dir, r.manifest.Start)
		}
		if err != nil {
			r.trimReceived = 0 // Next requests the trim metadata again
		}
		return err
	}
	if _, err := r.log.AppendRaw(b); err != nil {
		return fmt.Errorf("write received log: %w", err)
	}
	return r.hashBatches(b)
}

// Err returns the error that made the incoming log fail, or nil.
func (r *Receiver) Err() error { return r.log.Err() }

// Finish syncs and closes the received log, so that [Commit] may be called. It returns
// ErrIncomplete or an I/O error.
func (r *Receiver) Finish(ctx context.Context) error {
	if !r.Complete() {
		return fmt.Errorf("%w: received up to position %d of %d", ErrIncomplete, r.end, r.manifest.End)
	}
	if err := r.log.WaitFlushed(ctx, r.end); err != nil {
		return fmt.Errorf("flush received log: %w", err)
	}
	err := r.log.Close()
	r.log = nil
	if err != nil {
		return fmt.Errorf("finish received log: %w", err)
	}
	r.finished = true
	return nil
}

// Finished reports whether Finish has succeeded.
func (r *Receiver) Finished() bool { return r.finished }

// Close closes the Receiver. The received data stays on disk, so a later transfer can resume.
func (r *Receiver) Close() error {
	if r.log == nil {
		return nil
	}
	err := r.log.Close()
	r.log = nil
	return err
}
