package index

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// TestPanicLeavesIndexUnchanged checks that a panic in Apply becomes a BatchError and discards the
// batch's changes.
func TestPanicLeavesIndexUnchanged(t *testing.T) {
	ix, err := Open(vfstest.NewMem(), "/index")
	require.NoError(t, err)
	defer ix.Close()
	b := record.NewBatch(100)
	for _, queue := range []string{"a", "b"} {
		b.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: queue}.AppendTo)
		b.Add(record.TypeEnqueue, record.Enqueue{
			Queue:   queue,
			Message: record.Message{ID: "1", DedupID: queue, Deadline: 5},
		}.AppendTo)
	}
	raw := b.Seal(1, 0, 0, time.UnixMicro(1), b.BodyChecksum())
	before, err := ix.Dump()
	require.NoError(t, err)

	blocks := ix.blocks
	ix.blocks = nil
	var bad *BatchError
	require.ErrorAs(t, ix.Apply(raw, nil), &bad)
	require.ErrorIs(t, bad, ErrRecord)
	require.Contains(t, bad.Stack, "applyEnqueue")
	ix.blocks = blocks
	after, err := ix.Dump()
	require.NoError(t, err)
	require.Equal(t, before, after)
	require.NoError(t, ix.Apply(raw, nil))
	q, _ := ix.Queue("b")
	require.EqualValues(t, 1, q.Depth)
}
