package vfs

import "io"

// Kind identifies an operation of [FS] or [File].
type Kind string

const (
	OpCreate   Kind = "create"
	OpOpen     Kind = "open"
	OpRename   Kind = "rename" // for a rename, Op.Name holds the new name
	OpRemove   Kind = "remove"
	OpMkdir    Kind = "mkdir"
	OpList     Kind = "list"
	OpStat     Kind = "stat"
	OpSyncDir  Kind = "syncdir"
	OpLock     Kind = "lock"
	OpRead     Kind = "read"
	OpWrite    Kind = "write"
	OpTruncate Kind = "truncate"
	OpSync     Kind = "sync"
)

// Op describes one file system call.
type Op struct {
	Kind   Kind
	Name   string
	Offset int64 // file offset of a read or write
	Length int64 // length of a read or write, or the new size for a truncate
}

// Mutates reports whether the call can change the disk.
func (o Op) Mutates() bool {
	switch o.Kind {
	case OpOpen, OpList, OpStat, OpRead, OpLock:
		return false
	}
	return true
}

// Hook is an FS that intercepts every call to another FS.
type Hook struct {
	fs     FS
	around func(op Op, do func() error) error
}

var _ FS = (*Hook)(nil)

// NewHook returns an FS that runs a callback before each call to fsys. If the callback returns an
// error, the call fails with that error. The callback may block, and must be safe for concurrent
// use.
func NewHook(fsys FS, before func(Op) error) *Hook {
	return &Hook{
		fs: fsys,
		around: func(op Op, do func() error) error {
			if err := before(op); err != nil {
				return err
			}
			return do()
		},
	}
}

// Intercept returns a Hook that wraps each call to fsys in a callback. The callback performs the
// operation by calling its function argument.
func Intercept(fsys FS, around func(op Op, do func() error) error) *Hook {
	return &Hook{fs: fsys, around: around}
}

// Unwrap returns the underlying file system.
func (h *Hook) Unwrap() FS { return h.fs }

func (h *Hook) Create(name string) (File, error) { return h.openFile(OpCreate, name, h.fs.Create) }
func (h *Hook) Open(name string) (File, error)   { return h.openFile(OpOpen, name, h.fs.Open) }

func (h *Hook) openFile(kind Kind, name string, open func(string) (File, error)) (File, error) {
	f := &hookFile{name: name, hook: h}
	err := h.around(Op{Kind: kind, Name: name}, func() (err error) {
		f.File, err = open(name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (h *Hook) Rename(from, to string) error {
	return h.around(Op{Kind: OpRename, Name: to}, func() error { return h.fs.Rename(from, to) })
}

func (h *Hook) Remove(name string) error {
	return h.around(Op{Kind: OpRemove, Name: name}, func() error { return h.fs.Remove(name) })
}

func (h *Hook) Mkdir(name string) error {
	return h.around(Op{Kind: OpMkdir, Name: name}, func() error { return h.fs.Mkdir(name) })
}

func (h *Hook) SyncDir(dir string) error {
	return h.around(Op{Kind: OpSyncDir, Name: dir}, func() error { return h.fs.SyncDir(dir) })
}

func (h *Hook) List(dir string) ([]Info, error) { return hookedCall(h, OpList, dir, h.fs.List) }
func (h *Hook) Stat(name string) (Info, error)  { return hookedCall(h, OpStat, name, h.fs.Stat) }

func (h *Hook) Lock(name string) (io.Closer, error) {
	return hookedCall(h, OpLock, name, h.fs.Lock)
}

// hookedCall runs an operation that takes a name and returns a value through the hook.
func hookedCall[T any](h *Hook, kind Kind, name string, do func(string) (T, error)) (result T, err error) {
	err = h.around(Op{Kind: kind, Name: name}, func() (err error) {
		result, err = do(name)
		return err
	})
	return result, err
}

type hookFile struct {
	File
	name string
	hook *Hook
}

func (f *hookFile) ReadAt(p []byte, off int64) (n int, err error) {
	op := Op{Kind: OpRead, Name: f.name, Offset: off, Length: int64(len(p))}
	err = f.hook.around(op, func() (err error) {
		n, err = f.File.ReadAt(p, off)
		return err
	})
	return n, err
}

func (f *hookFile) WriteAt(p []byte, off int64) (n int, err error) {
	op := Op{Kind: OpWrite, Name: f.name, Offset: off, Length: int64(len(p))}
	err = f.hook.around(op, func() (err error) {
		n, err = f.File.WriteAt(p, off)
		return err
	})
	return n, err
}

func (f *hookFile) Allocate(off, want int64) (n int64, err error) {
	op := Op{Kind: OpWrite, Name: f.name, Offset: off, Length: want}
	err = f.hook.around(op, func() (err error) {
		n, err = Allocate(f.File, off, want)
		return err
	})
	return n, err
}

func (f *hookFile) Truncate(size int64) error {
	op := Op{Kind: OpTruncate, Name: f.name, Length: size}
	return f.hook.around(op, func() error { return f.File.Truncate(size) })
}

func (f *hookFile) Sync() error {
	return f.hook.around(Op{Kind: OpSync, Name: f.name}, f.File.Sync)
}
