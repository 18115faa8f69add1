package wal

import (
	"context"
	"fmt"
	"slices"

	"baton/store/record"
)

type flushWaiter struct {
	pos  record.Position
	done chan error // buffered, so that sending the result never blocks
}

// WaitFlushed blocks until the log is synced up to pos. It returns an error if the log fails, is
// closed or truncated, or if ctx ends. Callers that follow the flush position continuously should
// use [Log.Subscribe].
func (l *Log) WaitFlushed(ctx context.Context, pos record.Position) error {
	w := &flushWaiter{pos, make(chan error, 1)}
	l.mu.Lock()
	l.mu.waiters = append(l.mu.waiters, w)
	l.completeWaiters(notTruncated) // completes w at once if its result is already known
	l.mu.Unlock()
	select {
	case err := <-w.done:
		return err
	case <-ctx.Done():
	}
	l.mu.Lock()
	l.mu.waiters = slices.DeleteFunc(l.mu.waiters, func(other *flushWaiter) bool { return other == w })
	l.mu.Unlock()
	select {
	case err := <-w.done: // the result arrived before w was removed
		return err
	default:
		return ctx.Err()
	}
}

// notTruncated is the argument of completeWaiters if no truncation has occurred.
const notTruncated = ^record.Position(0)

// completeWaiters ends each WaitFlushed call whose position is flushed, was truncated, or can no
// longer be flushed. The caller holds l.mu.
func (l *Log) completeWaiters(truncatedTo record.Position) {
	l.mu.waiters = slices.DeleteFunc(l.mu.waiters, func(w *flushWaiter) bool {
		switch {
		case w.pos <= l.mu.pos.Flush:
			w.done <- nil
		case l.mu.err != nil:
			w.done <- l.mu.err
		case w.pos > truncatedTo:
			w.done <- fmt.Errorf("%w to position %d before position %d was flushed", ErrTruncated, truncatedTo, w.pos)
		case l.mu.state.Closed() && w.pos > l.mu.pos.Append: // Close still flushes all appended batches
			w.done <- ErrClosed
		default:
			return false
		}
		return true
	})
}
