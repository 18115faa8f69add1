package tree_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/zkclient/devserver/tree"
	"baton/zkclient/devserver/wire"
)

// picture returns the observable state of a tree.
func picture(t *tree.Tree) map[string]string {
	all := map[string]string{"": fmt.Sprint(t.Len(), t.DataBytes(), t.NumEphemerals(), t.Ephemerals(7), t.Ephemerals(8))}
	walk(t, tree.Root, func(path string, n *tree.Node) {
		all[path] = fmt.Sprintf("%q %v %v %d %+v %v", n.Data, n.ACL, n.Owner, n.Creates, n.Stat(), n.Children())
	})
	return all
}

// walk visits a znode and its descendants, parents first.
func walk(t *tree.Tree, path string, see func(string, *tree.Node)) {
	n := t.Get(path)
	see(path, n)
	for _, name := range n.Children() {
		walk(t, strings.TrimSuffix(path, "/")+"/"+name, see)
	}
}

func seed(t *testing.T) *rand.Rand {
	n := batontest.Seed(t)
	return rand.New(rand.NewPCG(n, 0))
}

func randomChange(r *rand.Rand) tree.Change {
	path := ""
	for range 1 + r.IntN(3) {
		path += "/" + string(rune('a'+r.IntN(3)))
	}
	owners := []int64{0, 0, 0, 7, 8}
	return tree.Change{
		Kind:  tree.Kind(1 + r.IntN(4)),
		Path:  path,
		Data:  make([]byte, r.IntN(5)),
		Owner: owners[r.IntN(len(owners))],
		ACL:   []wire.ACL{{Perms: r.Int32N(32), Scheme: "world", ID: "anyone"}},
	}
}

// TestUndoAndReplay makes random changes in random transactions, half of which
// are undone. An undone one must leave no trace, and the rest, replayed on an
// empty tree or restored from a snapshot, must give the same tree.
func TestUndoAndReplay(t *testing.T) {
	r := seed(t)
	subject := tree.New()
	replayed := tree.New()
	applied := 0
	for zxid := int64(1); zxid < 400; zxid++ {
		before := picture(subject)
		var undo []func()
		var made []tree.Change
		for range 1 + r.IntN(5) {
			c := randomChange(r)
			u, err := subject.Apply(c, zxid, 1000+zxid)
			if err != nil {
				require.ErrorIs(t, err, tree.ErrInapplicable)
				continue
			}
			undo = append(undo, u)
			made = append(made, c)
		}
		if r.IntN(2) == 0 {
			for _, u := range slices.Backward(undo) {
				u()
			}
			require.Equal(t, before, picture(subject))
			continue
		}
		for _, c := range made {
			_, err := replayed.Apply(c, zxid, 1000+zxid)
			require.NoError(t, err)
			applied++
		}
	}
	require.Greater(t, applied, 50)
	require.Equal(t, picture(subject), picture(replayed))
	restored := tree.New()
	walk(subject, tree.Root, func(path string, n *tree.Node) {
		copied := &tree.Node{
			Data:     n.Data,
			ACL:      n.ACL,
			Owner:    n.Owner,
			Czxid:    n.Czxid,
			Mzxid:    n.Mzxid,
			Pzxid:    n.Pzxid,
			Ctime:    n.Ctime,
			Mtime:    n.Mtime,
			Version:  n.Version,
			Aversion: n.Aversion,
			Creates:  n.Creates,
		}
		require.NoError(t, restored.Restore(path, copied))
	})
	require.Equal(t, picture(subject), picture(restored))
}

func TestRestoreRejectsInconsistentNodes(t *testing.T) {
	for _, path := range []string{"/a/b", "a", "/a/", ""} {
		require.ErrorIs(t, tree.New().Restore(path, &tree.Node{}), tree.ErrInapplicable, path)
	}
	twice := tree.New()
	require.NoError(t, twice.Restore("/a", &tree.Node{}))
	require.ErrorIs(t, twice.Restore("/a", &tree.Node{}), tree.ErrInapplicable)
}

func FuzzValidPath(f *testing.F) {
	for _, path := range []string{"/", "", "/a", "/a/", "//", "/a/./b", "/..", "/\xff", "/é", "/😀"} {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, path string) {
		if !tree.ValidPath(path) || path == tree.Root {
			return
		}
		parent, name := tree.Split(path)
		require.True(t, tree.ValidPath(parent))
		require.NotEmpty(t, name)
		require.True(t, tree.ValidPath("/"+name))
	})
}
