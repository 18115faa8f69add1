package batontest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSampleKeepsAllCasesOnlyForLongTests(t *testing.T) {
	list := []int{1, 2, 3}
	named := map[string]int{"a": 1, "b": 2, "c": 3}
	t.Setenv("BATON_TESTS", "")
	require.Equal(t, []int{1, 3}, Sample(list, 2))
	require.Equal(t, map[string]int{"a": 1, "c": 3}, SampleMap(named, 2))

	t.Setenv("BATON_TESTS", "all")
	Long(t, "needs the long tests, which -short disables")
	require.Equal(t, list, Sample(list, 2))
	require.Equal(t, named, SampleMap(named, 2))
}
