package broker

import (
	"sync"

	"baton/node/sleep"
)

// A worklist is a FIFO queue of tasks for one worker goroutine.
type worklist[T any] struct {
	mu   sync.Mutex
	list []T
	wake chan struct{} // signals new tasks; capacity 1
}

func newWorklist[T any]() worklist[T] { return worklist[T]{wake: make(chan struct{}, 1)} }

func (w *worklist[T]) add(more ...T) {
	if len(more) == 0 {
		return
	}
	w.mu.Lock()
	w.list = append(w.list, more...)
	w.mu.Unlock()
	sleep.Wake(w.wake)
}

// popOldest removes and returns up to n tasks.
func (w *worklist[T]) popOldest(n int) []T {
	w.mu.Lock()
	defer w.mu.Unlock()
	n = min(n, len(w.list))
	oldest := w.list[:n:n]
	w.list = w.list[n:]
	return oldest
}

// runWorker passes tasks to do, up to n at a time, until do returns false or the broker closes.
func (w *worklist[T]) runWorker(b *Broker, n int, do func([]T) bool) {
	for {
		select {
		case <-b.ctx.Done():
			return
		case <-w.wake:
		}
		for list := w.popOldest(n); len(list) > 0; list = w.popOldest(n) {
			if !do(list) {
				return
			}
		}
	}
}
