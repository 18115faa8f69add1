package load

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

func TestProducersSendTogetherAtVaryingPhases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 40 * time.Millisecond
		l := &Load{cfg: Config{Producers: 4, Window: 1}}
		l.SetRate(100)
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		var sends [2][]time.Duration
		var producers sync.WaitGroup
		for i := range sends {
			producers.Go(func() {
				l.sendAtRate(ctx, l.rate.Load(), func() {
					sends[i] = append(sends[i], time.Since(began))
					if i == 1 && len(sends[i]) == 1 {
						batontest.AdvanceClock(1013 * time.Millisecond) // a failover stalls this producer
					}
				})
			})
		}
		producers.Wait()
		require.InDelta(t, 250, len(sends[0]), 1)
		require.InDelta(t, 225, len(sends[1]), 2)
		require.Subset(t, sends[0], sends[1][2:])

		phases := map[int64]bool{}
		for _, at := range sends[0] {
			phases[(at % interval).Milliseconds()] = true
		}
		require.GreaterOrEqual(t, len(phases), 18)
	})
}
