package wal

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/store/positiontime"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal/internal/logstate"
)

// Log is an open write-ahead log. It is safe for concurrent use, but a read that races with
// TruncateTo may find no data.
type Log struct {
	cfg     Config
	files   *fileCache
	mark    *markFile
	reserve int64 // Config.ReserveBytes, capped at a quarter of a segment

	writes, flushes positiontime.Timeline

	flushInterval   atomic.Int64  // a time.Duration; see SetFlushInterval
	intervalChanged chan struct{} // signals a change of flushInterval; capacity 1

	closing chan struct{} // Close closes this channel to stop the goroutines
	wg      sync.WaitGroup

	trim struct { // held by TrimTo during its I/O; acquire before mu
		sync.Mutex
		detached []*segment // trimmed segments whose files are not yet removed
	}

	mu struct {
		sync.Mutex

		state logstate.State // changed only by transition
		err   error          // fatal error; wraps ErrFailed

		segments   []*segment // ascending by base; the last is the active segment
		pos        record.Positions
		boundaries []record.EpochBoundary
		commit     record.Position // highest commit position seen in a batch header

		queue      [][]byte // appended buffers of whole batches, waiting to be written
		queueBytes int64    // size of the queued buffers and of those being written
		waiters    []*flushWaiter
		cache      writeCache

		generation   uint64 // incremented by each trim and truncation, so that reads can detect them
		bytesPerSync int64  // moving average of the bytes per sync

		space spaceState

		subs     map[chan struct{}]record.PositionMask
		notified record.Positions // positions at the last subscriber notification
		metrics  Metrics
	}
	// Condition variables on mu. Each background goroutine has its own, because waking a goroutine
	// that has no work would delay every commit.
	flusherWake      *sync.Cond // see flusherMayRun
	writerWake       *sync.Cond // see writerMayRun
	preallocatorWake *sync.Cond // see waitForAllocJob
	changed          *sync.Cond // operations wait for a transition, for room in the queue or for disk space
}

// Open recovers the log in cfg.Dir and starts its goroutines. The caller must hold the directory
// lock, and must close the Log.
func Open(cfg Config) (*Log, Recovery, error) {
	if err := cfg.Validate(); err != nil {
		return nil, Recovery{}, err
	}
	cfg = cfg.withDefaults()
	l := newUnopenedLog(cfg)

	recovered, err := recoverLog(cfg, l.files)
	if err != nil {
		l.files.close()
		return nil, Recovery{}, err
	}
	end := record.LogEnd{Epoch: recovered.report.Epoch, Position: recovered.report.Append}
	l.mark, err = openMarkFile(cfg, end)
	if err != nil {
		l.files.close()
		return nil, Recovery{}, err
	}
	l.initFromRecovery(recovered)
	if r := recovered.report; r.TornBytes > 0 {
		cfg.Logger.Warn("incomplete write removed from the end of the log",
			"file", r.TornFile,
			"position", r.Append,
			"bytes", r.TornBytes,
			"copy", r.TornCopy)
	}

	l.wg.Go(l.runWriter)
	l.wg.Go(l.runFlusher)
	l.wg.Go(l.runPreallocator)
	if l.mark != nil {
		l.wg.Go(l.runMarkSync)
	}
	return l, recovered.report, nil
}

// newUnopenedLog returns a Log that has no segments and no goroutines yet.
func newUnopenedLog(cfg Config) *Log {
	l := &Log{
		cfg:     cfg,
		files:   newFileCache(cfg.FS),
		closing: make(chan struct{}),
		reserve: min(cfg.ReserveBytes, cfg.SegmentSize/4),
	}
	l.flushInterval.Store(int64(cfg.FlushInterval))
	l.intervalChanged = make(chan struct{}, 1)
	l.flusherWake = sync.NewCond(&l.mu)
	l.writerWake = sync.NewCond(&l.mu)
	l.preallocatorWake = sync.NewCond(&l.mu)
	l.changed = sync.NewCond(&l.mu)
	l.mu.subs = map[chan struct{}]record.PositionMask{}
	l.mu.space.held = cfg.StartHeld
	return l
}

// initFromRecovery sets the segments and positions of the log. All recovered batches count as flushed.
// It needs no lock, because the goroutines have not started.
func (l *Log) initFromRecovery(recovered recoveredLog) {
	l.mu.segments = recovered.segments
	l.mu.boundaries = recovered.boundaries
	l.mu.commit = recovered.report.Commit
	end := recovered.report.Append
	l.mu.pos = record.Positions{
		Start:   recovered.segments[0].base,
		Append:  end,
		Written: end,
		Flush:   end,
		Epoch:   lastEpoch(recovered.boundaries),
	}
	l.mu.notified = l.mu.pos
	active := recovered.segments[len(recovered.segments)-1]
	l.mu.space.tail = fileOffset{file: 0, off: active.offset(end)}
}

func lastEpoch(b []record.EpochBoundary) record.Epoch {
	if len(b) == 0 {
		return 0
	}
	return b[len(b)-1].Epoch
}

// Positions returns a consistent snapshot of the log's positions.
func (l *Log) Positions() record.Positions {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.pos
}

// WriteTimes returns when the record at p was written and when it was synced. A time is zero if the
// event has not happened yet or is no longer retained.
func (l *Log) WriteTimes(p record.Position) (written, flushed time.Time) {
	return l.writes.When(p), l.flushes.When(p)
}

// EpochBoundaries returns the start position of each epoch, in ascending order. Epochs that ended
// long before the start of the log may be missing.
func (l *Log) EpochBoundaries() []record.EpochBoundary {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.mu.boundaries)
}

// Err returns the log's fatal error, which wraps [ErrFailed], or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.err
}

// checkUsable returns an error if the log has failed or is closed. The caller holds l.mu.
func (l *Log) checkUsable() error {
	if l.mu.err != nil {
		return l.mu.err
	}
	if l.mu.state.Closed() {
		return ErrClosed
	}
	return nil
}

// Subscribe returns a notification channel and a function that cancels the subscription. The
// channel receives a value when a selected position, [Log.Full] or [Log.Err] changes. Notifications
// are coalesced, and the channel is never closed.
func (l *Log) Subscribe(mask record.PositionMask) (<-chan struct{}, func()) {
	c := make(chan struct{}, 1)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.subs[c] = mask
	return c, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.mu.subs, c)
	}
}

// notifySubscribers signals the subscribers of the positions that changed, or all subscribers if no
// position changed. It never blocks. The caller holds l.mu.
func (l *Log) notifySubscribers() {
	changed := l.mu.pos.ChangedSince(l.mu.notified)
	l.mu.notified = l.mu.pos
	for c, mask := range l.mu.subs {
		onlyOtherPositions := changed != 0 && changed&mask == 0
		if onlyOtherPositions {
			continue
		}
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// fail permanently stops the log. Retrying is unsafe: after a failed sync, the kernel may drop the
// dirty pages and report success the next time. The caller holds l.mu.
func (l *Log) fail(err error) {
	if l.mu.err != nil {
		return
	}
	l.mu.err = fmt.Errorf("%w: %w", ErrFailed, err)
	l.completeWaiters(notTruncated)
	l.wakeAll()
	l.notifySubscribers()
}

// transition applies an event to the log's state, and wakes the goroutines that may now proceed. It
// panics if the event is not allowed. The caller holds l.mu.
func (l *Log) transition(e logstate.Event) {
	next, allowed := l.mu.state.Next(e)
	if !allowed {
		panic(fmt.Sprintf("event %d is not allowed in log state %+v", e, l.mu.state))
	}
	l.mu.state = next
	switch e {
	case logstate.EndRoll, logstate.EndTruncate, logstate.Close:
		l.wakeAll()
	case logstate.EndWrite, logstate.EndSync:
		l.changed.Broadcast()
	}
	l.wakeWriters()
}

// wakeWriters wakes the flusher or the writer if it can proceed. The caller holds l.mu.
func (l *Log) wakeWriters() {
	switch {
	case l.flusherMayRun():
		l.flusherWake.Signal()
	case l.writerMayRun():
		l.writerWake.Signal()
	}
}

func (l *Log) wakeAll() {
	l.flusherWake.Signal()
	l.writerWake.Signal()
	l.preallocatorWake.Signal()
	l.changed.Broadcast()
}

// awaitTruncation waits until no truncation is in progress. The caller holds l.mu.
func (l *Log) awaitTruncation() {
	for l.mu.state.Truncating() {
		l.changed.Wait()
	}
}

// Close writes and syncs all appended batches, stops the goroutines and closes the files. It
// returns the log's fatal error, if any.
func (l *Log) Close() error {
	// Stop the goroutines and wait until they have exited.
	l.mu.Lock()
	l.awaitTruncation()
	if l.mu.state.Closed() {
		l.mu.Unlock()
		return ErrClosed
	}
	l.transition(logstate.Close)
	l.completeWaiters(notTruncated)
	close(l.closing)
	l.mu.Unlock()
	l.wg.Wait()

	// Record the final flush position.
	l.mu.Lock()
	err := l.mu.err
	active := l.mu.segments[len(l.mu.segments)-1]
	flushed := l.mu.pos.Flush
	l.notifySubscribers()
	l.mu.Unlock()
	if err == nil && flushed > active.base {
		// No I/O is in progress, so the flush mark can record the exact end.
		if err = active.writeMark(flushMark{Position: flushed}); err == nil {
			err = active.file.Sync()
		} else if vfs.IsFull(err) { // the older mark stays valid, as it does after a crash
			err = nil
		}
	}

	// Release the files.
	for _, s := range l.mu.space.spares { // no lock is needed, because the goroutines have exited
		err = cmp.Or(err, l.discardSpare(s))
	}
	return cmp.Or(err, errors.Join(l.mark.close(), l.files.close()))
}

// Metrics holds the log's counters since Open.
type Metrics struct {
	Batches uint64 // number of appended batches
	Bytes   uint64 // bytes written to segments
	Groups  uint64 // number of write calls, each for a group of batches
	Flushes uint64 // number of syncs of log data, without those that end a segment

	FlushTotal time.Duration
	FlushMax   time.Duration
	// FlushBuckets is a histogram of sync durations. Bucket i has the exclusive upper bound 32 µs
	// << i. The last bucket is unbounded.
	FlushBuckets [20]uint64
}

// recordFlush counts a sync that took d. Each bucket of the histogram has twice the limit of the previous one,
// and the last bucket has no limit.
func (m *Metrics) recordFlush(d time.Duration) {
	m.Flushes++
	m.FlushTotal += d
	m.FlushMax = max(m.FlushMax, d)
	const firstBucketLimit = 32 * time.Microsecond
	i := bits.Len64(uint64(d / firstBucketLimit))
	m.FlushBuckets[min(i, len(m.FlushBuckets)-1)]++
}

// Metrics returns a copy of the log's counters.
func (l *Log) Metrics() Metrics {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.metrics
}
