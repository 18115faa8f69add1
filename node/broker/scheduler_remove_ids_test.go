package broker_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/scheduler"
)

func TestRemoveIDsRemovesOnlyTheListedMessages(t *testing.T) {
	for name, known := range map[string]bool{"known": true, "stored during the search": false} {
		runRemovalTest(t, name, func(t *testing.T, r removalTest) {
			if !known {
				r.Start()
				synctest.Wait()
			}
			r.addExamples()
			r.add("b", "/queue/q", 7)
			if known {
				r.Start()
			}
			removed, err := r.RemoveIDs(t.Context(), []string{"f", "b", "x"})
			require.NoError(t, err)
			require.Equal(t, map[string]int{"b": 2, "f": 1}, removed)
			require.Equal(t, "bf", r.removedExamples())
		})
	}
}

// blockRemovals starts the removal of example a. Later removals wait until the log is released.
func (r removalTest) blockRemovals() {
	r.addExamples()
	r.Start()
	r.log.Hold()
	go func() { _, _ = r.Remove(context.Background(), scheduler.Filter{ID: "a"}) }()
	synctest.Wait()
}

func TestRemovalDoesNotCountAMessageThatIsGone(t *testing.T) {
	runRemovalTest(t, "removed after the search", func(t *testing.T, r removalTest) {
		r.blockRemovals()
		time.AfterFunc(time.Second, r.log.Release)
		removed, err := r.RemoveIDs(t.Context(), []string{"a", "b"})
		require.NoError(t, err)
		require.Equal(t, map[string]int{"b": 1}, removed)
	})
}

func TestFailedSearchFailsOnlyItsOwnRemoval(t *testing.T) {
	runRemovalTest(t, "unreadable new message", func(t *testing.T, r removalTest) {
		r.addExamples()
		r.Start()
		r.log.DelayApply(nil) // the first removal waits until it is applied
		var wg sync.WaitGroup
		filters := []scheduler.Filter{{ID: "a"}, {ID: "b"}, {From: inHours(3), Until: inHours(3)}}
		removed, errs := make([]int, len(filters)), make([]error, len(filters))
		for i, filter := range filters {
			wg.Go(func() { removed[i], errs[i] = r.Remove(t.Context(), filter) })
			synctest.Wait()
		}
		r.add("new", "/queue/q", 7)
		broken := errors.New("broken")
		r.log.FailReads(broken, nil)
		r.log.CatchUp()
		wg.Wait()

		r.log.FailReads(nil, nil)
		require.Equal(t, []int{1, 0, 1}, removed)
		require.NoError(t, errors.Join(errs[0], errs[2]))
		require.ErrorIs(t, errs[1], broken)
		require.Equal(t, "ac", r.removedExamples())
	})
}

func TestMessageIsNotDeliveredWhileItsRemovalIsInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := stubCore{sent: make(chan time.Time, 9)}
		r := removalTest{t: t, log: brokertest.NewLog()}
		r.Scheduler = scheduler.New(r.log.Term(t), c, queues{}, c, scheduler.Config{})
		r.add("a", "/queue/q", 1)
		r.Start()
		synctest.Sleep(time.Hour - time.Second)
		r.log.DelayApply(brokererr.ErrNoQuorum)
		removed, err := r.RemoveIDs(t.Context(), []string{"a"})
		require.ErrorIs(t, err, brokererr.ErrNoQuorum)
		require.Empty(t, removed)

		synctest.Sleep(2 * time.Second)
		r.log.CatchUp()
		synctest.Sleep(time.Second)
		require.Empty(t, c.sent)
		require.Zero(t, r.log.Depth(destination.Schedule))
	})
}

func TestUnreadableIndexFailsARemoval(t *testing.T) {
	broken := errors.New("broken")
	runRemovalTest(t, "during the search", func(t *testing.T, r removalTest) {
		r.addExamples()
		r.Start()
		synctest.Wait()
		r.log.FailReads(nil, broken)
		removed, err := r.Remove(t.Context(), scheduler.Filter{})
		require.ErrorIs(t, err, broken)
		require.Zero(t, removed)
	})
}
