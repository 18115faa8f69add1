package index_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/vfs/vfstest"
)

func TestSendAfterADeletionInTheSameBatchCreatesTheQueue(t *testing.T) {
	disk := vfstest.NewMem()
	ix := open(t, disk)
	var log logBuilder
	require.NoError(t, ix.Apply(log.add(1, func(b *record.Batch) { put(b, "q", "old") }), nil))
	sink := &recordingSink{}
	require.NoError(t, ix.Apply(log.add(1, func(b *record.Batch) {
		ack(b, "q", 1)
		b.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: "q"}.AppendTo)
		put(b, "q", "new")
		ack(b, "q", 1) // a late acknowledgement for the deleted queue
		counts := []record.Redelivered{{Sequence: 1, Count: 5}, {Sequence: 2, Count: 3}}
		b.Add(record.TypeRedeliver, record.Redeliver{Queue: "q", Messages: counts}.AppendTo)
	}), sink))
	require.Equal(t, []string{"-q [1]", "xq", "+q/2 new", "<q [{2 3}]"}, sink.lines)

	require.NoError(t, ix.Write())
	require.NoError(t, ix.Close())
	entries, err := open(t, disk).Scan("q", 0, 10)
	require.NoError(t, err)
	require.Len(t, entries, 1)
	require.EqualValues(t, 2, entries[0].Sequence)
}
