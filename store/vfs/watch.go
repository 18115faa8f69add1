package vfs

import (
	"slices"
	"sync"
)

// Watch is an FS that tracks its calls in progress, so that a hung disk can be detected.
type Watch struct {
	*Hook
	mu struct {
		sync.Mutex
		made     uint64
		underWay []Call // calls in progress, oldest first
	}
}

// NewWatch returns an FS that tracks the calls to fsys.
func NewWatch(fsys FS) *Watch {
	w := &Watch{}
	w.Hook = Intercept(fsys, w.trackCall)
	return w
}

// Call is a file system call in progress.
type Call struct {
	Op
	Number uint64 // sequence number of the call, starting at 1
}

// Oldest returns the oldest call in progress, or the zero Call. It never blocks on the disk.
func (w *Watch) Oldest() Call {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.underWay) == 0 {
		return Call{}
	}
	return w.mu.underWay[0]
}

func (w *Watch) trackCall(op Op, do func() error) error {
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
