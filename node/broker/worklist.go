package broker

import "sync"

// worklist is what others leave for one goroutine to do.
type worklist[T any] struct {
	mu   sync.Mutex
	list []T
	wake chan struct{} // one token: there is something
}

func newWorklist[T any]() worklist[T] { return worklist[T]{wake: make(chan struct{}, 1)} }

func (w *worklist[T]) add(more ...T) {
	if len(more) == 0 {
		return
	}
	w.mu.Lock()
	w.list = append(w.list, more...)
	w.mu.Unlock()
	poke(w.wake)
}

// pop returns the oldest, up to n.
func (w *worklist[T]) pop(n int) []T {
	w.mu.Lock()
	defer w.mu.Unlock()
	n = min(n, len(w.list))
	oldest := w.list[:n:n]
	w.list = w.list[n:]
	return oldest
}

// work does what comes, up to n at a time, until do is false or the broker ends.
func (w *worklist[T]) work(b *Broker, n int, do func([]T) bool) {
	for {
		select {
		case <-b.ctx.Done():
			return
		case <-w.wake:
		}
		for list := w.pop(n); len(list) > 0; list = w.pop(n) {
			if !do(list) {
				return
			}
		}
	}
}

// poke leaves a token, unless there is one.
func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
