package index

import (
	"fmt"
	"hash/maphash"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
)

// TestFilter checks that the Bloom filter has no false negatives and few false positives.
func TestFilter(t *testing.T) {
	f := idFilter{seed: maphash.MakeSeed()}
	key := func(i int) string { return fmt.Sprint("producer-1-", i) }
	const n = 3*generationIDs + 100
	for i := range n {
		require.False(t, i == 0 && f.mayContain(key(i)), "an empty one has nothing")
		f.add(key(i), record.Position(100+i))
	}
	wrong := 0
	for i := range n {
		require.True(t, f.mayContain(key(i)), i)
		if f.mayContain(key(n + i)) {
			wrong++
		}
	}
	require.Less(t, wrong, n/50)
	require.Len(t, f.generations, 4)
	for _, below := range []int{0, generationIDs - 1, generationIDs, generationIDs + 1, 3 * generationIDs, n} {
		f.dropBelow(record.Position(100 + below))
		for i := below; i < n; i += 7 {
			require.True(t, f.mayContain(key(i)), "%d after a drop below %d", i, below)
		}
	}
	require.Empty(t, f.generations, "what is forgotten costs nothing")
	f.add(key(1), 5)
	require.True(t, f.mayContain(key(1)))
}
