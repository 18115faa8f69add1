package clocktest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAdvanceRequiresSynctestBubble(t *testing.T) {
	require.Panics(t, func() { Advance(0) })
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		Advance(time.Hour)
		require.Equal(t, time.Hour, time.Since(start))
	})
}
