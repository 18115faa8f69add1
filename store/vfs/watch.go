package vfs

import (
	"slices"
	"sync"
)

// Watch is an FS that knows which of its calls are under way. A disk that stands
// still keeps a call for ever, and whoever made it.
type Watch struct {
	*Hook
	mu struct {
		sync.Mutex
		made     uint64
		underWay []Call // the oldest first; as many as goroutines are at the disk
	}
}

// NewWatch watches the calls to fsys.
func NewWatch(fsys FS) *Watch {
	w := &Watch{}
	w.Hook = Intercept(fsys, w.during)
	return w
}

// Call is a call that is under way.
type Call struct {
	Op
	Number uint64 // from 1, in the order of their beginnings
}

// Oldest returns the call that began first of those that are under way, the zero
// Call if there is none. It never waits for the disk.
func (w *Watch) Oldest() Call {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.underWay) == 0 {
		return Call{}
	}
	return w.mu.underWay[0]
}

func (w *Watch) during(op Op, do func() error) error {
	w.mu.Lock()
	w.mu.made++
	c := Call{op, w.mu.made}
	w.mu.underWay = append(w.mu.underWay, c)
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.mu.underWay = slices.DeleteFunc(w.mu.underWay, func(other Call) bool { return other.Number == c.Number })
	}()
	return do()
}
