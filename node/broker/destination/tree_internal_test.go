package destination

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSearchSkipsUnrelatedNames(t *testing.T) {
	var tree Tree[string]
	names := []string{"app.q7.out"}
	for i := range 1000 {
		names = append(names, fmt.Sprintf("app.q%d.in", i), fmt.Sprintf("tenant%d.orders", i), fmt.Sprintf("other.q%d.in", i))
	}
	for _, name := range names {
		tree.Add(name, name)
	}
	for pattern, matches := range map[string]int{
		"app.*.out":    1,
		"*.*.out":      1,
		"*.q7.>":       3,
		"*.refunds":    0,
		"tenant7.*.in": 0,
		"app.q7.*":     2,
	} {
		found := 0
		s := tree.newSearch(pattern, func(string) bool {
			found++
			return true
		})
		s.visit(&tree.root)
		require.Equal(t, matches, found, pattern)
		require.Less(t, s.visited, 10, pattern)
	}
	for _, name := range names {
		require.True(t, tree.Remove(name, name))
	}
	require.Empty(t, tree.byLabel)
	require.Empty(t, tree.root.children)
}
