package cluster

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
)

func TestEveryVerbHasAnAction(t *testing.T) {
	var verbs []string
	for _, v := range fault.Verbs() {
		verbs = append(verbs, v.Name)
	}
	require.ElementsMatch(t, verbs, slices.Collect(maps.Keys(actions())))
}
