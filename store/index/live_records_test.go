package index_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// TestLiveRecordCountsSurviveRestart checks that an empty span survives a restart. Otherwise its later
// records would keep the previous segment from being trimmed.
func TestLiveRecordCountsSurviveRestart(t *testing.T) {
	mem := vfstest.NewMem()
	ix := open(t, mem)
	var l logBuilder
	apply := func(fill func(b *record.Batch)) { require.NoError(t, ix.Apply(l.add(1, fill), nil)) }
	apply(func(b *record.Batch) { put(b, "q", "one") })
	second := l.end
	ix.StartSegment()
	apply(func(b *record.Batch) { ack(b, "q", 1) })
	require.NoError(t, ix.Close())
	ix = open(t, mem)
	apply(func(b *record.Batch) { put(b, "q", "two") })
	oldest, live := ix.OldestLive()
	require.True(t, live)
	require.Equal(t, second, oldest)

	ix.StartSegment()
	third := l.end
	apply(func(b *record.Batch) {
		ack(b, "q", 2)
		put(b, "q", "three")
	})
	require.NoError(t, ix.ForgetBelow(third))
	dump(t, ix) // dump also verifies the span counters
	oldest, _ = ix.OldestLive()
	require.Equal(t, third, oldest)
	require.NoError(t, ix.Close())
	dump(t, open(t, mem))
}
