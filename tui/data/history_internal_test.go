package data

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLogSpanFollowsOnlyLargeChangesOfTheRate(t *testing.T) {
	var span logSpan
	span.observe(1000)
	for _, rate := range []float64{1500, 0, -1, 700, 1900} {
		for range 100 {
			span.observe(rate)
			require.InDelta(t, 5000, span.bytes, 0)
		}
	}
	for range 100 {
		span.observe(100_000)
	}
	require.InEpsilon(t, 500_000, span.bytes, 0.5)
}
