package index_test

import (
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
