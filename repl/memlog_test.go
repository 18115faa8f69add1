package repl_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl"
	"baton/store/record"
	"baton/store/record/reuse"
)

// Errors returned by memLog.
var (
	errGap       = errors.New("batch does not continue the log")
	errTrimmed   = errors.New("position is no longer retained")
	errLogFailed = errors.New("log failed")
)

// memLog is an in-memory repl.Log. It writes and flushes immediately unless HoldWrites or HoldFlush is
// on. It is safe for concurrent use.
type memLog struct {
	mu struct {
		sync.Mutex
		buf        []byte
		ends       []record.Position // end position of each batch, ascending
		start      record.Position
		boundaries []record.EpochBoundary
		epoch      record.Epoch
		written    record.Position
		flush      record.Position
		corked     bool
		holdWrite  bool
		holdFlush  bool
		full       bool
		failed     error
		subs       map[chan struct{}]record.PositionMask
		told       record.Positions // positions at the last notification
		cuts       []truncation
	}
}

// truncation records one call of TruncateTo.
type truncation struct{ From, To record.Position }

// newMemLog returns an empty log.
func newMemLog() *memLog {
	l := &memLog{}
	l.mu.subs = map[chan struct{}]record.PositionMask{}
	return l
}

func (l *memLog) Append(epoch record.Epoch, commit record.Position, b *record.Batch) (record.Position, error) {
	if err := b.Err(); err != nil {
		return 0, err
	}
	crc := b.BodyChecksum()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.failed != nil {
		return 0, l.mu.failed
	}
	if l.mu.full && !b.Urgent() {
		return 0, repl.ErrFull
	}
	if epoch < l.mu.epoch {
		return 0, fmt.Errorf("%w: epoch %d after %d", errGap, epoch, l.mu.epoch)
	}
	raw := b.Seal(epoch, l.end(), commit, time.Unix(1700000000, 0), crc)
	l.appendBatch(epoch, raw)
	l.writeAndFlush()
	return l.end(), nil
}

func (l *memLog) AppendRaw(b []byte) (record.Position, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.full {
		return 0, repl.ErrFull
	}
	for rest := b; len(rest) > 0; {
		h, err := record.Verify(rest)
		if err != nil {
			return 0, err
		}
		rest = rest[h.Length:]
	}
	for len(b) > 0 && l.mu.failed == nil {
		h, err := record.ParseHeader(b)
		if err != nil {
			return 0, err
		}
		if h.Position != l.end() || h.Epoch < l.mu.epoch {
			return 0, fmt.Errorf("%w: batch of epoch %d at %d, log ends at %d in epoch %d",
				errGap, h.Epoch, h.Position, l.end(), l.mu.epoch)
		}
		l.appendBatch(h.Epoch, append([]byte(nil), b[:h.Length]...))
		b = b[h.Length:]
	}
	if l.mu.failed != nil {
		return 0, l.mu.failed
	}
	l.writeAndFlush()
	return l.end(), nil
}

func (l *memLog) Cork(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.corked = on
	l.writeAndFlush()
}

func (l *memLog) ReadInto(buf *reuse.Buffer, from record.Position, max int) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if from < l.mu.start {
		return nil, fmt.Errorf("%w: %d, retained from %d", errTrimmed, from, l.mu.start)
	}
	to := from
	next, _ := slices.BinarySearch(l.mu.ends, from+1)
	for _, e := range l.mu.ends[next:] {
		if e > l.mu.written || to > from && int(e-from) > max {
			break
		}
		to = e
	}
	if to == from {
		return nil, nil
	}
	return append(buf.Sized(int(to - from))[:0], l.mu.buf[from:to]...), nil
}

func (l *memLog) Positions() record.Positions {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.positionsLocked()
}

func (l *memLog) positionsLocked() record.Positions {
	return record.Positions{
		Start:   l.mu.start,
		Append:  l.end(),
		Written: l.mu.written,
		Flush:   l.mu.flush,
		Epoch:   l.mu.epoch,
	}
}

func (l *memLog) EpochBoundaries() []record.EpochBoundary {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]record.EpochBoundary(nil), l.mu.boundaries...)
}

func (l *memLog) TruncateTo(to record.Position) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.failed != nil {
		return l.mu.failed
	}
	l.mu.cuts = append(l.mu.cuts, truncation{l.end(), to})
	for n := len(l.mu.ends); n > 0 && l.mu.ends[n-1] > to; n-- {
		l.mu.ends = l.mu.ends[:n-1]
	}
	if l.end() < to || len(l.mu.ends) > 0 && l.mu.ends[len(l.mu.ends)-1] != to || len(l.mu.ends) == 0 && to != 0 {
		return fmt.Errorf("%w: truncate to %d", errGap, to)
	}
	l.mu.buf = l.mu.buf[:to:to]
	l.mu.written = min(l.mu.written, to)
	l.mu.flush = min(l.mu.flush, to)
	for n := len(l.mu.boundaries); n > 0 && l.mu.boundaries[n-1].Start >= to; n-- {
		l.mu.boundaries = l.mu.boundaries[:n-1]
	}
	l.mu.epoch = 0
	if n := len(l.mu.boundaries); n > 0 {
		l.mu.epoch = l.mu.boundaries[n-1].Epoch
	}
	l.notify(everything)
	return nil
}

func (l *memLog) Subscribe(of record.PositionMask) (<-chan struct{}, func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := make(chan struct{}, 1)
	l.mu.subs[c] = of
	return c, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.mu.subs, c)
	}
}

func (l *memLog) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.failed
}

// HoldWrites suspends writes while on is true. Appended batches stay buffered.
func (l *memLog) HoldWrites(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.holdWrite = on
	l.writeAndFlush()
}

// HoldFlush suspends flushes while on is true, like a hung disk.
func (l *memLog) HoldFlush(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.holdFlush = on
	l.writeAndFlush()
}

// SetFull simulates a full disk while on is true.
func (l *memLog) SetFull(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.full = on
	l.notify(everything)
}

// Fail makes the log fail permanently. It accepts and flushes no further data.
func (l *memLog) Fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.failed = fmt.Errorf("%w: %w", errLogFailed, err)
	l.notify(everything)
}

// Crash discards unflushed data, like a power failure. No leader or follower may be using the log.
func (l *memLog) Crash() {
	l.mu.Lock()
	to := l.mu.flush
	l.mu.holdFlush, l.mu.holdWrite = false, false
	l.mu.Unlock()
	if err := l.TruncateTo(to); err != nil {
		panic(fmt.Sprintf("crash at %d: %v", to, err))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.cuts = nil
}

// Trim discards the log before a batch boundary, like retention.
func (l *memLog) Trim(to record.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.start = to
}

// Bytes returns a copy of the whole log.
func (l *memLog) Bytes() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]byte(nil), l.mu.buf...)
}

// Truncations returns the truncations since the last Crash.
func (l *memLog) Truncations() []truncation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]truncation(nil), l.mu.cuts...)
}

func (l *memLog) end() record.Position { return record.Position(len(l.mu.buf)) }

func (l *memLog) appendBatch(epoch record.Epoch, raw []byte) {
	if epoch > l.mu.epoch {
		l.mu.epoch = epoch
		l.mu.boundaries = append(l.mu.boundaries, record.EpochBoundary{Epoch: epoch, Start: l.end()})
	}
	l.mu.buf = append(l.mu.buf, raw...)
	l.mu.ends = append(l.mu.ends, l.end())
}

func (l *memLog) writeAndFlush() {
	if l.mu.failed != nil {
		return
	}
	if !l.mu.holdWrite && !l.mu.corked {
		l.mu.written = l.end()
	}
	if !l.mu.holdFlush {
		l.mu.flush = l.mu.written
	}
	l.notify(l.positionsLocked().ChangedSince(l.mu.told))
}

const everything = ^record.PositionMask(0)

// notify signals only the subscribers of the positions that moved, so that tests detect a missing
// subscription.
func (l *memLog) notify(moved record.PositionMask) {
	l.mu.told = l.positionsLocked()
	for c, of := range l.mu.subs {
		if moved != everything && moved&of == 0 {
			continue
		}
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

func TestMemLogHoldsWritesAndFlushes(t *testing.T) {
	l := newMemLog()
	_, err := l.Append(1, 0, message("m"))
	require.NoError(t, err)
	one := l.Positions().Append
	l.HoldFlush(true)
	_, err = l.Append(1, 0, message("m"))
	require.NoError(t, err)
	two := l.Positions().Append
	l.HoldWrites(true)
	three, err := l.Append(1, 0, message("m"))
	require.NoError(t, err)
	require.Equal(t, record.Positions{Append: three, Written: two, Flush: one, Epoch: 1}, l.Positions())
	b, err := l.ReadInto(new(reuse.Buffer), two, 1<<20)
	require.NoError(t, err)
	require.Empty(t, b, "unwritten batches cannot be read")
	l.Crash()
	require.Equal(t, record.Positions{Append: one, Written: one, Flush: one, Epoch: 1}, l.Positions())

	require.NoError(t, l.Err())
	l.Fail(errors.New("gone"))
	_, err = l.Append(1, 0, message("m"))
	require.ErrorIs(t, err, errLogFailed)
	require.ErrorIs(t, l.Err(), errLogFailed)
}
