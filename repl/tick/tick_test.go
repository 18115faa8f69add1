package tick_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/tick"
)

func TestNextEndsAtAMultipleOfThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the fake clock starts at a full second
		require.Equal(t, time.Second, tick.Next(time.Second))
		synctest.Sleep(930 * time.Millisecond)
		require.Equal(t, 70*time.Millisecond, tick.Next(100*time.Millisecond))
		require.Equal(t, 70*time.Millisecond, tick.Next(time.Second))
		require.Equal(t, 20*time.Millisecond, tick.Next(50*time.Millisecond))
	})
}
