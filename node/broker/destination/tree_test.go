package destination_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/destination"
)

// A tree of names and a tree of patterns agree with Matches while values are added and removed.
func TestTreesAgreeWithMatches(t *testing.T) {
	seed := batontest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	path := func(last string, levels ...string) string {
		var p []string
		for range 1 + r.IntN(4) {
			p = append(p, levels[r.IntN(len(levels))])
		}
		if last != "" && r.IntN(3) == 0 {
			p = append(p, last)
		}
		return strings.Join(p, ".")
	}
	var names, patterns destination.Tree[string]
	var allNames, allPatterns []string
	for range 3000 {
		switch n, p := path("", "a", "b", "c", ""), path(">", "a", "b", "*"); r.IntN(6) {
		case 0, 1:
			names.Add(n, n)
			allNames = append(allNames, n)
		case 2, 3:
			patterns.Add(p, p)
			allPatterns = append(allPatterns, p)
		case 4:
			i := slices.Index(allNames, n)
			require.Equal(t, i >= 0, names.Remove(n, n))
			if i >= 0 {
				allNames = slices.Delete(allNames, i, i+1)
			}
		case 5:
			i := slices.Index(allPatterns, p)
			require.Equal(t, i >= 0, patterns.Remove(p, p))
			if i >= 0 {
				allPatterns = slices.Delete(allPatterns, i, i+1)
			}
		}
		n := path("", "a", "b", "c", "")
		p := path(">", "a", "b", "*")
		require.Equal(t, filter(allNames, func(n string) bool {
			return destination.Matches(p, n)
		}), slices.Sorted(names.Matching(p)), p)
		require.Equal(t, filter(allPatterns, func(p string) bool {
			return destination.Matches(p, n)
		}), slices.Sorted(patterns.PatternsMatching(n)), n)
	}
	require.Equal(t, len(allNames), names.Len())
	require.Equal(t, len(allPatterns), patterns.Len())
}

func filter(all []string, f func(string) bool) []string {
	var out []string
	for _, s := range all {
		if f(s) {
			out = append(out, s)
		}
	}
	slices.Sort(out)
	return out
}

// A search may be stopped at any value.
func TestTreeIterationStopsEarly(t *testing.T) {
	var tree destination.Tree[int]
	for i := range 100 {
		tree.Add(fmt.Sprintf("a.%d.b", i), i)
		tree.Add("*.x.b", i)
	}
	for _, pattern := range []string{"a.*.b", ">", "a.>"} {
		n := 0
		for range tree.Matching(pattern) {
			n++
			if n == 3 {
				break
			}
		}
		require.Equal(t, 3, n)
	}
	n := 0
	for range tree.PatternsMatching("y.x.b") {
		n++
		if n == 3 {
			break
		}
	}
	require.Equal(t, 3, n)
}

func FuzzAppend(f *testing.F) {
	for _, s := range []string{"/queue/a", "/queue/a,/topic/b.>", "/temp-queue/x", "/queue/*.b", "/queue/\x00", ",,", "/queue/ü"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, err := destination.Append(nil, text)
		if err != nil {
			require.Empty(t, all)
			return
		}
		require.LessOrEqual(t, len(all), destination.PartsMax)
		for _, d := range all {
			// A valid destination round-trips through its string form.
			again, err := destination.Append(nil, d.String())
			require.NoError(t, err)
			require.Equal(t, []destination.Destination{d}, again)
			require.False(t, destination.Internal(d.Name))
			q, p := destination.SplitLevel(destination.Level(d.Name, 9))
			require.Equal(t, d.Name, q)
			require.Equal(t, uint8(9), p)
			require.True(t, destination.Matches(d.Name, d.Name), "a pattern stands for itself")
		}
	})
}

// BenchmarkTree measures a search among n names. The time must grow more slowly than n.
func BenchmarkTree(b *testing.B) {
	for _, n := range []int{100, 100_000} {
		var names destination.Tree[int]
		for i := range n {
			names.Add(fmt.Sprintf("orders.r%d.c%d", i%100, i), i)
		}
		b.Run(fmt.Sprint("sibling names=", n), func(b *testing.B) {
			for b.Loop() {
				for range names.Matching("orders.*.c17") {
				}
			}
		})
		var patterns destination.Tree[int]
		for i := range n {
			patterns.Add(fmt.Sprintf("orders.*.c%d", i), i)
		}
		b.Run(fmt.Sprint("patterns=", n), func(b *testing.B) {
			for b.Loop() {
				for range patterns.PatternsMatching("orders.r5.c17") {
				}
			}
		})
	}
}
