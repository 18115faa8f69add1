package record_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
)

// No ID can imitate the scoped ID of another user or destination.
func TestScopeDedupIDSeparatesSends(t *testing.T) {
	seen := map[string]bool{}
	long := "/queue/" + strings.Repeat("x", 70000)
	for _, user := range []string{"", "shop"} {
		for _, to := range []string{"/queue/a", "/topic/a", "/temp-queue/\x1fshop\x1e/queue/a", long, long + "y"} {
			for _, id := range []string{"1", "1\x1f", "1\x1fshop", "\x1f", "1\x1f\x1e/temp-queue/"} {
				m := record.Message{DedupID: record.ScopeDedupID(id, user, to)}
				require.False(t, seen[m.DedupID])
				seen[m.DedupID] = true
				require.True(t, m.Deduplicates())
				require.Less(t, len(m.DedupID), 200)
				gotID, gotUser, _ := record.SplitDedupID(m.DedupID)
				require.Equal(t, []string{id, user}, []string{gotID, gotUser})

				m.DedupID = record.CheckedDedupID(m.DedupID)
				require.False(t, m.Deduplicates())
				gotID, _, _ = record.SplitDedupID(m.DedupID)
				require.Equal(t, id, gotID)
			}
			require.Empty(t, record.ScopeDedupID("", user, to))
		}
	}
}
