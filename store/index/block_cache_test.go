package index_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// TestUncachedBlocksMatchCachedBlocks compares an index that must read every block from the
// database with one that has all blocks in memory, under random acknowledgements.
func TestUncachedBlocksMatchCachedBlocks(t *testing.T) {
	seed := batontest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	queues := []string{"a", "b"}
	const depth = 3000

	var l logBuilder
	disk := vfstest.NewMem()
	warm := open(t, vfstest.NewMem())
	cold := open(t, disk)
	var told, same recordingSink
	feed := func(raw []byte) {
		require.NoError(t, warm.Apply(raw, &told))
		require.NoError(t, cold.Apply(raw, &same))
	}
	for _, q := range queues {
		feed(l.add(1, func(b *record.Batch) {
			for range depth {
				put(b, q, string(make([]byte, rng.IntN(50))))
			}
		}))
	}
	at := map[string]map[record.Sequence]record.Position{}
	for _, q := range queues {
		at[q] = positions(t, warm, q)
	}
	for begin := record.Sequence(1); begin < depth; begin += 300 {
		require.NoError(t, cold.Close())
		var err error
		cold, err = index.Open(disk, "/index")
		require.NoError(t, err)
		last := cold
		t.Cleanup(func() { last.Close() })
		next := map[string]record.Sequence{"a": begin, "b": begin}
		feed(l.add(1, func(b *record.Batch) {
			for range 100 {
				q := queues[rng.IntN(2)]
				for range rng.IntN(10) {
					// Choose a message ahead of the acknowledgements, so that it may be in an
					// edited block.
					seq := next[q] + record.Sequence(rng.IntN(20))
					switch rng.IntN(40) {
					case 0:
						b.Add(record.TypeRedeliver, record.Redeliver{
							Queue:    q,
							Messages: []record.Redelivered{{Sequence: seq, Count: 3}},
						}.AppendTo)
					case 1:
						if from, ok := at[q][seq]; ok {
							delete(at[q], seq)
							addMove(&l, b, q, seq, from)
						}
					case 2:
						ack(b, q, seq)
					}
					ack(b, q, next[q])
					next[q] += 1 + record.Sequence(rng.IntN(20)/19)
				}
			}
		}))
		require.True(t, slices.Equal(told.lines, same.lines), "what sinks are told differs from sequence %d on", begin)
		told.lines, same.lines = nil, nil
	}
	require.Equal(t, dump(t, warm), dump(t, cold))
}

// Drafts share memory with published blocks, so a failed batch must not modify that memory.
func TestFailedBatchLeavesIndexUnchanged(t *testing.T) {
	var l logBuilder
	ix := open(t, vfstest.NewMem())
	spared := open(t, vfstest.NewMem())
	feed := func(fill func(*record.Batch)) {
		raw := l.add(1, fill)
		require.NoError(t, ix.Apply(raw, nil))
		require.NoError(t, spared.Apply(raw, nil))
		require.Equal(t, dump(t, spared), dump(t, ix))
	}
	feed(func(b *record.Batch) {
		put(b, "a", "1", "2", "3", "4")
		put(b, "b", "1")
	})
	other := l
	require.ErrorIs(t, ix.Apply(other.add(1, func(b *record.Batch) {
		put(b, "a", "5")
		addMove(&other, b, "a", 2, positions(t, ix, "a")[2])
		put(b, "a", make([]string, 70)...)
		ack(b, "a", 1)
		ack(b, "b", 1)
		b.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: "b"}.AppendTo)
		put(b, "b", "again")
		put(b, "c", "new")
		b.Add(record.TypeAck, func(b []byte) []byte { return b })
	}), nil), index.ErrRecord)
	require.Equal(t, dump(t, spared), dump(t, ix))
	feed(func(b *record.Batch) {
		for _, q := range []string{"c", "b", "a"} {
			put(b, q, make([]string, 80)...)
		}
	})
}

func TestEnqueueAfterTailBlockEviction(t *testing.T) {
	var l logBuilder
	ix := open(t, vfstest.NewMem())
	feed := func(queue string, n int) {
		require.NoError(t, ix.Apply(l.add(1, func(b *record.Batch) { put(b, queue, make([]string, n)...) }), nil))
		require.NoError(t, ix.Write())
	}
	feed("quiet", 1)
	first := positions(t, ix, "quiet")[1]
	for range 20 {
		feed("busy", 64*100)
	}
	feed("quiet", 1)
	require.Len(t, positions(t, ix, "quiet"), 2)
	require.Equal(t, first, positions(t, ix, "quiet")[1])
}

// Expiry looks up every copy of a message. A database iterator would cost more than the rest of its work.
func TestScanOfUnwrittenBlockSkipsDatabase(t *testing.T) {
	var l logBuilder
	ix := open(t, vfstest.NewMem())
	require.NoError(t, ix.Apply(l.add(1, func(b *record.Batch) { put(b, "q", make([]string, 200)...) }), nil))
	require.NoError(t, ix.Write())
	require.NoError(t, ix.Apply(l.add(1, func(b *record.Batch) { ack(b, "q", 1) }), nil))
	allocations := testing.AllocsPerRun(10, func() {
		found, err := ix.Scan("q", 2, 1)
		if err != nil || len(found) != 1 || found[0].Sequence != 2 {
			t.Fatal(found, err)
		}
	})
	require.Less(t, allocations, 15.0)
}
