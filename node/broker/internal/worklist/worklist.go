// Package worklist passes tasks to a background goroutine. Its lock is not held while a task runs.
package worklist

import (
	"context"
	"sync"

	"baton/node/pkg/sleep"
)

// A List is a FIFO queue of tasks for one worker goroutine.
type List[T any] struct {
	mu   sync.Mutex
	list []T
	wake chan struct{} // signals new tasks; capacity 1
}

// New returns an empty list.
func New[T any]() *List[T] { return &List[T]{wake: make(chan struct{}, 1)} }

// Add appends tasks and wakes the worker. It does not block.
func (w *List[T]) Add(more ...T) {
	if len(more) == 0 {
		return
	}
	w.mu.Lock()
	w.list = append(w.list, more...)
	w.mu.Unlock()
	sleep.Wake(w.wake)
}

// popOldest removes and returns up to n tasks. Appending to the result does not affect the list.
func (w *List[T]) popOldest(n int) []T {
	w.mu.Lock()
	defer w.mu.Unlock()
	n = min(n, len(w.list))
	oldest := w.list[:n:n]
	w.list = w.list[n:]
	return oldest
}

// Run passes batches of up to batchMax tasks to the callback, until it returns false or ctx
// ends.
func (w *List[T]) Run(ctx context.Context, batchMax int, do func([]T) bool) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		}
		for list := w.popOldest(batchMax); len(list) > 0; list = w.popOldest(batchMax) {
			if !do(list) {
				return
			}
		}
	}
}
