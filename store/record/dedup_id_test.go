package record_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
)

// No ID can imitate the scoped ID of another user.
func TestScopeDedupIDIsReversible(t *testing.T) {
	for _, user := range []string{"", "shop"} {
		for _, id := range []string{"1", "1\x1f", "1\x1fshop", "\x1f"} {
			gotID, gotUser := record.SplitDedupID(record.ScopeDedupID(id, user))
			require.Equal(t, []string{id, user}, []string{gotID, gotUser})
		}
		require.Empty(t, record.ScopeDedupID("", user))
	}
	require.Equal(t, "1", record.ScopeDedupID("1", ""), "the format without authentication is unchanged")
}
