package logsummary_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/logsummary"
)

func TestLaterEventsAreSummarized(t *testing.T) {
	var lines [][]any
	l := logsummary.New("queue", func(fields ...any) { lines = append(lines, fields) })
	for _, reason := range []string{"a", "b", "c"} {
		l.Add("q", reason)
	}
	l.Flush()
	require.Equal(t, [][]any{{"queue", "q", "count", 1, "cause", "a"}, {"queue", "q", "count", 2, "cause", "c"}}, lines)
}
