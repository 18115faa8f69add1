package inspect

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
)

// readStart reads START and the base file that it refers to. A problem is returned as a finding.
func readStart(dir string) (store.LogStart, *Finding) {
	start, err := store.ReadLogStart(vfs.ReadOnlyOS{}, filepath.Join(dir, store.CurrentLog))
	if err != nil {
		return start, startFinding(dir, err, remedyRepair)
	}
	return start, nil
}

// startFinding converts an error about START or its base file.
func startFinding(dir string, err error, remedy string) *Finding {
	if c, ok := errors.AsType[*wal.CorruptionError](err); ok {
		return &Finding{
			File:     c.File,
			Position: c.Position,
			Expected: c.Expected,
			Found:    c.Found,
			Remedy:   remedy,
		}
	}
	return &Finding{
		File:     wal.StartPath(dir),
		Position: 0,
		Expected: "a readable START file and base file",
		Found:    err.Error(),
		Remedy:   remedy,
	}
}

// checkStart compares the log with the START file. It must run after the walk, because a running
// node may trim the log during the walk. appliedBefore is the applied position in START before the walk.
// A later one can be beyond the end that the walk has found.
func (w *Walker) checkStart(appliedBefore record.Position) {
	start, finding := readStart(w.Dir)
	trim := start.Trim
	applied := min(appliedBefore, trim.Applied)
	switch {
	case finding != nil:
		w.reportFinding(*finding)
	case w.Segments > 0 && w.Start > trim.Base:
		w.reportFinding(Finding{
			File:     wal.StartPath(w.Dir),
			Position: trim.Base,
			Expected: "a segment that contains this position",
			Found:    fmt.Sprintf("a log that starts at position %d", w.Start),
			Remedy:   remedyRepair,
		})
	case w.Segments > 0 && w.End < applied:
		w.reportFinding(Finding{
			File:     wal.StartPath(w.Dir),
			Position: w.End,
			Expected: fmt.Sprintf("a log that reaches position %d, as recorded in START", applied),
			Found:    "the end of the log",
			Remedy:   remedyRepair,
		})
	}
}

// replay computes queue statistics by building an index of the log in a temporary directory.
type replay struct {
	dir string
	ix  *index.Index // nil if there is no temporary directory
	buf []byte
	err error // error that stopped the replay
}

// newReplay creates a temporary index that ignores the given skipped batches. Without a temporary
// directory, as in a container, it returns a replay that has already stopped.
func newReplay(dir string, skips map[record.Skip]record.Position) (*replay, error) {
	r := &replay{}
	var err error
	r.dir, err = os.MkdirTemp("", "baton-stats-")
	if err != nil {
		return &replay{err: fmt.Errorf("no temporary directory for an index (%w); set TMPDIR, or use baton queue list", err)}, nil
	}
	r.ix, err = index.Open(vfs.OS{}, r.dir)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(r.dir))
	}
	start, finding := readStart(dir)
	if finding != nil {
		r.err = errors.New(finding.String())
	} else if start.Trim.Base > 0 { // the log was trimmed
		r.err = r.ix.InitFromBase(start.Base, start.Trim)
	}
	for s, decided := range skips {
		r.ix.Skip(index.Skipped{Skip: s, Decided: decided})
	}
	return r, nil
}

// needsSkips reports whether the replay stopped at a batch that a Skip record may resolve.
func (r *replay) needsSkips() bool {
	var batchErr *index.BatchError
	var skipErr *index.SkipError
	return errors.As(r.err, &batchErr) || errors.As(r.err, &skipErr)
}

// addBatch buffers a batch, and applies the buffer once it holds readSize bytes.
func (r *replay) addBatch(h record.Header, batch []byte) {
	if r.ix == nil { // newReplay found no temporary directory
		return
	}
	if at, _ := r.ix.Applied(); h.End() <= at {
		return // the batch was trimmed, but its segment file still exists
	}
	r.buf = append(r.buf, batch...)
	if len(r.buf) >= readSize {
		r.applyBuffered()
	}
}

// applyBuffered applies and empties the buffer. After the first error, which it keeps in r.err, it only
// empties the buffer.
func (r *replay) applyBuffered() {
	if r.err == nil {
		r.err = r.ix.Apply(r.buf, nil)
	}
	r.buf = r.buf[:0]
}

// fillStats applies the buffered batches. It then copies queues, subscriptions and the deduplication
// ID count into s, unless the replay failed.
func (r *replay) fillStats(s *Stats) {
	r.applyBuffered()
	if r.err != nil {
		return
	}
	for _, q := range r.ix.Queues() {
		s.Queues = append(s.Queues, QueueStats{
			Name:       q.Name,
			Enqueued:   q.Enqueued,
			Acked:      q.Acked,
			Depth:      q.Depth,
			Duplicates: q.Duplicates,
		})
	}
	for _, sub := range r.ix.Subscriptions() {
		s.Subscriptions = append(s.Subscriptions, Subscription{
			ClientID:    sub.ClientID,
			Name:        sub.Name,
			Destination: sub.Destination,
			Selector:    sub.Selector,
			NoLocal:     sub.NoLocal,
			Position:    sub.Position,
		})
	}
	s.IDs = r.ix.DedupIDs()
}

func (r *replay) close() error {
	if r.ix == nil {
		return nil
	}
	return errors.Join(r.ix.Close(), os.RemoveAll(r.dir))
}
