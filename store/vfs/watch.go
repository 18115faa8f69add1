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
		started    uint64 // number of calls so far
		inProgress []Call // calls in progress, oldest first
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
	if len(w.mu.inProgress) == 0 {
		return Call{}
	}
	return w.mu.inProgress[0]
}

// trackCall runs an operation and lists it as in progress meanwhile.
func (w *Watch) trackCall(op Op, do func() error) error {
	w.mu.Lock()
	w.mu.started++
	c := Call{op, w.mu.started}
	w.mu.inProgress = append(w.mu.inProgress, c)
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.mu.inProgress = slices.DeleteFunc(w.mu.inProgress, func(other Call) bool { return other.Number == c.Number })
	}()
	return do()
}
