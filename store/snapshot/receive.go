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

// Names in the data directory.
const (
	IncomingDir = "incoming"
	installDir  = "install"
	replacedDir = "replaced"
	logDir      = "log"
	indexDir    = "index"
	scanChunk   = 1 << 20
)

// Receiver takes in a snapshot. It is for one goroutine at a time, which closes
// it.
type Receiver struct {
	progress
	cfg      wal.Config
	dir      string
	log      *wal.Log
	finished bool
}

// Receive begins or resumes to take in a snapshot below a data directory, whose
// lock the caller holds: what an earlier attempt received is kept if it is part
// of this snapshot, and removed if not. cfg is that of the log which is to be
// replaced.
func Receive(cfg wal.Config, m Manifest) (*Receiver, error) {
	if cfg.FS == nil {
		cfg.FS = vfs.OS{}
	}
	cfg.Name, cfg.Start, cfg.Boundaries = IncomingDir, m.Start, m.before(m.Start)
	r := &Receiver{cfg: cfg, dir: filepath.Join(cfg.Dir, IncomingDir), progress: progress{m: m}}
	err := r.open()
	if err == nil && r.fits() {
		return r, nil
	}
	// What is there is of another snapshot, or damaged: from the beginning.
	r.Close()
	if err := removeAll(cfg.FS, r.dir); err != nil {
		return nil, fmt.Errorf("remove what was received before: %w", err)
	}
	*r = Receiver{cfg: cfg, dir: r.dir, progress: progress{m: m}}
	if err := r.open(); err != nil {
		r.Close()
		return nil, fmt.Errorf("receive snapshot: %w", err)
	}
	return r, nil
}

// open opens what is in incoming and finds out how far it is.
func (r *Receiver) open() (err error) {
	if r.log, _, err = wal.Open(r.cfg); err != nil {
		return err
	}
	if err := r.openSide(); err != nil {
		return err
	}
	r.end, r.chain = r.log.Positions().Start, r.m.StartChain
	for end := r.log.Positions().Append; r.end < end; {
		b, err := r.log.Read(r.end, scanChunk)
		if err != nil {
			return err
		}
		if err := r.fold(b); err != nil {
			return err
		}
	}
	return nil
}

// fits tells whether the log that was opened is the beginning of the snapshot.
// Two logs that have the same epoch at the same position are equal up to it.
func (r *Receiver) fits() bool {
	p := r.log.Positions()
	if p.Start != r.m.Start || p.Append > r.m.End {
		return false
	}
	return p.Append == p.Start || p.Epoch == r.m.epochAt(p.Append) && p.Epoch != 0
}

// openSide goes on with side files of an earlier attempt if they are complete.
func (r *Receiver) openSide() error {
	if r.m.SideSize == 0 {
		return nil
	}
	side, err := ReadSide(r.cfg.FS, r.dir, r.m.Start)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if b := side.encode(); int64(len(b)) != r.m.SideSize || sha256.Sum256(b) != r.m.SideSum {
		return nil // they are replaced
	}
	r.sideAt = r.m.SideSize
	return nil
}

// Write takes the chunk that Next asks for. Nothing of a chunk that does not
// fit is kept. Errors: ErrChunk, ErrDiffers, those of the log and the disk.
func (r *Receiver) Write(part Part, at record.Position, b []byte, sum [sha256.Size]byte) error {
	if err := r.check(part, at, b, sum); err != nil {
		return err
	}
	if part == PartSide {
		side, err := r.takeSide(b)
		if err == nil && side != nil {
			err = side.Write(r.cfg.FS, r.dir, r.m.Start)
		}
		if err != nil {
			r.sideAt = 0
		}
		return err
	}
	if _, err := r.log.AppendRaw(b); err != nil {
		return fmt.Errorf("write received log: %w", err)
	}
	return r.fold(b)
}

// Err is why the log can take no more, nil while it can.
func (r *Receiver) Err() error { return r.log.Err() }

// Finish makes what was received durable. Then Commit may be called. Errors:
// ErrIncomplete, ErrDiffers, those of the disk.
func (r *Receiver) Finish(ctx context.Context) error {
	if !r.Complete() {
		return fmt.Errorf("%w: up to %d of %d", ErrIncomplete, r.end, r.m.End)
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

// Finished tells whether Finish has succeeded.
func (r *Receiver) Finished() bool { return r.finished }

// Close leaves what was received for the next attempt.
func (r *Receiver) Close() error {
	var errs []error
	if r.log != nil {
		errs = append(errs, r.log.Close())
		r.log = nil
	}
	return errors.Join(errs...)
}
