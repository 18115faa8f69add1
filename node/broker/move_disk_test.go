package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/store/space"
)

func TestMoveWaitsForDiskSpace(t *testing.T) {
	for name, c := range map[string]struct {
		shortage, wait time.Duration
		moved          int
		reason         string
	}{
		"compaction frees space": {shortage: 5 * time.Second, wait: 5 * time.Second, moved: 3, reason: "^$"},
		"the disk stays full":    {shortage: time.Hour, wait: 30 * time.Second, reason: "space is short on the volume"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fullFrom := time.Now().Add(time.Minute)
				disk := func() space.State {
					elapsed := time.Since(fullFrom)
					if elapsed >= 0 && elapsed < c.shortage {
						return space.State{Segment: 1 << 20, Log: 1 << 30}
					}
					return space.State{Segment: 1 << 20, Free: 1 << 30}
				}
				log := brokertest.NewLog()
				b := log.Broker(t, func(cfg *broker.Config) { cfg.Space = disk })
				for _, body := range []string{"a", "b", "c"} {
					put(t, b, "q", 4, body)
				}
				time.AfterFunc(time.Minute+c.shortage, b.CheckDisk)
				synctest.Sleep(time.Minute)
				b.CheckDisk()

				progress, err := b.Admin().Move(t.Context(), "q", "r", nil, nil)
				require.NoError(t, err)
				require.Equal(t, []int{3 - c.moved, c.moved}, []int{log.Depth("q"), log.Depth("r")})
				require.Regexp(t, c.reason, progress.Reason)
				require.WithinDuration(t, fullFrom.Add(c.wait), time.Now(), time.Second)
			})
		})
	}
}
