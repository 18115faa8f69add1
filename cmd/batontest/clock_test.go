package batontest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAdvanceRequiresSynctestBubble(t *testing.T) {
	require.Panics(t, func() { AdvanceClock(0) })
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		AdvanceClock(time.Hour)
		require.Equal(t, time.Hour, time.Since(start))
	})
}
