package queue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

// changes returns the recorded calls that are not reads, and forgets all calls.
func changes(q *pagetest.Queues) []string {
	calls := q.Calls
	q.Calls = nil
	return slices.DeleteFunc(calls, func(call string) bool {
		return strings.HasPrefix(call, "browse ") || strings.HasPrefix(call, "clients ")
	})
}

func startWithQueues(t *testing.T) (*pagetest.Driver, *pagetest.Queues) {
	d := pagetest.New(t, Screen, "healthy", 100, 30)
	q := &pagetest.Queues{}
	d.Context.Queues, d.Context.ExportDir = q, t.TempDir()
	return d, q
}

func startSchedules(t *testing.T, q page.Queues) *pagetest.Driver {
	d := pagetest.New(t, SchedulesScreen, "healthy", 80, 24)
	d.Context.Queues = q
	return d.Send(page.OpenMsg{})
}

func TestEachKeyChangesOnlyItsTargets(t *testing.T) {
	open := page.OpenMsg{Item: "orders"}
	for _, x := range []struct {
		keys []tea.Msg
		want string
	}{
		{[]tea.Msg{page.FilterMsg("orders"), "D"}, "delete orders []"},
		{[]tea.Msg{page.FilterMsg("orders"), "P"}, "purge orders []"},
		{[]tea.Msg{open, "D"}, "purge orders [4-1047006]"},
		{[]tea.Msg{open, " ", "P"}, "purge orders []"},
		{[]tea.Msg{open, "/", "words", "enter", "*", "D"}, "purge orders []words"},
		{[]tea.Msg{open, "*", "/", "words", "enter", "D"}, "purge orders [4-1047006]"},
		{[]tea.Msg{open, "M", "held", "enter"}, `move orders [4-1047006] to="held"`},
		{[]tea.Msg{open, "M", "enter"}, `move orders [4-1047006] to=""`},
		{[]tea.Msg{open, "R"}, `move orders [4-1047006] to=""`},
	} {
		d, q := startWithQueues(t)
		d.Send(x.keys...)
		require.Empty(t, changes(q), x.keys)
		d.Send("y")
		require.Equal(t, []string{x.want}, changes(q), x.keys)
	}

	d, _ := startWithQueues(t)
	d.Send(open, "M", "/topic/news", "enter")
	require.Contains(t, d.Context.Status.Text, "not moved")
	require.Nil(t, d.Context.Dialogs.Top())
}

func TestPurgeWarnsThatItExceedsTheSelection(t *testing.T) {
	for _, keys := range [][]tea.Msg{{}, {" "}, {"/", "words", "enter"}} {
		d, _ := startWithQueues(t)
		view := d.Send(page.OpenMsg{Item: "orders"}).Send(keys...).Send("P").View()
		require.Equal(t, len(keys) > 0, strings.Contains(view, "The purge is not limited"), keys)
	}
}

func TestAllMatchesKeepTheGroupAndTheSelector(t *testing.T) {
	d, s := deadLetters(t, 80, 24)
	var filters []adminapi.Filter
	s.Intercept = func(r *http.Request) error {
		if r.URL.Path == "/v1/queue-sets/purge" {
			var set adminapi.QueueSet
			body, _ := r.GetBody()
			assert.NoError(t, json.NewDecoder(body).Decode(&set))
			filters = append(filters, set.Filter)
		}
		return nil
	}
	d.Send(page.OpenMsg{Item: "emails", Group: "payments"}, "enter", "*", "D", "y")
	require.Len(t, filters, 2, "a preview and a run")
	require.True(t, adminapi.IsGroupID(filters[1].Group), filters)
	d.Send(page.OpenMsg{Item: "orders"}, "/", "=n > 1", "enter", "*", "D", "y")
	require.Len(t, filters, 4)
	require.Equal(t, adminapi.Filter{Selector: "n > 1"}, filters[3])
}

func TestMarksInACompleteListOfSchedulesExcludeLaterOnes(t *testing.T) {
	q := &changingQueue{numbers: []int{1}}
	d := startSchedules(t, q).Send("*")
	q.numbers = []int{1, 2}
	d.Send("r", "D", "y")
	require.Equal(t, []string{"delete schedules?id=item1"}, changes(&q.Queues))
}

func TestEachSavedQueueHasItsOwnFile(t *testing.T) {
	d, _ := startWithQueues(t)
	d.Send("*", "w")
	files, err := filepath.Glob(filepath.Join(d.Context.ExportDir, "*", "queue-*.jsonl"))
	require.NoError(t, err)
	require.Len(t, files, len(d.Context.Live.Queues))
}

func TestMoveKeepsTheBoundOfASaveThatEndsDuringItsPrompt(t *testing.T) {
	d, _ := startWithQueues(t)
	p := Screen.New(d.Context).(*Page)
	press := func(key string) tea.Cmd {
		b, _ := p.KeyMap().Find(key)
		return d.Context.Run(b)
	}
	d.Send(p.openQueue("orders", "")())
	press("*")
	save := press("w")
	press("M")
	d.Send(save(), "held", "enter")
	require.NotNil(t, p.messages.Cursor.AllMatches().End)
	require.Contains(t, d.View(), "Messages that have arrived since the first action on these marks are kept.")
}

// pagedSchedules returns its pages by the position that precedes them.
type pagedSchedules struct {
	pagetest.Queues
	pages map[string]adminapi.SchedulePage
}

func (q *pagedSchedules) Schedules(_ context.Context, l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	p, ok := q.pages[l.After]
	if !ok {
		return p, errors.New("no leader")
	}
	return p, nil
}

func TestAllMatchingSchedulesAreDeletedOrNone(t *testing.T) {
	var first []adminapi.Schedule
	for i := range adminapi.BrowseLimitMax {
		first = append(first, adminapi.Schedule{ID: fmt.Sprint("old-", i)})
	}
	second := []adminapi.Schedule{first[0], {ID: "other"}, {ID: "a", Destination: "/queue/old"}, {ID: "b", Text: "old"}}
	q := &pagedSchedules{pages: map[string]adminapi.SchedulePage{"": {Schedules: first, Next: "2"}}}
	d := startSchedules(t, q)
	require.Contains(t, d.Send(page.FilterMsg("old"), "*", "D").View(), "Nothing was changed. no leader")
	q.pages["2"] = adminapi.SchedulePage{Schedules: second, Next: "2"}
	require.Contains(t, d.Send("esc", "D").View(), "still reading")

	q.pages["2"] = adminapi.SchedulePage{Schedules: second}
	d.Send("esc", "D", "y")
	deleted := changes(&q.Queues)
	require.Len(t, deleted, len(first)+2)
	require.Equal(t, []string{"delete schedules?id=a", "delete schedules?id=b"}, deleted[len(first):])
}

func TestSubscriptionActionsAffectOnlyTheMatches(t *testing.T) {
	d := pagetest.New(t, SubscriptionsScreen, "healthy", 100, 30)
	q := &pagetest.Queues{}
	d.Context.Queues = q
	q.Subscriptions = []adminapi.Subscription{
		{ClientID: "bank", Name: "all", Queue: "of-bank"},
		{ClientID: "shop", Name: "all", Queue: "of-shop"},
		{Name: "shop.jobs", Queue: "shop.jobs"},
	}
	open := page.OpenMsg{Item: "shop"}
	d.Send(open, "*", "D", "y")
	require.Equal(t, []string{"delete subscriptions/shop/all", "delete subscriptions/-/shop.jobs"}, changes(q))
	d.Send(open, "*", page.FilterMsg(""), page.Top, "P", "y")
	require.Equal(t, []string{"purge of-bank []"}, changes(q), "a new filter removes the marks")
}

func TestSubscriptionsSortByOfflineTime(t *testing.T) {
	d := pagetest.New(t, SubscriptionsScreen, "healthy", 80, 24)
	const hour = int64(3_600_000)
	d.Context.Queues = &pagetest.Queues{Subscriptions: []adminapi.Subscription{
		{ClientID: "active", Consumers: 1},
		{ClientID: "away", Depth: 1, OldestMS: new(hour), OfflineMS: new(5 * hour), OfflineAtLeast: true},
		{ClientID: "gone", Depth: 9, OldestMS: new(240 * hour), OfflineMS: new(5 * hour), OfflineAtLeast: true},
		{ClientID: "nightly", OfflineMS: new(3 * hour)},
		{ClientID: "unreported", Depth: 1},
	}}
	d.Send(page.OpenMsg{}, page.SortMsg{})
	const rows = `gone .* 10d0h +>5h00m .*\n.*away.*\n.*nightly .* 3h00m .*\n.*unreported .* \? +unknown .*\n.*active .* connected`
	require.Regexp(t, rows, d.View())
	require.Contains(t, d.View(), "offline at least 5h00m")
	d.Send(page.SortMsg{Reverse: true})
	require.Regexp(t, `(?s)active.*unreported.*nightly.*gone`, d.View())
}

func TestSavedFileIsLoadedIntoItsOwnQueue(t *testing.T) {
	const message = `{"body":"x"}` + "\n"
	d, q := startWithQueues(t)
	d.Send(page.OpenMsg{Item: "orders"}, "w")
	files, err := filepath.Glob(filepath.Join(d.Context.ExportDir, "*.jsonl"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	require.NoError(t, os.WriteFile(files[0], []byte(message), 0o600))

	d.Send(page.OpenMsg{Item: "payments"}, "W", "enter", "ctrl+u", "/topic/news", "enter")
	require.Contains(t, d.Context.Status.Text, "not loaded")
	d.Send("W", "enter", "enter", "y")
	require.Equal(t, []string{"load orders " + message}, changes(q))
}
