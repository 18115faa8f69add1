package broker_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/store/index"
	"baton/store/record"
)

// slowIndex delays the result of one lookup of the schedule by a second, once it is armed.
type slowIndex struct {
	broker.Index
	armed atomic.Bool
}

func (ix *slowIndex) Queue(name string) (index.QueueInfo, bool) {
	info, ok := ix.Index.Queue(name)
	if name == destination.Schedule && ix.armed.CompareAndSwap(true, false) {
		batontest.AdvanceClock(time.Second)
	}
	return info, ok
}

// Each occurrence of a recurring message has a new sequence number. The message can therefore leave
// the range that the removal is searching.
func TestRemoveScheduleThatFiresDuringTheSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		ix := &slowIndex{Index: log}
		b := log.Broker(t, func(c *broker.Config) { c.Index = func() broker.Index { return ix } })
		c := attach(t, b)
		m := record.Message{Priority: 4, Body: []byte("tick")}
		require.NoError(t, c.sess.Schedules.Send(queueNamed("q"), m, deliverytime.Plan{Period: 300, Repeat: deliverytime.Forever}, "", ""))
		require.NoError(t, c.sess.Flush())
		synctest.Wait()

		ix.armed.Store(true)
		removed, err := b.Admin().RemoveSchedules(t.Context(), adminapi.ScheduleFilter{Queue: "q"})
		require.NoError(t, err)
		require.False(t, ix.armed.Load(), "the search was delayed")
		require.Equal(t, 1, removed)
		depth := log.Depth("q")
		synctest.Sleep(time.Minute)
		require.Equal(t, depth, log.Depth("q"))
	})
}
