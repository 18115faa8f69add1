package progressrecord

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
	"baton/store/vfs"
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
