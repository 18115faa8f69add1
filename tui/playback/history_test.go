package playback

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/tuitest"
)

// The history holds two minutes of light snapshots and fewer heavy ones. Shared event arrays count once.
func TestHistoryIsBounded(t *testing.T) {
	shared := make([]adminapi.Event, 2000)
	for _, c := range []struct {
		name   string
		queues int
		own    bool // events
		want   int
	}{
		{"few queues", 2, false, maxSnapshots},
		{"many queues", 1000, false, maxRows / 1001},
		{"very many queues", 20_000, false, minSnapshots},
		{"bursts of late events", 2, true, maxRows / 2003},
	} {
		t.Run(c.name, func(t *testing.T) {
			first := tuitest.Healthy()
			var h history
			queues := make([]data.QueueRow, c.queues)
			for i := range 2 * maxSnapshots {
				s := *first
				s.At = first.At.Add(time.Duration(i) * 250 * time.Millisecond)
				s.Queues = queues
				s.Events, s.EventsTotal = shared, 5000
				if c.own {
					s.Events = slices.Clone(shared)
					s.EventsTotal = uint64(5000 + i)
				}
				h.addSnapshot(&s)
			}
			require.InDelta(t, c.want, len(h.recent), 2, fmt.Sprint(h.rows))
			rows := 0
			for _, e := range h.recent {
				rows += e.rows
			}
			require.Equal(t, rows, h.rows)
		})
	}
}
