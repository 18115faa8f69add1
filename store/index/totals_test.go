package index_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// compareTotals checks the incrementally maintained totals against the queues.
func compareTotals(t *testing.T, ix *index.Index, where string) {
	t.Helper()
	var want index.Counters
	for _, q := range ix.Queues() {
		want = index.Counters{Enqueued: want.Enqueued + q.Enqueued, Acked: want.Acked + q.Acked}
	}
	require.Equal(t, want, ix.Totals(), where)
}

func TestQueueChangesOmitIdleQueues(t *testing.T) {
	var l logBuilder
	ix := open(t, vfstest.NewMem())
	apply := func(fill func(b *record.Batch)) { require.NoError(t, ix.Apply(l.add(1, fill), nil)) }
	enqueued := map[string]uint64{}
	take := func(wantChanges int, wantFirst bool) {
		t.Helper()
		changes, first := ix.TakeQueueChanges()
		require.Len(t, changes, wantChanges)
		require.Equal(t, wantFirst, first)
		for _, c := range changes {
			enqueued[c.Name] += c.Enqueued
		}
		for name, n := range enqueued {
			q, _ := ix.Queue(name)
			require.Equal(t, q.Enqueued, n, name)
		}
		compareTotals(t, ix, "")
	}
	deleteQueue := func(b *record.Batch, name string) {
		ack(b, name, 1)
		b.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: name}.AppendTo)
	}
	apply(func(b *record.Batch) {
		for i := range 100 {
			put(b, fmt.Sprint("q", i), "x")
		}
	})
	take(100, true)
	take(0, false)
	apply(func(b *record.Batch) { put(b, "q0", "x") })
	apply(func(b *record.Batch) {
		put(b, "q0", "x")
		deleteQueue(b, "q1")
	})
	take(2, false)
	apply(func(b *record.Batch) {
		deleteQueue(b, "q2")
		deleteQueue(b, "q3")
		put(b, "q3", "x", "y")
	})
	apply(func(b *record.Batch) { put(b, "q2", "x", "y", "z") })
	take(3, false)
}
