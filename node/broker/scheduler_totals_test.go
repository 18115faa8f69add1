package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/store/record"
)

func countScheduled(t *testing.T, b *broker.Broker, queue string) (counts map[string]uint64, incomplete bool) {
	t.Helper()
	page, err := b.Admin().Schedules(adminapi.ListSchedules{Queue: queue, Limit: 1})
	require.NoError(t, err)
	counts = map[string]uint64{}
	for _, total := range page.Counts().Destinations {
		counts[total.Destination] += total.Count
	}
	return counts, page.Counts().Incomplete
}

func TestScheduleRequestsReadOnlyTheirOwnMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 600
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		for range many {
			c.scheduleMessage(t, "many", "x", deliverytime.Plan{Delay: 3_600_000})
		}
		c.scheduleMessage(t, "few", "once", deliverytime.Plan{Delay: 1000})
		c.scheduleMessage(t, "few", "recurs", deliverytime.Plan{Delay: 1000, Period: 1000, Repeat: deliverytime.Forever})
		c.scheduleMessage(t, "few", "late", deliverytime.Plan{Delay: 7_200_000})
		c.post(t, "/queue/none", "x", "")
		wantCounts := func(queue string, want map[string]uint64) {
			t.Helper()
			counts, incomplete := countScheduled(t, b, queue)
			require.False(t, incomplete)
			require.Equal(t, want, counts)
		}
		wantCounts("", map[string]uint64{"/queue/many": many, "/queue/few": 3})
		require.Less(t, log.Reads(), 10)

		// A new leader reads each message once.
		b.Close()
		b = log.Broker(t)
		synctest.Sleep(2500 * time.Millisecond)
		wantCounts("", map[string]uint64{"/queue/many": many, "/queue/few": 2})
		synctest.Sleep(2 * time.Second)
		before := log.Reads()
		wantCounts("few", map[string]uint64{"/queue/few": 2})
		wantCounts("none", map[string]uint64{})
		require.ErrorContains(t, b.Admin().DeleteQueue(t.Context(), "few"), "has a scheduled message")
		require.NotContains(t, fmt.Sprint(b.Admin().DeleteQueue(t.Context(), "none")), "scheduled")
		page, err := b.Admin().Schedules(adminapi.ListSchedules{Queue: "few", Limit: 10})
		require.NoError(t, err)
		for filter, want := range map[adminapi.ScheduleFilter]int{{ID: page.Schedules[1].ID}: 1, {Queue: "many"}: many} {
			removed, err := b.Admin().RemoveSchedules(t.Context(), filter)
			require.NoError(t, err)
			require.Equal(t, want, removed)
		}
		wantCounts("", map[string]uint64{"/queue/few": 1})
		require.Less(t, log.Reads()-before, 20)
	})
}

// Long destination lists fill the memory for the counts. Requests then still find each message.
func TestSchedulesBeyondTheCountedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		c := attach(t, b)
		var list strings.Builder
		for i := range 60 {
			fmt.Fprintf(&list, "/topic/%0900d,", i)
		}
		for i := range 1300 {
			to := destinations(t, fmt.Sprint(list.String(), "/topic/t", i))
			require.NoError(t, c.sess.Schedules.Send(to, record.Message{}, deliverytime.Plan{Delay: 1000}, "", ""))
			require.NoError(t, c.sess.Drain())
		}
		c.scheduleMessage(t, "q", "1", deliverytime.Plan{Delay: 2000})
		c.scheduleMessage(t, "q", "2", deliverytime.Plan{Delay: 2000})
		_, incomplete := countScheduled(t, b, "q")
		require.True(t, incomplete)
		require.ErrorContains(t, b.Admin().DeleteQueue(t.Context(), "q"), "has a scheduled message")
		removed, err := b.Admin().RemoveSchedules(t.Context(), adminapi.ScheduleFilter{Queue: "q"})
		require.NoError(t, err)
		require.Equal(t, 2, removed)
	})
}
