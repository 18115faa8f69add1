package queue

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

// changingQueue has a message and a schedule for each number. Their references and bodies have the form "item7".
type changingQueue struct {
	pagetest.Queues
	numbers []int
}

func (q *changingQueue) Browse(_ context.Context, _ string, b adminapi.Browse) (adminapi.Page, error) {
	p := adminapi.Page{Next: "second"}
	numbers := q.numbers[:len(q.numbers)/2]
	if b.After != "" {
		numbers = q.numbers[len(numbers):]
	}
	if b.Limit == adminapi.BrowseLimitMax {
		numbers = q.numbers
	}
	for _, n := range numbers {
		name := fmt.Sprint("item", n)
		if strings.Contains(name, b.Text) {
			p.Messages = append(p.Messages, adminapi.Message{Ref: name, Sequence: uint64(n), Text: name})
		}
	}
	return p, q.Err
}

func (q *changingQueue) Schedules(context.Context, adminapi.ListSchedules) (p adminapi.SchedulePage, _ error) {
	for _, n := range q.numbers {
		p.Schedules = append(p.Schedules, adminapi.Schedule{ID: fmt.Sprint("item", n)})
	}
	return p, nil
}

// findItems returns the item of each line that contains the marker.
func findItems(view, marker string) (items []string) {
	for _, match := range regexp.MustCompile(marker+`.*?(item\d+)`).FindAllStringSubmatch(view, -1) {
		items = append(items, match[1])
	}
	return items
}

func TestActionsAffectTheMessagesOnTheScreen(t *testing.T) {
	r := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	d := pagetest.New(t, Screen, "healthy", 80, 30)
	q := &changingQueue{}
	q.Lists = q
	d.Context.Queues = q
	changeQueue := func() {
		q.numbers = r.Perm(12)[:8]
		q.Err = nil
		if r.IntN(6) == 0 {
			q.Err = errors.New("no leader")
		}
		d.Context.Live.At = d.Context.Live.At.Add(time.Minute)
		d.Context.Live.QueueByName("orders").Enqueued++
		d.Send(page.SnapshotMsg{})
	}
	steps := [][]tea.Msg{{" "}, {" "}, {" "}, {page.Up}, {page.Down}, {"n"}, {"b"}, {"/", "ctrl+u", "1", "enter"}, {"/", "ctrl+u", "enter"}}
	d.Send(page.OpenMsg{Item: "orders"})
	var everMarked []string
	for range 200 {
		for range r.IntN(6) {
			everMarked = append(everMarked, findItems(d.Send(steps[r.IntN(len(steps))]...).View(), "✓")...)
		}
		if r.IntN(2) == 0 {
			changeQueue()
		}
		view := d.View()
		want := findItems(view, "✓")
		elsewhere := 0
		if match := regexp.MustCompile(`(\d+) not on this page`).FindStringSubmatch(view); match != nil {
			elsewhere, _ = strconv.Atoi(match[1])
		} else if want == nil {
			want = findItems(view, "▸")
		}
		keys := [][]tea.Msg{{"D"}, {"M", "enter"}}[r.IntN(2)]
		d.Send(keys[0])
		if len(want)+elsewhere == 0 || strings.Contains(view, "Cannot update") {
			require.Nil(t, d.Context.Dialogs.Top(), view)
			continue
		}
		d.Send(keys[1:]...)
		changeQueue()
		question := findItems(d.View(), "│ - ")
		q.Calls, q.Err = nil, nil
		d.Send("y")
		affected := regexp.MustCompile(`item\d+`).FindAllString(q.Calls[0], -1)
		require.Subset(t, affected, append(question, want...), view)
		require.Len(t, affected, len(want)+elsewhere, view)
		require.Subset(t, everMarked, slices.DeleteFunc(affected, func(item string) bool { return slices.Contains(want, item) }), view)
	}
}

func TestReferenceDoesNotPassToAMessageOfARecreatedQueue(t *testing.T) {
	d, s := deadLetters(t, 80, 24)
	d.Send(page.OpenMsg{Item: "emails"}, " ", " ")
	s.messages[0].Timestamp++
	d.Send("D", "y")
	require.Equal(t, []string{"purge emails [4-2]"}, s.Calls)
	d.Send("esc", page.Top, " ")
	s.messages[0].Timestamp++
	require.Contains(t, d.Send("D").View(), "no longer in the queue")
}

func TestDeletionAfterASaveSparesLaterMessages(t *testing.T) {
	d, s := deadLetters(t, 80, 24)
	d.Context.ExportDir = t.TempDir()
	d.Send(page.OpenMsg{Item: "emails"}, "*", "w")
	s.Intercept = func(r *http.Request) error {
		if r.URL.Path == "/v1/queue-sets/purge" {
			body, _ := r.GetBody()
			text, _ := io.ReadAll(body)
			assert.Contains(t, string(text), `"before":[{"end":["4-2000000@1"]}]`)
		}
		return nil
	}
	require.NotContains(t, d.Send("D", "y").View(), "marked")
	require.Equal(t, []string{"purge emails []"}, s.Calls)
}

func TestLateResultOfAnEarlierSearchIsIgnored(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	d.Context.Queues = &changingQueue{numbers: []int{1, 2, 3, 4}}
	p := Screen.New(d.Context).(*Page)
	earlier := p.openQueue("orders", "")()
	d.Send(p.messages.SetFilter("item2")(), earlier)
	require.Contains(t, p.View(), "item2")
	require.NotContains(t, p.View(), "item1")
}

func TestCursorStaysOnItsSchedule(t *testing.T) {
	q := &changingQueue{numbers: []int{1, 2, 3}}
	d := startSchedules(t, q)
	slices.Reverse(q.numbers)
	require.Equal(t, []string{"item1"}, findItems(d.Send("r").View(), "▸"))
	d.Send("D", "y")
	require.Contains(t, q.Calls[0], "item1")
}

func TestQuestionsNameALongQueueInFull(t *testing.T) {
	name := strings.Repeat("long.", 20) + "eu" + strings.Repeat(".name", 20)
	for _, key := range []string{"D", "R", "P", "p"} {
		d := pagetest.New(t, Screen, "healthy", 80, 24)
		d.Context.Queues = &pagetest.Queues{}
		view := d.Send(page.OpenMsg{Item: name}, key).View()
		require.Contains(t, regexp.MustCompile(`[^a-z.]`).ReplaceAllString(view, ""), name, view)
	}
}

func TestFailedChangeSaysIfItMayTakeEffect(t *testing.T) {
	for err, mayTakeEffect := range map[error]bool{
		&adminapi.Error{Code: adminapi.CodeNoQuorum, Message: "no quorum"}:       true,
		&adminapi.Error{Code: adminapi.CodeInDoubt, Message: "interrupted"}:      true,
		&adminapi.UnreachableError{Address: "n1", Err: errors.New("reset")}:      true,
		&adminapi.Error{Code: adminapi.CodeNotLeader, Message: "not the leader"}: false,
	} {
		d := pagetest.New(t, Screen, "healthy", 80, 24)
		q := &pagetest.Queues{}
		d.Context.Queues = q
		d.Send(page.OpenMsg{Item: "orders"})
		q.Err = err
		d.Send("p", "text", "enter")
		status := d.Context.Status.Text
		require.Contains(t, status, err.Error())
		require.Equal(t, mayTakeEffect, strings.HasPrefix(status, "the change may still take effect"), status)
	}
}

func TestMoreMarksThanOneRequestCanName(t *testing.T) {
	const marks = adminapi.BrowseRefsMax + adminapi.BrowseLimit
	d, s := deadLetters(t, 80, 24)
	s.messages = slices.Repeat(s.messages, marks)
	s.Intercept = func(r *http.Request) error {
		assert.Less(t, strings.Count(r.URL.Query().Get("refs"), ","), adminapi.BrowseRefsMax)
		return nil
	}
	d.Send(page.OpenMsg{Item: "emails"})
	for range marks / adminapi.BrowseLimit {
		d.Send(slices.Repeat([]tea.Msg{" "}, adminapi.BrowseLimit)...).Send("n")
	}
	require.Contains(t, d.View(), "250 marked (250 not on this page)")
	require.Contains(t, d.Send("R").View(), "retry 250 messages")
}

func TestShortScreenShowsMessagesAndTheirText(t *testing.T) {
	for height, rows := range map[int]int{24: 8, 18: 6} { // a result takes about six rows
		d, s := deadLetters(t, 80, height)
		s.messages = slices.Repeat([]adminapi.Message{{Text: "the body"}}, 20)
		view := d.Send(page.OpenMsg{Item: "orders"}).View()
		require.Equal(t, rows, strings.Count(view, " ready "), view)
		require.Contains(t, view, "│ the body")
	}
}
