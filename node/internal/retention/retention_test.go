package retention

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
)

func TestRetainFrom(t *testing.T) {
	for name, c := range map[string]struct {
		leading          bool
		need, free, want record.Position
	}{
		"a follower keeps spare segments":      {false, 0, 1000, 980},
		"a short log is kept":                  {false, 0, 15, 0},
		"a leader keeps what a follower needs": {true, 950, 1000, 950},
		"a leader keeps at most RetainBytes":   {true, 0, 1000, 900},
		"a leader keeps what a queue needs":    {true, 2000, 1000, 1000},
	} {
		trimmer := New(Config{
			SegmentSize:         10,
			RetainBytes:         100,
			MinFollowerPosition: func() (record.Position, bool) { return c.need, c.leading },
		})
		require.Equal(t, c.want, trimmer.retainFrom(c.free), name)
	}
}
