package vfstest

import (
	"slices"
	"sync"

	"baton/store/vfs"
)

// Rule describes a fault and the calls that [Faults] injects it into.
type Rule struct {
	Match func(vfs.Op) bool // selects the calls; nil matches every call
	Nth   int               // number of the first matching call to affect; 0 and 1 mean the first
	Times int               // number of calls to affect; 0 means one, and negative means all

	// Before, if set, runs first. It may block to simulate a slow disk.
	Before func(vfs.Op)
	// Err, if not nil, is returned instead of making the call.
	Err error
	// Short is the number of bytes that a write stores before it returns Err.
	Short int64
	// Flip inverts one bit of the data that is read or written. Bit is its index, modulo the data
	// length.
	Flip bool
	Bit  int64
}

// Faults is an FS that injects faults according to rules. Each rule counts its own matches, and the
// first rule that fires applies.
type Faults struct {
	*vfs.Hook // intercepts all calls except reads and writes
	mu        struct {
		sync.Mutex
		rules []Rule
		seen  []int
		hits  int
	}
}

// NewFaults returns an FS that injects faults into the calls to fsys.
func NewFaults(fsys vfs.FS, rules ...Rule) *Faults {
	f := &Faults{}
	f.Hook = vfs.NewHook(fsys, func(op vfs.Op) error {
		if op.Kind == vfs.OpRead || op.Kind == vfs.OpWrite {
			return nil // faultFile has already applied the rules
		}
		return f.matchRule(op).Err
	})
	f.Set(rules...)
	return f
}

// Set replaces the rules and resets their match counts.
func (f *Faults) Set(rules ...Rule) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.rules = rules
	f.mu.seen = make([]int, len(rules))
}

// Hits returns the number of calls that a rule has affected.
func (f *Faults) Hits() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.hits
}

// matchRule returns the rule that fires for a call, or the zero Rule. It also runs the rule's
// Before function.
func (f *Faults) matchRule(op vfs.Op) Rule {
	f.mu.Lock()
	var hit Rule
	for i, r := range f.mu.rules {
		if r.Match != nil && !r.Match(op) {
			continue
		}
		f.mu.seen[i]++
		firstCall := max(r.Nth, 1)
		if f.mu.seen[i] < firstCall {
			continue
		}
		timesFired := f.mu.seen[i] - firstCall
		isLimited := r.Times >= 0
		if isLimited && timesFired >= max(r.Times, 1) {
			continue
		}
		f.mu.hits++
		hit = r
		break
	}
	f.mu.Unlock()
	if hit.Before != nil {
		hit.Before(op)
	}
	return hit
}

func (f *Faults) Create(name string) (vfs.File, error) { return f.openFile(name, f.Hook.Create) }
func (f *Faults) Open(name string) (vfs.File, error)   { return f.openFile(name, f.Hook.Open) }

func (f *Faults) openFile(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	return &faultFile{File: file, name: name, faults: f}, nil
}

type faultFile struct {
	vfs.File
	name   string
	faults *Faults
}

func (f *faultFile) ReadAt(p []byte, off int64) (int, error) {
	r := f.faults.matchRule(vfs.Op{Kind: vfs.OpRead, Name: f.name, Offset: off, Length: int64(len(p))})
	if r.Err != nil {
		return 0, r.Err
	}
	n, err := f.File.ReadAt(p, off)
	if r.Flip {
		flipBit(p[:n], r.Bit)
	}
	return n, err
}

func (f *faultFile) WriteAt(p []byte, off int64) (int, error) {
	r := f.faults.matchRule(vfs.Op{Kind: vfs.OpWrite, Name: f.name, Offset: off, Length: int64(len(p))})
	if r.Err != nil {
		n := 0
		if short := min(r.Short, int64(len(p))); short > 0 {
			n, _ = f.File.WriteAt(p[:short], off) // the caller receives the injected error instead
		}
		return n, r.Err
	}
	if r.Flip {
		p = slices.Clone(p)
		flipBit(p, r.Bit)
	}
	return f.File.WriteAt(p, off)
}

// flipBit inverts one bit of p. The index wraps around at the end of p.
func flipBit(p []byte, bit int64) {
	if len(p) == 0 {
		return
	}
	i := (bit / 8) % int64(len(p))
	p[i] ^= 1 << (bit % 8)
}
