package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNormalizeJSON(t *testing.T) {
	type embedded struct {
		Pending int `json:"pending"`
	}
	type item struct {
		embedded
		ClusterID string         `json:"clusterId"`
		Timestamp int64          `json:"timestamp"`
		Next      uint64         `json:"next"` // a log position, not a time
		Took      time.Duration  // no tag
		Headers   map[string]int `json:"headers"`
		Child     *embedded      `json:"child"`
	}
	got, err := normalizeJSON([]item{{embedded{1}, "c", 1500, 1<<63 + 1, 2500 * time.Microsecond, map[string]int{"pending": 2, "userKey": 3}, &embedded{4}}})
	require.NoError(t, err)
	require.Equal(t, `[{"unacknowledged":1,"cluster_id":"c","timestamp":"1970-01-01T00:00:01.500Z","next":9223372036854775809,"took_ms":2.5,`+
		`"headers":{"pending":2,"userKey":3},"child":{"unacknowledged":4}}]`, string(got))
}
