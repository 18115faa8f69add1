package scheduler

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/record"
)

// The catalog answers like a list of its messages, and frees all its memory.
func TestCatalogMatchesAList(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	names := []string{"/queue/q", "/queue/qq", "/topic/q", "/queue/r,/queue/q", ""}
	var c catalog
	stored := map[record.Sequence]catalogItem{}
	for range 20 {
		for range rng.IntN(500) {
			key := dueKey{1 + rng.Int64N(100), c.next + record.Sequence(rng.IntN(9))}
			stored[key.seq] = catalogItem{dueKey: key, to: names[rng.IntN(len(names))]}
			c.add(stored[key.seq])
		}
		ending := names[rng.IntN(len(names))]
		for _, seq := range slices.Sorted(maps.Keys(stored)) {
			if stored[seq].to == ending || rng.IntN(3) == 0 {
				c.remove(seq)
				c.remove(seq)
				delete(stored, seq)
			}
		}

		var alone []record.Sequence
		var all []dueKey
		totals := map[string]Total{}
		for _, seq := range slices.Sorted(maps.Keys(stored)) {
			item := stored[seq]
			if item.to == names[0] {
				alone = append(alone, seq)
			}
			if item.to == names[0] || item.to == names[3] {
				all = append(all, item.dueKey)
				total, found := totals[item.to]
				if !found || item.due < total.Next {
					total.Next = item.due
				}
				totals[item.to] = Total{item.to, total.Count + 1, total.Next}
			}
		}
		require.Equal(t, alone, c.find(Filter{Queue: "q"}))
		require.ElementsMatch(t, slices.Collect(maps.Values(totals)), c.totals(Including("q")))
		slices.SortFunc(all, dueKey.compare)
		after := dueKey{}
		for page := range slices.Chunk(all, 7) {
			require.Equal(t, page, c.earliest(Including("q"), after, 7))
			after = page[len(page)-1]
		}
		require.Empty(t, c.earliest(Including("q"), after, 7))
	}

	const last = "/queue/last" // an earlier target could keep the key of an outdated page
	c.add(catalogItem{dueKey: dueKey{1, c.next}, to: last})
	for seq := range stored {
		c.remove(seq)
	}
	require.Equal(t, entryBytes+pageBytes+targetBytes+len(last)+linkBytes, c.bytes)
}

// A search for one queue reads only the pages of its messages, also after a recurring message has passed through many pages.
func TestCatalogSearchesOnlyThePagesOfAQueue(t *testing.T) {
	var c catalog
	add := func(to string) record.Sequence {
		c.add(catalogItem{dueKey: dueKey{1, c.next}, to: to})
		return c.next - 1
	}
	recurring := add("/queue/q")
	for range 10 {
		for range pageLength {
			add("/queue/other")
		}
		previous := recurring
		recurring = add("/queue/q")
		c.remove(previous)

		_, pages := c.selectTargets(Including("q"))
		require.LessOrEqual(t, len(pages), 2)
		require.Equal(t, []record.Sequence{recurring}, c.find(Filter{Queue: "q"}))
	}
}

// After the deletion of a queue, the first scheduled message can have any sequence number.
func TestCompleteCatalogFollowsAGapInTheSequence(t *testing.T) {
	sc := &Scheduler{}
	sc.catalog.next = 1
	sc.NoteStored(500, &record.Message{})
	sc.NoteApplied()
	require.True(t, sc.catalog.isComplete())
	require.Equal(t, uint64(1), sc.catalog.count)

	sc = &Scheduler{}
	sc.catalog.next, sc.catalog.reported = 1, 400 // the catalog lacks stored messages
	sc.NoteStored(500, &record.Message{})
	sc.NoteApplied()
	require.False(t, sc.catalog.isComplete())
}
