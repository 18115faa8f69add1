package shovel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/client/openwireclient"
)

func TestTargetQueue(t *testing.T) {
	for from, want := range map[string]string{
		"orders":         "orders",
		"P.g.vt.>":       "P.g.vt.>",
		"DLQ.P.g.vt.>":   "DLQ.P.g.vt.>",
		"P.g.vt.*.DLQ":   "P.g.vt.*.DLQ",
		"P.g.vt.*.>.DLQ": "P.g.vt._._.DLQ",
	} {
		require.Equal(t, want, targetQueue(from))
	}
}

func TestUncountableBacklogs(t *testing.T) {
	virtual := []string{"VirtualTopic.orders"}
	for _, x := range []struct {
		catalog  catalog
		selected string
		places   int
	}{
		{catalog{}, ">", 0},
		{catalog{topics: []string{"news"}}, ">", 1},
		{catalog{topics: virtual}, ">", 2},
		{catalog{topics: virtual, complete: true}, ">", 1},
		{catalog{topics: virtual}, "Consumer.>", 1},
		{catalog{topics: virtual}, "Consumer.A.VirtualTopic.>", 0},
		{catalog{topics: virtual}, "orders.>", 0},
		{catalog{topics: []string{"vt.a"}, queues: []string{"P.g.vt.a"}}, ">", 2},
		{catalog{topics: []string{"new"}, queues: []string{"orders.new"}}, "orders.>", 0},
		{catalog{topics: []string{"news"}, unsubscribed: []string{"news"}}, ">", 0},
		{catalog{topics: virtual, unsubscribed: virtual}, ">", 1},
		{
			catalog{
				topics:       virtual,
				unsubscribed: virtual,
				probes:       map[string]probeResult{virtual[0]: {queues: []string{"Consumer.A.VirtualTopic.>"}}},
			},
			">",
			0,
		},
		{catalog{topics: []string{"vt.a"}, probes: map[string]probeResult{"vt.a": {refused: true}}}, ">", 2},
	} {
		require.Len(t, uncountableBacklogs(x.catalog, []string{x.selected}), x.places, x)
	}
}

func TestRefusedScheduleFailsAMigrationOfAllQueues(t *testing.T) {
	var all, named Backlog
	all.addRefusedSchedule([]string{">"}, openwireclient.ErrRefused)
	require.Len(t, all.Left, 1)
	named.addRefusedSchedule([]string{"orders"}, openwireclient.ErrRefused)
	require.Empty(t, named.Left)
	require.Len(t, named.Unchecked, 1)
}
