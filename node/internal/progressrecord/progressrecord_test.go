package progressrecord

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/znode"
	"baton/repl/election"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/zkclient/group"
)

type disconnected struct{ Group }

func (disconnected) Snapshot() group.Snapshot { return group.Snapshot{} }

func TestLocalCopyAppliesOnlyToItsCluster(t *testing.T) {
	file := File{FS: vfs.OS{}, Dir: t.TempDir()}
	load := func(cluster string) *Record {
		return Load(Config{File: file, Group: disconnected{}, ClusterID: func() string { return cluster }})
	}
	flushed := election.Progress{"n1": {Incarnation: "a", End: record.LogEnd{Epoch: 1, Position: 100}}}
	r := load("c")
	_, changed := r.Merge(flushed)
	require.True(t, changed)
	r.Save(t.Context())

	known, _ := load("c").Merge(nil)
	require.Equal(t, flushed, known)
	known, _ = load("other").Merge(nil)
	require.Empty(t, known)
}

func TestLocalCopyIsSavedEveryTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := File{FS: vfstest.NewMem(), Dir: "/"}
		r := Load(Config{File: file, Group: disconnected{}, ClusterID: func() string { return "c" }})
		go r.Run(t.Context())
		for _, position := range []record.Position{100, 200} {
			flushed := election.Progress{"n1": {Incarnation: "a", End: record.LogEnd{Epoch: 1, Position: position}}}
			r.Merge(flushed)
			synctest.Sleep(2 * time.Second)
			require.Equal(t, flushed, znode.ProgressOf(file.Read()))
		}
	})
}
