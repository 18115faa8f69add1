package tree

import (
	"errors"
	"fmt"

	"baton/zkclient/devserver/wire"
)

// ErrInapplicable means that a change does not apply to the tree, because its znode or parent is
// missing or already exists. A validated request never causes it, but inconsistent stored data can.
var ErrInapplicable = errors.New("invalid znode change")

// Kind is the type of a [Change].
type Kind int32

const (
	Create  Kind = 1
	Delete  Kind = 2
	SetData Kind = 3
	SetACL  Kind = 4
)

// Change is a validated change to one znode. Its path already includes any sequence number. Unused
// fields are zero.
type Change struct {
	Kind  Kind
	Path  string
	Data  []byte
	ACL   []wire.ACL
	Owner int64 // session ID of an ephemeral znode's owner; 0 for a persistent znode
}

// Apply applies a change with the given zxid and time in Unix milliseconds. undo restores the
// previous state, provided that all later changes are undone first.
func (t *Tree) Apply(c Change, zxid, now int64) (undo func(), err error) {
	t.touched[c.Path] = struct{}{}
	switch c.Kind {
	case Create:
		return t.applyCreate(c, zxid, now)
	case Delete:
		return t.applyDelete(c, zxid)
	}

	n := t.nodes[c.Path]
	if n == nil {
		return nil, fmt.Errorf("%w: %q does not exist", ErrInapplicable, c.Path)
	}
	switch c.Kind {
	case SetData:
		return t.applySetData(n, c, zxid, now), nil
	case SetACL:
		return applySetACL(n, c), nil
	}
	return nil, fmt.Errorf("%w: unknown kind %d", ErrInapplicable, c.Kind)
}

// applySetData replaces the data of n and updates its version. It returns the function that undoes the change.
func (t *Tree) applySetData(n *Node, c Change, zxid, now int64) func() {
	old := *n
	t.dataBytes += int64(len(c.Data) - len(n.Data))
	n.Data = c.Data
	n.Version = nextVersion(n.Version)
	n.Mzxid = zxid
	n.Mtime = now
	return func() {
		t.dataBytes += int64(len(old.Data) - len(n.Data))
		n.Data = old.Data
		n.Version = old.Version
		n.Mzxid = old.Mzxid
		n.Mtime = old.Mtime
	}
}

// applySetACL replaces the ACL of n and updates its ACL version. It returns the function that undoes the change.
func applySetACL(n *Node, c Change) func() {
	old := *n
	n.ACL = c.ACL
	n.Aversion = nextVersion(n.Aversion)
	return func() {
		n.ACL = old.ACL
		n.Aversion = old.Aversion
	}
}

// nextVersion skips -1 when the counter wraps, since -1 means "any version" in
// a request.
func nextVersion(v int32) int32 {
	v++
	if v == -1 {
		return 0
	}
	return v
}

// applyCreate inserts a znode and updates its parent. It returns the function that undoes the change.
func (t *Tree) applyCreate(c Change, zxid, now int64) (func(), error) {
	if !ValidPath(c.Path) || t.nodes[c.Path] != nil {
		return nil, fmt.Errorf("%w: cannot create %q: the path exists or is invalid", ErrInapplicable, c.Path)
	}
	parentPath, _ := Split(c.Path)
	t.touched[parentPath] = struct{}{}
	parent := t.nodes[parentPath]
	if parent == nil {
		return nil, fmt.Errorf("%w: cannot create %q: the parent does not exist", ErrInapplicable, c.Path)
	}

	n := &Node{
		Data:  c.Data,
		ACL:   c.ACL,
		Owner: c.Owner,
		Czxid: zxid,
		Mzxid: zxid,
		Pzxid: zxid,
		Ctime: now,
		Mtime: now,
	}
	oldCreates := parent.Creates
	oldPzxid := parent.Pzxid
	t.insertNode(c.Path, n)
	parent.Creates++
	parent.Pzxid = zxid
	return func() {
		t.removeNode(c.Path, n)
		parent.Creates = oldCreates
		parent.Pzxid = oldPzxid
	}, nil
}

// applyDelete removes a znode and updates its parent. It returns the function that undoes the change.
func (t *Tree) applyDelete(c Change, zxid int64) (func(), error) {
	n := t.nodes[c.Path]
	if n == nil || Reserved(c.Path) || len(n.children) > 0 {
		return nil, fmt.Errorf("%w: cannot delete %q: the znode is missing, has children or is reserved", ErrInapplicable, c.Path)
	}
	parentPath, _ := Split(c.Path)
	t.touched[parentPath] = struct{}{}
	parent := t.nodes[parentPath]
	oldPzxid := parent.Pzxid
	t.removeNode(c.Path, n)
	parent.Pzxid = zxid
	return func() {
		t.insertNode(c.Path, n)
		parent.Pzxid = oldPzxid
	}, nil
}

// Restore inserts a znode that was loaded from disk. Parents must be restored before their
// children. A reserved znode replaces the built-in one.
func (t *Tree) Restore(path string, n *Node) error {
	if old := t.nodes[path]; old != nil {
		if !Reserved(path) {
			return fmt.Errorf("%w: duplicate path %q", ErrInapplicable, path)
		}
		n.children = old.children
		t.dataBytes -= int64(len(path) + len(old.Data))
		t.insertNode(path, n)
		return nil
	}
	if !ValidPath(path) {
		return fmt.Errorf("%w: %q is not a valid path", ErrInapplicable, path)
	}
	if parent, _ := Split(path); t.nodes[parent] == nil {
		return fmt.Errorf("%w: %q has no parent", ErrInapplicable, path)
	}
	t.insertNode(path, n)
	return nil
}
