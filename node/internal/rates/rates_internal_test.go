package rates

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

var start = time.Unix(1700000000, 0)

func second(n int) time.Time { return start.Add(time.Duration(n) * time.Second) }

func queueRates(r *Tracker, at int, q adminapi.Queue) Counts {
	list := []adminapi.Queue{q}
	r.FillQueues(list, second(at))
	return Counts{uint64(list[0].InRate), uint64(list[0].OutRate)}
}

func TestQueueRatesCoverOnlyTheWindow(t *testing.T) {
	var r Tracker
	require.Zero(t, queueRates(&r, 0, adminapi.Queue{Name: "q", Enqueued: 1000}), "stored totals are not a rate")
	total := Counts{1000, 900}
	run := func(from, to int, perSecond Counts) Counts {
		for s := from; s <= to; s++ {
			total = Counts{total.In + perSecond.In, total.Out + perSecond.Out}
			change := perSecond
			if s == 0 {
				change = total
			}
			r.Record(Sample{
				At:          second(s),
				Enqueued:    map[string]uint64{"q": change.In},
				ResetQueues: s == 0,
				Consumed:    map[string]uint64{"q": perSecond.Out},
			})
		}
		return queueRates(&r, to, adminapi.Queue{Name: "q", Enqueued: total.In, Acked: total.Out})
	}
	require.Equal(t, Counts{100, 50}, run(0, 2, Counts{100, 50}), "the window is not full yet")
	require.Equal(t, Counts{20, 10}, run(3, 60, Counts{20, 10}))
	require.Equal(t, Counts{20, 10}, run(61, 60, Counts{}), "a second request has the same result")
	require.Equal(t, Counts{12, 6}, run(61, 62, Counts{}))
	require.Zero(t, run(63, 65, Counts{}))
	require.Len(t, r.samples, 6)
	require.Equal(t, Counts{2, 0}, queueRates(&r, 65, adminapi.Queue{Name: "purged", Enqueued: 10, Acked: 10}))
	require.Equal(t, Counts{2, 0}, queueRates(&r, 65, adminapi.Queue{Name: "q", Enqueued: 10}), "the queue was created again")
}

func TestQueueTotalsFollowDeletionsAndResets(t *testing.T) {
	var r Tracker
	seven := uint64(7)
	r.Record(Sample{At: second(0), Enqueued: map[string]uint64{"idle": 5, "deleted": seven}, ResetQueues: true})
	r.Record(Sample{At: second(10), Enqueued: map[string]uint64{"deleted": -seven}})
	r.Record(Sample{At: second(20), Enqueued: map[string]uint64{"restored": 3}, ResetQueues: true})
	require.Equal(t, map[string]uint64{"idle": 5}, r.queues)
	r.Record(Sample{At: second(30)})
	require.Equal(t, map[string]uint64{"restored": 3}, r.queues)
}

func TestConnectionRatesIgnoreAReusedID(t *testing.T) {
	var r Tracker
	r.Record(Sample{At: second(10), Connections: map[uint64]Counts{1: {50, 1000}, 2: {50, 0}}})
	list := []adminapi.Connection{
		{ID: 1, Since: second(0), Sent: 100, Delivered: 1000},
		{ID: 2, Since: second(11), Sent: 100},
	}
	r.FillConnections(list, second(15))
	require.Equal(t, []float64{10, 0, 20}, []float64{list[0].SendRate, list[0].ReceiveRate, list[1].SendRate})
}
