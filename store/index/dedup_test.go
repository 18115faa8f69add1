package index_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// The window spans many pages. With few hashes, most IDs collide.
func TestDeduplicationMatchesModel(t *testing.T) {
	for _, hashes := range []uint32{100, 2000, 1 << 31} {
		t.Run(fmt.Sprint(hashes, " hashes"), func(t *testing.T) {
			index.LimitHashes(t, hashes)
			rng := rand.New(rand.NewPCG(batontest.Seed(t), uint64(hashes)))
			mem := vfstest.NewMem()
			ix := open(t, mem)
			var log logBuilder
			retained := map[string]record.Position{}
			var stored, duplicates uint64
			fill := func(b *record.Batch) {
				for range 1 + rng.IntN(40) {
					at := log.end + record.Position(b.Len())
					n := rng.IntN(2000)
					e := record.Enqueue{Queue: "q", Message: record.Message{DedupID: fmt.Sprint(n, strings.Repeat("-", n%90))}}
					b.Add(record.TypeEnqueue, e.AppendTo)
					if retained[e.Message.DedupID] != 0 {
						duplicates++
					} else {
						retained[e.Message.DedupID] = at
						stored++
					}
					if rng.IntN(100) == 0 {
						below := at - min(at, record.Position(rng.IntN(200_000)>>rng.IntN(2)))
						b.Add(record.TypeForget, record.Forget{Below: below}.AppendTo)
						maps.DeleteFunc(retained, func(_ string, at record.Position) bool { return at < below })
					}
				}
			}

			for step := range 300 {
				raw := log.add(1, fill)
				if rng.IntN(2) == 0 {
					raw = append(raw, log.add(1, fill)...)
				}
				require.NoError(t, ix.Apply(raw, nil))
				switch rng.IntN(60) {
				case 0:
					require.NoError(t, ix.Close())
					ix = open(t, mem)
				case 1:
					mem = mem.Kill()
					ix = open(t, mem)
					require.NoError(t, ix.Apply(log.raw, nil))
				case 2, 3, 4, 5, 6:
					require.NoError(t, ix.Write())
					dump(t, ix) // checks the table against the database
				}
				q, _ := ix.Queue("q")
				want := []uint64{stored, duplicates, uint64(len(retained))}
				require.Equal(t, want, []uint64{q.Depth, q.Duplicates, ix.DedupIDs()}, "step %d", step)
			}
			require.Greater(t, min(stored, duplicates), uint64(500), "the test shows little")
		})
	}
}
