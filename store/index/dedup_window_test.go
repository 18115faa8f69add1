package index_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// However wide the fan-out is, an ID is retained until it has enough newer IDs or message bytes. The IDs
// still retain no more log than the window allows.
func TestDedupWindowIgnoresFanOut(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	for limit, x := range map[index.DedupLimit]struct {
		window     index.DedupWindow
		body, kept int
	}{
		index.ByCount: {index.DedupWindow{Count: 50, Bytes: 32 << 10}, 10, 50},
		index.ByBytes: {index.DedupWindow{Count: 1000, Bytes: 32 << 10}, 450, 32},
	} {
		ix := open(t, vfstest.NewMem())
		moves := 0
		early := index.DedupLimit(0)
		x.window.Since = time.UnixMilli(0)
		var log logBuilder
		send := func(id, copies int) {
			require.NoError(t, ix.Apply(log.add(1, func(b *record.Batch) {
				b.AddSharedBody(record.Message{DedupID: fmt.Sprint(id), Body: make([]byte, x.body)})
				for i := range copies {
					b.AddReference(record.Reference{Queue: fmt.Sprint("q", i)})
				}
			}), nil))
		}
		for id := range 300 {
			step, err := ix.NextDedupStep(x.window, 4096)
			require.NoError(t, err)
			before := log.end
			send(id, 1+rng.IntN(200)) // arrives between the step and its batch
			require.NoError(t, ix.Apply(log.add(1, func(b *record.Batch) {
				b.Add(record.TypeForget, record.Forget{Below: step.Below}.AppendTo)
				for _, m := range step.Moves {
					b.Add(record.TypeMoveID, m.AppendTo)
				}
			}), nil))
			moves += len(step.Moves)
			early = max(early, step.Early)
			oldest, _, err := ix.OldestDedupID()
			require.NoError(t, err)
			require.LessOrEqual(t, before, oldest+x.window.Bytes)
			require.LessOrEqual(t, ix.DedupIDs(), uint64(2*x.kept+2))
			if id%10 == 0 {
				enqueued := ix.Totals().Enqueued
				send(max(id-x.kept+5, 0), 1)
				require.Equal(t, enqueued, ix.Totals().Enqueued, "the resend after ID %d was stored", id)
			}
		}
		require.Positive(t, moves)
		require.Equal(t, limit, early)
	}
}

// sendIDs applies one batch for each ID, and returns the end of each. The time of a batch is its position.
func sendIDs(t *testing.T, ix *index.Index, log *logBuilder, ids ...string) (ends []record.Position) {
	for _, id := range ids {
		e := record.Enqueue{Queue: "q", Message: record.Message{DedupID: id, Body: make([]byte, 1000)}}
		require.NoError(t, ix.Apply(log.add(1, func(b *record.Batch) { b.Add(record.TypeEnqueue, e.AppendTo) }), nil))
		ends = append(ends, log.end)
	}
	return ends
}

func TestDedupStepExpiresOnlyTheIDsBeyondALimit(t *testing.T) {
	const size = 1200 // upper bound for a batch
	for name, test := range map[string]struct {
		edit  func(w *index.DedupWindow, ends []record.Position)
		limit int
		kept  string
		moves int
	}{
		"within the window": {kept: "abcde", edit: func(*index.DedupWindow, []record.Position) {}},
		"age": {kept: "bcde", edit: func(w *index.DedupWindow, ends []record.Position) {
			w.Since = time.UnixMilli(int64(ends[0]))
		}},
		"count":      {kept: "bcde", edit: func(w *index.DedupWindow, _ []record.Position) { w.Count = 4 }},
		"bytes":      {kept: "bcde", edit: func(w *index.DedupWindow, _ []record.Position) { w.Bytes = 5 * size }},
		"move":       {kept: "abcde", moves: 2, edit: func(w *index.DedupWindow, ends []record.Position) { w.MoveBelow = ends[1] }},
		"step limit": {kept: "cde", limit: 2, edit: func(w *index.DedupWindow, _ []record.Position) { w.Count = 1 }},
	} {
		t.Run(name, func(t *testing.T) {
			ix := open(t, vfstest.NewMem())
			var log logBuilder
			ends := sendIDs(t, ix, &log, "a", "b", "c")
			require.NoError(t, ix.Write())
			ends = append(ends, sendIDs(t, ix, &log, "d", "e")...)
			sendIDs(t, ix, &log, "e") // a duplicate does not count as a newer ID
			window := index.DedupWindow{Since: time.UnixMilli(0), Count: 100, Bytes: 7 * size}
			test.edit(&window, ends)
			step, err := ix.NextDedupStep(window, cmp.Or(test.limit, 100))
			require.NoError(t, err)
			require.Len(t, step.Moves, test.moves)
			require.NoError(t, ix.Apply(log.add(1, func(b *record.Batch) {
				b.Add(record.TypeForget, record.Forget{Below: step.Below}.AppendTo)
				for _, m := range step.Moves {
					b.Add(record.TypeMoveID, m.AppendTo)
				}
			}), nil))
			require.NoError(t, ix.Write())

			require.EqualValues(t, len(test.kept), ix.DedupIDs())
			kept := ""
			for _, id := range []string{"a", "b", "c", "d", "e"} {
				enqueued := ix.Totals().Enqueued
				sendIDs(t, ix, &log, id)
				if ix.Totals().Enqueued == enqueued {
					kept += id
				}
			}
			require.Equal(t, test.kept, kept)
		})
	}
}

// The oldest ID limits the trim, so the scan must end at the first one.
func TestOldestDedupIDIsTheFirstWrittenOne(t *testing.T) {
	ix := open(t, vfstest.NewMem())
	var log logBuilder
	ends := sendIDs(t, ix, &log, "a", "b")
	require.NoError(t, ix.Write())
	sendIDs(t, ix, &log, "c")
	oldest, found, err := ix.OldestDedupID()
	require.NoError(t, err)
	require.True(t, found)
	require.Less(t, oldest, ends[0])
}
