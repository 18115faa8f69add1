package operation

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
)

func TestScheduleDeletionRemovesOnlyWhatItHasFound(t *testing.T) {
	l := startLeader(t)
	for range 3 {
		l.schedule("q")
	}
	list := func() []adminapi.Schedule {
		page, err := l.admin.Schedules(t.Context(), adminapi.ListSchedules{Limit: 10})
		require.NoError(t, err)
		return page.Schedules
	}
	deletion := func(found []adminapi.Schedule, err error) Preview {
		return DeleteSchedules(func(context.Context, Report) ([]adminapi.Schedule, error) { return found, err })
	}
	all := list()
	require.EqualError(t, l.refusal(deletion(nil, nil)), "no scheduled message matches")
	require.EqualError(t, l.refusal(deletion(all, errors.New("the list is incomplete"))), "the list is incomplete")

	plan := l.ask(deletion(all[:2], nil))
	require.Equal(t, all, list())
	require.Equal(t, "deleted scheduled message "+all[0].ID, l.run(l.ask(deletion(all[:1], nil))).String())
	require.Equal(t, "deleted 1 of 2 scheduled messages ("+all[1].ID+"); 1 already gone", l.run(plan).String())
	require.Equal(t, all[2:], list())

	result := l.ask(deletion(all[2:], nil)).Run(t.Context(), l.losing("/schedules"), ignoreProgress)
	require.Contains(t, result.String(), "Outcome unknown")
	require.True(t, result.Changed)
}

func TestUnsubscribeLeavesWhatTheQuestionSkips(t *testing.T) {
	l := startLeader(t)
	leave := l.subscribeDurably("busy", "s")
	l.subscribeDurably("idle", "s")()
	l.subscribeDurably("other", "s")()
	l.send("/topic/news", "x")
	names := []sets.SubscriptionName{{ClientID: "busy", Name: "s"}, {ClientID: "idle", Name: "s"}}
	require.ErrorContains(t, l.refusal(Unsubscribe(names[:1])), "busy:s: ")
	_, err := Unsubscribe(names)(t.Context(), l.losing("/subscriptions"), ignoreProgress)
	require.ErrorContains(t, err, "connection lost")

	plan := l.ask(Unsubscribe(names))
	require.Regexp(t, `^delete subscription idle:s with 1 message\n- idle:s: 1 message\nThis skips 1 subscription \(busy:s\): .*\nDeletion`,
		question(plan))
	leave()
	require.Equal(t, "deleted subscription idle:s", l.run(plan).String())
	require.Equal(t, contents{"durable:busy:s": "x", "durable:other:s": "x"}, l.queues())
}

func TestSubscriptionThatWasCreatedAgainIsKept(t *testing.T) {
	l := startLeader(t)
	l.subscribeDurably("again", "s")()
	l.subscribeDurably("same", "s")()
	plan := l.ask(Unsubscribe([]sets.SubscriptionName{{ClientID: "again", Name: "s"}, {ClientID: "same", Name: "s"}}))

	require.NoError(t, l.admin.Unsubscribe(t.Context(), "again", "s", 0))
	l.subscribeDurably("again", "s")()
	l.send("/topic/news", "new")
	require.Regexp(t, `^incomplete: deleted 1 of 2 subscriptions \(same:s\). Failed: .*created again`, l.run(plan).String())
	require.Equal(t, contents{"durable:again:s": "new"}, l.queues())
}
