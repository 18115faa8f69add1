package tree

import (
	"maps"
	"slices"

	"baton/zkclient/devserver/wire"
)

// Node is one znode. Only [Tree.Apply] may change its fields. Callers must not modify its slices.
type Node struct {
	Data  []byte // ZooKeeper distinguishes nil data from empty data
	ACL   []wire.ACL
	Owner int64 // session ID of an ephemeral znode's owner; 0 for a persistent znode

	Czxid, Mzxid, Pzxid int64
	Ctime, Mtime        int64 // Unix milliseconds
	Version, Aversion   int32
	// Creates counts all children ever created. Sequential znode numbers and Cversion derive from
	// it.
	Creates int32

	children map[string]struct{}
}

// IsEphemeral reports whether a session owns the znode.
func (n *Node) IsEphemeral() bool { return n.Owner != 0 }

// Stat returns the znode's metadata.
func (n *Node) Stat() wire.Stat {
	// Cversion counts the creations and the deletions of children.
	deletes := n.Creates - int32(len(n.children))
	return wire.Stat{
		Czxid:          n.Czxid,
		Mzxid:          n.Mzxid,
		Ctime:          n.Ctime,
		Mtime:          n.Mtime,
		Version:        n.Version,
		Cversion:       n.Creates + deletes,
		Aversion:       n.Aversion,
		EphemeralOwner: n.Owner,
		DataLength:     int32(len(n.Data)),
		NumChildren:    int32(len(n.children)),
		Pzxid:          n.Pzxid,
	}
}

// Children returns the sorted names of the children.
func (n *Node) Children() []string { return slices.Sorted(maps.Keys(n.children)) }

// NumChildren returns the number of children.
func (n *Node) NumChildren() int { return len(n.children) }

// Tree holds znodes, indexed by path.
type Tree struct {
	nodes      map[string]*Node
	ephemerals map[int64]map[string]struct{}
	dataBytes  int64
	touched    map[string]struct{} // paths changed since the last call of Touched
}

// New returns a tree that holds only the reserved znodes.
func New() *Tree {
	t := &Tree{nodes: map[string]*Node{}, ephemerals: map[int64]map[string]struct{}{}, touched: map[string]struct{}{}}
	const allPermissions = wire.PermRead | wire.PermWrite | wire.PermCreate | wire.PermDelete | wire.PermAdmin
	for _, path := range []string{Root, System, SystemCfg, Quota} {
		world := []wire.ACL{{Perms: allPermissions, Scheme: "world", ID: "anyone"}}
		n := &Node{Data: []byte{}, ACL: world}
		if path == SystemCfg {
			n.ACL = []wire.ACL{{Perms: wire.PermRead, Scheme: "world", ID: "anyone"}}
			n.Aversion = -1
		}
		t.insertNode(path, n)
	}
	return t
}

// Get returns the znode at path, or nil.
func (t *Tree) Get(path string) *Node { return t.nodes[path] }

// Touched returns the paths of all znodes that changed since the last call. It includes changes
// that were undone.
func (t *Tree) Touched() map[string]struct{} {
	touched := t.touched
	t.touched = map[string]struct{}{}
	return touched
}

// Len returns the number of znodes, including the reserved ones.
func (t *Tree) Len() int { return len(t.nodes) }

// DataBytes returns the total size of all paths and data, in bytes.
func (t *Tree) DataBytes() int64 { return t.dataBytes }

// Ephemerals returns the sorted paths that a session owns.
func (t *Tree) Ephemerals(session int64) []string {
	return slices.Sorted(maps.Keys(t.ephemerals[session]))
}

// NumEphemerals returns the number of ephemeral znodes.
func (t *Tree) NumEphemerals() int {
	count := 0
	for _, paths := range t.ephemerals {
		count += len(paths)
	}
	return count
}

// insertNode adds a znode. Its parent must exist, unless the znode is the root.
func (t *Tree) insertNode(path string, n *Node) {
	if n.children == nil {
		n.children = map[string]struct{}{}
	}
	t.nodes[path] = n
	t.dataBytes += int64(len(path) + len(n.Data))
	if path != Root {
		parent, name := Split(path)
		t.nodes[parent].children[name] = struct{}{}
	}
	if n.IsEphemeral() {
		if t.ephemerals[n.Owner] == nil {
			t.ephemerals[n.Owner] = map[string]struct{}{}
		}
		t.ephemerals[n.Owner][path] = struct{}{}
	}
}

// removeNode removes a znode, which must have no children and must not be the root.
func (t *Tree) removeNode(path string, n *Node) {
	delete(t.nodes, path)
	t.dataBytes -= int64(len(path) + len(n.Data))
	parent, name := Split(path)
	delete(t.nodes[parent].children, name)
	if n.IsEphemeral() {
		delete(t.ephemerals[n.Owner], path)
		if len(t.ephemerals[n.Owner]) == 0 {
			delete(t.ephemerals, n.Owner)
		}
	}
}
