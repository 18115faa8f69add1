package index_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/vfs/vfstest"
)

func TestQueueSnapshotIgnoresLaterChanges(t *testing.T) {
	var l logBuilder
	ix := open(t, vfstest.NewMem())
	apply := func(fill func(b *record.Batch)) { require.NoError(t, ix.Apply(l.add(1, fill), nil)) }
	names := []string{"idle", "changed", "deleted", "recreated"}
	apply(func(b *record.Batch) {
		for _, name := range names {
			put(b, name, "x")
		}
	})
	want := ix.Queues()
	snapshot := ix.SnapshotQueues()
	defer snapshot.Release()
	apply(func(b *record.Batch) {
		for _, name := range names[2:] {
			ack(b, name, 1)
			b.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: name}.AppendTo)
		}
	})
	for range 2 {
		apply(func(b *record.Batch) {
			put(b, "changed", "y")
			put(b, "recreated", "y")
			put(b, "new", "y")
		})
	}
	for _, q := range want {
		got, ok := snapshot.Queue(q.Name)
		require.True(t, ok, q.Name)
		require.Equal(t, q, got)
	}
	_, ok := snapshot.Queue("new")
	require.False(t, ok)
	require.Subset(t, snapshot.FindNames(func(string) bool { return true }), names)
	require.Equal(t, []string{"deleted"}, snapshot.FindNames(func(name string) bool { return name == "deleted" }))
}
