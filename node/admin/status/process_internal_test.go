package status

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryIsKnownOnEveryPlatform(t *testing.T) {
	require.Greater(t, readProcessStats(t.TempDir()).RSSBytes, uint64(1<<20))
}
