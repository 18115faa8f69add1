package vfstest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"baton/store/vfs"
)

// ErrCrashed is returned by all operations on a Mem after a simulated crash.
var ErrCrashed = errors.New("vfstest: the machine has crashed")

// SectorSize is the unit, in bytes, in which a crash keeps or drops unsynced data.
const SectorSize = 512

// Mem is an in-memory file system that tracks which data would survive a power loss. Create one
// with [NewMem].
type Mem struct {
	mu    sync.Mutex
	root  *node
	locks map[string]bool
	dead  bool
}

var _ vfs.FS = (*Mem)(nil)

// node is a file or a directory.
type node struct {
	dir bool

	// For a file: the current content, the synced content, and the sectors changed since the last
	// Sync.
	data, synced []byte
	dirty        map[int64]bool

	// For a directory: the current entries, the synced entries, and the atomic changes since the
	// last SyncDir.
	names, syncedNames map[string]*node
	changes            []map[string]*node // a nil node removes the entry
}

func newDir() *node {
	return &node{dir: true, names: map[string]*node{}, syncedNames: map[string]*node{}}
}

// NewMem returns an empty file system.
func NewMem() *Mem { return &Mem{root: newDir(), locks: map[string]bool{}} }

// Crash simulates a power loss and returns the file system as found after the reboot. All later
// calls on m fail with [ErrCrashed]. The seed determines which unsynced sectors and directory
// changes survive. An unsynced file size ends up between its old and new values.
func (m *Mem) Crash(seed uint64) *Mem { return m.crashWith(crashModel{rng: newCrashRand(seed)}) }

// Tear is like [Mem.Crash], but unsynced sectors may also contain garbage, as after a torn write.
func (m *Mem) Tear(seed uint64) *Mem {
	return m.crashWith(crashModel{rng: newCrashRand(seed), garble: true})
}

// Drop is like [Mem.Crash], but loses all unsynced data.
func (m *Mem) Drop() *Mem { return m.crashWith(crashModel{}) }

func newCrashRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0x9e3779b97f4a7c15)) }

// crashModel decides which unsynced changes survive a crash.
type crashModel struct {
	rng    *rand.Rand // if rng is nil, all unsynced changes are lost
	garble bool
}

func (f crashModel) losesChange() bool { return f.rng == nil || f.rng.IntN(2) == 0 }

func (m *Mem) crashWith(model crashModel) *Mem {
	return m.stopAndCopy(func(n *node, seen map[*node]*node) *node { return n.afterCrash(model, seen) })
}

// Clone returns an independent copy of the file system. m remains usable.
func (m *Mem) Clone() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Mem{root: m.root.clone(map[*node]*node{}), locks: map[string]bool{}}
}

// Kill simulates a process crash. All later calls on m fail with [ErrCrashed]. The returned file
// system contains all written data, and unsynced data is still unsynced.
func (m *Mem) Kill() *Mem { return m.stopAndCopy((*node).clone) }

// stopAndCopy makes all later calls on m fail, and returns a file system with the tree that copyTree
// builds.
func (m *Mem) stopAndCopy(copyTree func(*node, map[*node]*node) *node) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dead = true
	return &Mem{root: copyTree(m.root, map[*node]*node{}), locks: map[string]bool{}}
}

// afterCrash returns a copy of the tree with only the changes that survive a crash. seen maps each
// visited node to its copy.
func (n *node) afterCrash(model crashModel, seen map[*node]*node) *node {
	if survivor := seen[n]; survivor != nil {
		return survivor
	}
	if !n.dir {
		survivor := &node{data: n.crashedData(model)}
		survivor.synced = slices.Clone(survivor.data)
		seen[n] = survivor
		return survivor
	}
	names := maps.Clone(n.syncedNames)
	for _, change := range n.changes {
		if !model.losesChange() {
			applyNames(names, change)
		}
	}
	survivor := newDir()
	seen[n] = survivor
	for _, name := range slices.Sorted(maps.Keys(names)) {
		survivor.names[name] = names[name].afterCrash(model, seen)
	}
	survivor.syncedNames = maps.Clone(survivor.names)
	return survivor
}

// crashedData returns a file's content after a crash. Its size is the synced size, the current size or
// a random size between them. Each unsynced sector is kept or lost at random.
func (n *node) crashedData(model crashModel) []byte {
	if model.rng == nil {
		return slices.Clone(n.synced)
	}
	lo := min(len(n.synced), len(n.data))
	hi := max(len(n.synced), len(n.data))
	var size int
	switch model.rng.IntN(3) {
	case 0:
		size = hi
	case 1:
		size = lo + model.rng.IntN(hi-lo+1)
	default:
		size = lo
	}
	out := make([]byte, size)
	copy(out, n.synced)
	for _, sector := range slices.Sorted(maps.Keys(n.dirty)) {
		from := sector * SectorSize
		if from >= int64(len(out)) || model.losesChange() {
			continue
		}
		to := min(from+SectorSize, int64(len(out)))
		clear(out[from:to])
		if from < int64(len(n.data)) {
			copy(out[from:to], n.data[from:])
		}
		if model.garble && model.rng.IntN(3) == 0 {
			n.garbleSector(model.rng, out[from:to], from)
		}
	}
	return out
}

// garbleSector simulates a torn write by replacing the last modified bytes of a sector with
// garbage. Unmodified bytes stay intact, as databases commonly assume.
func (n *node) garbleSector(rng *rand.Rand, sector []byte, at int64) {
	old := make([]byte, len(sector))
	if at < int64(len(n.synced)) {
		copy(old, n.synced[at:])
	}
	if slices.Equal(sector, old) {
		return
	}

	// Find the first and the last modified byte.
	first := 0
	for sector[first] == old[first] {
		first++
	}
	last := len(sector) - 1
	for sector[last] == old[last] {
		last--
	}

	garbageStart := first + rng.IntN(last-first+1)
	for i := garbageStart; i <= last; i++ {
		sector[i] = byte(rng.Uint32())
	}
}

// clone returns a deep copy of the tree, including its unsynced state. seen maps each visited node to
// its copy, so that shared nodes stay shared.
func (n *node) clone(seen map[*node]*node) *node {
	if n == nil {
		return nil
	}
	if c := seen[n]; c != nil {
		return c
	}
	c := &node{dir: n.dir, data: slices.Clone(n.data), synced: slices.Clone(n.synced), dirty: maps.Clone(n.dirty)}
	seen[n] = c
	cloneNames := func(in map[string]*node) map[string]*node {
		if in == nil {
			return nil
		}
		out := make(map[string]*node, len(in))
		for name, child := range in {
			out[name] = child.clone(seen)
		}
		return out
	}
	c.names = cloneNames(n.names)
	c.syncedNames = cloneNames(n.syncedNames)
	for _, change := range n.changes {
		c.changes = append(c.changes, cloneNames(change))
	}
	return c
}

// applyNames applies a change to the entries of a directory. A nil node removes its entry.
func applyNames(names, change map[string]*node) {
	for name, n := range change {
		if n == nil {
			delete(names, name)
		} else {
			names[name] = n
		}
	}
}

// changeEntries applies an atomic change to a directory's entries, and records it as unsynced.
func (n *node) changeEntries(c map[string]*node) {
	applyNames(n.names, c)
	n.changes = append(n.changes, c)
}

// lookupPath returns the node at a path and its parent directory. The node is nil if only the
// parent exists. The caller holds m.mu.
func (m *Mem) lookupPath(op, name string) (dir, n *node, base string, err error) {
	if m.dead {
		return nil, nil, "", ErrCrashed
	}
	name = path.Clean("/" + filepath.ToSlash(name))
	if name == "/" {
		return nil, m.root, "", nil
	}
	dir = m.root
	parent, base := path.Split(name)
	for part := range strings.FieldsFuncSeq(parent, func(r rune) bool { return r == '/' }) {
		next := dir.names[part]
		if next == nil || !next.dir {
			return nil, nil, "", &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
		}
		dir = next
	}
	return dir, dir.names[base], base, nil
}

// findExisting is like lookupPath, but returns fs.ErrNotExist if the node does not exist.
func (m *Mem) findExisting(op, name string) (dir, n *node, base string, err error) {
	dir, n, base, err = m.lookupPath(op, name)
	if err == nil && n == nil {
		err = &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
	}
	return dir, n, base, err
}

func (m *Mem) Create(name string) (vfs.File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, n, base, err := m.lookupPath("create", name)
	if err != nil {
		return nil, err
	}
	if n == nil {
		n = &node{}
		dir.changeEntries(map[string]*node{base: n})
	} else if n.dir {
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrInvalid}
	} else {
		n.resize(0)
	}
	return &memFile{mem: m, node: n, name: name}, nil
}

func (m *Mem) Open(name string) (vfs.File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, n, _, err := m.findExisting("open", name)
	if err != nil {
		return nil, err
	}
	if n.dir {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	return &memFile{mem: m, node: n, name: name}, nil
}

func (m *Mem) Rename(from, to string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	fromDir, n, fromBase, err := m.findExisting("rename", from)
	if err != nil {
		return err
	}
	toDir, _, toBase, err := m.lookupPath("rename", to)
	if err != nil {
		return err
	}
	if fromDir != toDir {
		return fmt.Errorf("rename %s to %s: both paths must be in the same directory", from, to)
	}
	fromDir.changeEntries(map[string]*node{fromBase: nil, toBase: n})
	return nil
}

func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, n, base, err := m.findExisting("remove", name)
	if err != nil {
		return err
	}
	isRoot := dir == nil
	hasEntries := n.dir && len(n.names) > 0
	if isRoot || hasEntries {
		return fmt.Errorf("remove %s: directory is not empty", name)
	}
	dir.changeEntries(map[string]*node{base: nil})
	return nil
}

func (m *Mem) Mkdir(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, n, base, err := m.lookupPath("mkdir", name)
	if err != nil {
		return err
	}
	if n != nil {
		return nil // an existing name is not an error
	}
	dir.changeEntries(map[string]*node{base: newDir()})
	return nil
}

func (m *Mem) List(dir string) ([]vfs.Info, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, n, _, err := m.findExisting("list", dir)
	if err != nil {
		return nil, err
	}
	var infos []vfs.Info
	for _, name := range slices.Sorted(maps.Keys(n.names)) {
		c := n.names[name]
		infos = append(infos, vfs.Info{Name: name, Size: int64(len(c.data)), Dir: c.dir})
	}
	return infos, nil
}

func (m *Mem) Stat(name string) (vfs.Info, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, n, base, err := m.findExisting("stat", name)
	if err != nil {
		return vfs.Info{}, err
	}
	return vfs.Info{Name: base, Size: int64(len(n.data)), Dir: n.dir}, nil
}

func (m *Mem) SyncDir(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, n, _, err := m.findExisting("syncdir", dir)
	if err != nil {
		return err
	}
	n.syncedNames = maps.Clone(n.names)
	n.changes = nil
	return nil
}

func (m *Mem) Lock(name string) (io.Closer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, _, _, err := m.lookupPath("lock", name); err != nil {
		return nil, err
	}
	if m.locks[name] {
		return nil, fmt.Errorf("lock %s: %w, pid of this process", name, vfs.ErrLocked)
	}
	m.locks[name] = true
	return &memLock{mem: m, name: name}, nil
}

type memLock struct {
	mem  *Mem
	name string
}

func (l *memLock) Close() error {
	l.mem.mu.Lock()
	defer l.mem.mu.Unlock()
	delete(l.mem.locks, l.name)
	return nil
}
