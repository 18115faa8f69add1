package broker_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/store/record"
)

// brokerWithSchedules returns a broker with one message scheduled for each element of queues. Message i has the ID "m<i>".
func brokerWithSchedules(t *testing.T, queues ...string) (*brokertest.Log, *broker.Broker) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	c := attach(t, b)
	for i, queue := range queues {
		m := record.Message{ID: fmt.Sprint("m", i), Priority: 4}
		require.NoError(t, c.sess.Schedules.Send(queueNamed(queue), m, deliverytime.Plan{Delay: 3_600_000}, "", ""))
	}
	require.NoError(t, c.sess.Drain())
	synctest.Wait()
	return log, b
}

func TestWaitingScheduleRemovalsShareACommit(t *testing.T) {
	for _, refusal := range []error{nil, errors.New("refused")} {
		synctest.Test(t, func(t *testing.T) {
			queues := []string{"first", "b", "a", "b", "a", "a", "kept"}
			log, b := brokerWithSchedules(t, queues...)
			before := log.Proposed()
			log.Hold()
			requests := []string{"first", "a", "b", "a", "none"}
			removed, errs := make([]int, len(requests)), make([]error, len(requests))
			var wg sync.WaitGroup
			for i, queue := range requests {
				wg.Go(func() {
					removed[i], errs[i] = b.Admin().RemoveSchedules(t.Context(), adminapi.ScheduleFilter{Queue: queue})
				})
				synctest.Wait()
			}
			require.True(t, log.Commit(1))
			synctest.Wait()
			if refusal != nil {
				require.True(t, log.Fail(1, refusal))
			}
			log.Release()
			wg.Wait()

			require.Equal(t, 2, log.Proposed()-before)
			require.NoError(t, errors.Join(errs[0], errs[4]), "these removals do not depend on the second commit")
			if refusal != nil {
				require.Equal(t, []int{1, 0, 0, 0, 0}, removed)
				require.NotContains(t, errs[1:4], nil)
				return
			}
			require.NoError(t, errors.Join(errs...))
			require.Equal(t, []int{1, 3, 2, 0, 0}, removed, "each message counts once")
			require.Equal(t, 1, log.Depth(destination.Schedule))
		})
	}
}

// Many of the other messages have the same 16-bit hash as a listed ID.
func TestRemoveScheduleSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queues := make([]string, 2000)
		want := map[string]int{}
		ids := []string{"unknown"}
		for i := range queues {
			queues[i] = "q"
			if i%2 == 1 {
				id := fmt.Sprint("m", i)
				ids = append(ids, id)
				want[id] = 1
			}
		}
		log, b := brokerWithSchedules(t, queues...)
		before := log.Proposed()
		removed, err := b.Admin().RemoveScheduleSet(t.Context(), ids)
		require.NoError(t, err)
		require.Equal(t, want, removed)
		require.Equal(t, 1, log.Proposed()-before)

		removed, err = b.Admin().RemoveScheduleSet(t.Context(), nil)
		require.NoError(t, err)
		require.Empty(t, removed)
		require.Equal(t, len(queues)-len(want), log.Depth(destination.Schedule))
	})
}
