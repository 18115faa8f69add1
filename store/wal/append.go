package wal

import (
	"fmt"

	"baton/store/record"
	"baton/store/record/reuse"
	"baton/store/wal/internal/logstate"
)

// Append adds a new batch to the leader's log. It writes the epoch and the commit position into the
// batch header, queues the batch, and returns its end position. It does not wait for the disk, but
// blocks while the write queue is full. The log takes ownership of b. Callers that need a specific
// batch order must serialize their calls.
//
// Append returns [ErrFull] if the disk is full and [record.ErrRefused] for an invalid batch.
// Nothing is appended in either case. An urgent batch gets ErrFull only when the disk reserve is
// exhausted.
//
// Append panics if epoch is lower than the epoch of the last batch.
func (l *Log) Append(epoch record.Epoch, commit record.Position, b *record.Batch) (record.Position, error) {
	if err := b.Err(); err != nil {
		return 0, err
	}
	level := ordinary
	if b.Urgent() {
		level = urgent
	}
	crc := b.BodyChecksum() // reads the whole body, so do it outside the lock
	size := int64(b.Len())
	l.mu.Lock()
	defer l.mu.Unlock()
	total := size // the append consists of one batch
	tail, err := l.waitForSpace(level, total, size)
	if err != nil {
		return 0, err
	}
	pos := &l.mu.pos
	if epoch < pos.Epoch {
		panic(fmt.Sprintf("cannot append a batch of epoch %d at position %d: the log is already in epoch %d", epoch, pos.Append, pos.Epoch))
	}
	sealed := b.Seal(epoch, pos.Append, commit, l.cfg.Now(), crc)
	l.advanceAppend(epoch, pos.Append, commit, size)
	l.mu.space.tail = tail
	b.TakeMemory() // the write queue now owns the buffer
	l.enqueueWrite(sealed)
	return pos.Append, nil
}

// AppendRaw adds a copy of replicated batches to a follower's log, and returns their end position.
// It appends nothing unless all batches are valid, continue the log without a gap, and do not
// decrease the epoch.
//
// It may use half of the disk reserve, or all of it if every record is urgent. Errors: ErrGap,
// ErrEpoch, and those of [record.Verify] and [Log.Append].
func (l *Log) AppendRaw(b []byte) (record.Position, error) {
	// Verify and copy the batches outside the lock.
	headers, err := verifyAll(b)
	if err != nil {
		return 0, fmt.Errorf("append replicated batches: %w", err)
	}
	owned := append(reuse.Get(len(b)), b...)
	sizes := sizesOf(headers)
	level := replicated
	if onlyUrgent(owned) {
		level = urgent
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.waitForQueue(int64(len(b))); err != nil {
		return 0, err
	}
	if len(headers) == 0 {
		return l.mu.pos.Append, nil
	}
	if err := checkContinuation(headers, l.mu.pos.Append, l.mu.pos.Epoch); err != nil {
		return 0, err
	}

	tail, err := l.waitForSpace(level, int64(len(b)), sizes...)
	if err != nil {
		return 0, err
	}
	if l.mu.pos.Append != headers[0].Position { // waitForSpace may have released the lock
		return 0, fmt.Errorf("%w: the batch starts at position %d, but the log was truncated to %d",
			ErrGap, headers[0].Position, l.mu.pos.Append)
	}

	for _, h := range headers {
		l.advanceAppend(h.Epoch, h.Position, h.Commit, int64(h.Length))
	}
	l.mu.space.tail = tail
	l.enqueueWrite(owned)
	return l.mu.pos.Append, nil
}

// checkContinuation verifies that batches continue a log that ends at the given position and epoch. It
// returns ErrGap if they are not contiguous, and ErrEpoch if the epoch decreases.
func checkContinuation(headers []record.Header, at record.Position, epoch record.Epoch) error {
	for _, h := range headers {
		if h.Position != at {
			return fmt.Errorf("%w: the batch starts at position %d, but the log ends at %d", ErrGap, h.Position, at)
		}
		if h.Epoch < epoch {
			return fmt.Errorf("%w: the batch has epoch %d at position %d, but the log is in epoch %d", ErrEpoch, h.Epoch, at, epoch)
		}
		at = h.End()
		epoch = h.Epoch
	}
	return nil
}

// verifyAll verifies each batch in b and returns the headers. b must hold only whole batches.
func verifyAll(b []byte) ([]record.Header, error) {
	var headers []record.Header
	for len(b) > 0 {
		h, err := record.Verify(b)
		if err != nil {
			return nil, err
		}
		headers = append(headers, h)
		b = b[h.Length:]
	}
	return headers, nil
}

// waitForQueue waits until the write queue has room for an append. The caller holds l.mu.
func (l *Log) waitForQueue(size int64) error {
	for {
		if err := l.checkUsable(); err != nil {
			return err
		}
		// An empty queue accepts an append of any size.
		hasRoom := l.mu.queueBytes == 0 || l.mu.queueBytes+size <= l.cfg.QueueBytes
		if hasRoom && !l.mu.state.Truncating() {
			return nil
		}
		l.changed.Wait()
	}
}

// advanceAppend advances the append position past one batch, and updates the epoch boundaries and the
// commit position. The caller holds l.mu.
func (l *Log) advanceAppend(epoch record.Epoch, at, commit record.Position, size int64) {
	pos := &l.mu.pos
	if n := len(l.mu.boundaries); n == 0 || l.mu.boundaries[n-1].Epoch < epoch {
		l.mu.boundaries = append(l.mu.boundaries, record.EpochBoundary{Epoch: epoch, Start: at})
	}
	pos.Epoch = epoch
	pos.Append = at + record.Position(size)
	l.mu.commit = max(l.mu.commit, commit)
	l.mu.metrics.Batches++
}

// enqueueWrite passes a buffer of whole batches to the write queue, and wakes a goroutine to write it.
// The caller holds l.mu.
func (l *Log) enqueueWrite(batches []byte) {
	l.mu.queue = append(l.mu.queue, batches)
	l.mu.queueBytes += int64(len(batches))
	l.wakeWriters()
}

// Cork(true) delays the writing of new appends until Cork(false), so that they share one write and
// one sync. Earlier appends are not delayed. While the log is corked, TruncateTo blocks, and so
// does an append to a full queue. Close does not block.
func (l *Log) Cork(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !on:
		l.transition(logstate.Uncork)
	case len(l.mu.queue) > 0:
		l.transition(logstate.CorkAfterWrite)
	default:
		l.transition(logstate.Cork)
	}
}

// writeDue reports whether batches are queued and not held back by Cork. The caller holds l.mu.
func (l *Log) writeDue() bool { return len(l.mu.queue) > 0 && !l.mu.state.Corked() }
