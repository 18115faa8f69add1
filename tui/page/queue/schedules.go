package queue

import (
	"context"
	"errors"
	"math"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/operation"
	"baton/tui/page"
)

// SchedulesScreen is the registry entry of the screen that lists scheduled messages in order of their next delivery. The
// item of a link limits the list to one queue.
var SchedulesScreen = page.ListScreen(page.Screen{
	Name:  page.SchedulesScreen,
	Help:  "scheduled and recurring messages",
	Nouns: []string{"scheduled-message"},
}, openSchedules)

type scheduleList struct {
	*page.List[adminapi.Schedule]
	ctx          *page.Context
	queue        string // empty means all destinations
	bodiesDenied bool   // the user's role does not allow reading bodies
}

func openSchedules(ctx *page.Context, link page.Link) *scheduleList {
	l := &scheduleList{ctx: ctx, queue: link.Item}
	id := func(s adminapi.Schedule) string { return s.ID }
	l.List = page.NewList(ctx, page.ListSpec[adminapi.Schedule]{
		Title:    "scheduled messages",
		Noun:     "scheduled message",
		Fetch:    l.fetch,
		Searches: true,
		Key:      id,
		Copy:     id,
		Texts:    scheduleTexts,
		Table:    l.table,
		Actions: func() keymap.Map {
			remove := deleteBinding("cancel all remaining deliveries", l.askDelete)
			remove.InFooter = true
			return keymap.Map{remove}
		},
	})
	if l.queue != "" {
		l.Subtitle = "for " + component.Clean(data.QueueLabel(l.queue))
	}
	return l
}

func scheduleTexts(s adminapi.Schedule) []string { return []string{s.ID, s.Destination, s.Text} }

// fetch returns the first matches.
func (l *scheduleList) fetch(ctx context.Context, q page.Query[adminapi.Schedule]) (page.Fetched[adminapi.Schedule], error) {
	query := newScheduleQuery(l.queue, q.Filter, q.Live)
	found, err := query.run(ctx, q.Queues, adminapi.BrowseLimitMax, func(string) {})
	result := page.Fetched[adminapi.Schedule]{Rows: found.Schedules, Next: found.Next, Accept: func() tea.Cmd {
		l.bodiesDenied = query.request.Body == 0
		return nil
	}}
	if found.Next != "" {
		result.Empty = "the leader is still reading the scheduled messages"
	}
	return result, err
}

// A scheduleQuery finds scheduled messages in the background.
type scheduleQuery struct {
	request adminapi.ListSchedules
	filter  component.Pattern
}

// newScheduleQuery returns a query that includes the start of each body, if the role allows it.
func newScheduleQuery(queue string, filter component.Pattern, live *data.Snapshot) *scheduleQuery {
	const bodyBytes = 100
	q := &scheduleQuery{adminapi.ListSchedules{Queue: queue, Limit: adminapi.BrowseLimitMax}, filter}
	if live.MissingRole("operate") == "" {
		q.request.Body = bodyBytes
	}
	return q
}

// run reads pages until it has at least limit matches, or the leader has no more now. The result has a Next unless it holds
// all matches. If the role may not read bodies, run removes them from the request.
func (q *scheduleQuery) run(ctx context.Context, from page.Queues, limit int, report operation.Report) (adminapi.SchedulePage, error) {
	var found adminapi.SchedulePage
	seen := map[string]bool{} // a recurring message can move to a later page
	for {
		result, err := from.Schedules(ctx, q.request)
		if q.request.Body > 0 && errors.Is(err, adminapi.ErrDenied) {
			q.request.Body = 0 // the view role may list schedules without their bodies
			continue
		}
		for _, s := range result.Schedules {
			if !seen[s.ID] && slices.ContainsFunc(scheduleTexts(s), q.filter.Match) {
				seen[s.ID] = true
				found.Schedules = append(found.Schedules, s)
			}
		}
		report(textfmt.Count(len(found.Schedules), "match"))
		found.Next = result.Next
		if err != nil || result.Next == "" || result.Next == q.request.After || len(found.Schedules) >= limit {
			return found, err
		}
		q.request.After = result.Next
	}
}

// askDelete asks before it deletes the marked or selected scheduled messages.
func (l *scheduleList) askDelete() tea.Cmd {
	targets := l.Targets()
	find := func(context.Context, operation.Report) ([]adminapi.Schedule, error) { return targets, nil }
	if l.Cursor.AllMatches() != nil {
		query, queues := newScheduleQuery(l.queue, l.Filter(), l.ctx.Live), l.ctx.Queues
		find = func(ctx context.Context, report operation.Report) ([]adminapi.Schedule, error) {
			all, err := query.run(ctx, queues, math.MaxInt, report)
			if err == nil && all.Next != "" {
				err = errors.New("the leader is still reading the scheduled messages; try again")
			}
			return all.Schedules, err
		}
	}
	return l.ctx.Ask("delete scheduled messages", operation.DeleteSchedules(find), l.Done())
}

func (l *scheduleList) table(list []adminapi.Schedule, w int) component.Table {
	const maxRepeatWidth = 22
	repeatWidth := len("REPEAT")
	for i := range list {
		repeatWidth = max(repeatWidth, min(len(list[i].Recurrence()), maxRepeatWidth))
	}
	table := component.Table{
		Columns: []component.Column{
			{Title: "ID", Width: max(8, w/7), Distinct: component.CutMiddle},
			{Title: "NEXT", Width: 12},
			{Title: "REPEAT", Width: repeatWidth},
			{Title: "DESTINATION", Width: max(14, w/6), Distinct: component.CutMiddle},
			{Title: "BODY", Distinct: component.Cut},
		},
	}
	for i := range list {
		table.Rows = append(table.Rows, l.scheduleRow(&list[i]))
	}
	return table
}

// scheduleRow returns the cells of a scheduled message.
func (l *scheduleList) scheduleRow(schedule *adminapi.Schedule) []string {
	now := l.ctx.Snap.At
	next := component.FormatTime(now, schedule.Next.Time())
	if schedule.Waiting != "" {
		next = "waiting"
	}
	body := component.Clean(schedule.Text)
	if l.bodiesDenied {
		body = "<needs operate role>"
	} else if schedule.Binary != nil {
		body = "<binary, " + textfmt.Count(schedule.BodySize, "byte") + ">"
	}
	return []string{schedule.ID, next, schedule.Recurrence(), schedule.Destination, body}
}
