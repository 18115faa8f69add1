package inspection

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/store"
)

func TestDamageIsKeptUntilClearedAndInspected(t *testing.T) {
	dir := store.Config{Dir: t.TempDir()}
	s, err := store.Open(dir)
	require.NoError(t, err)
	defer s.Close()
	logs := New(s, dir)
	logs.SetDamage("first")
	logs.SetDamage("second")
	require.Equal(t, "first", logs.Describe().Corruption)
	require.False(t, logs.Describe().Surveyed)

	logs.SetDamage("")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	logs.Run(ctx, noRecovery) // returns after one inspection
	require.Empty(t, logs.Describe().Corruption)
	require.True(t, logs.Describe().Surveyed)
}

func noRecovery(uint64) (r adminapi.ForcedRecovery, found bool) { return r, false }
