// Package audit implements the screen that lists the audit logs of all nodes, newest entry first.
package audit

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/tui/component"
	"baton/tui/dialog"
	"baton/tui/page"
	"baton/tui/style"
)

// Screen is the registry entry of this screen. The item of a link is a filter.
var Screen = page.ListScreen(page.Screen{Name: "audit", Help: "audit log of all nodes, as in :audit", Nouns: []string{"audit-log"}}, open)

var explanation = dialog.Explanation{
	Title: "audit log",
	Text: "This screen lists the same changes as baton audit list, newest first. " +
		"Each node records the requests that it has served, and returns the newest 1,000 of operators and of clients.",
}

// An entry is a row of the list. Only its text is sanitized.
type entry struct {
	adminapi.AuditEntry
	key  string
	text string // what the filter searches
}

func open(ctx *page.Context, link page.Link) *page.List[entry] {
	l := page.NewList(ctx, page.ListSpec[entry]{
		Title:       "audit log",
		Noun:        "entry",
		Explanation: explanation,
		Refusal:     func() string { return ctx.Live.MissingRole("operate") },
		Interval:    5 * time.Second,
		Timeout:     10 * time.Second,
		Fetch:       fetch,
		Key:         func(e entry) string { return e.key },
		Texts:       func(e entry) []string { return []string{e.text} },
		Table:       func(list []entry, w int) component.Table { return table(ctx.Frame, list, w) },
		Copy:        func(e entry) string { return e.describe(e.At.In(ctx.Snap.At.Location()).Format(time.DateTime)) },
		Details: func(e entry, w int) []string {
			return page.WrapText(ctx.Theme, style.Text, e.describe(component.FormatMillis(ctx.Snap.At, e.At)), w)
		},
	})
	l.SetFilter(link.Item)
	return l
}

func fetch(ctx context.Context, q page.Query[entry]) (result page.Fetched[entry], err error) {
	log, err := q.Queues.Audit(ctx)
	for _, e := range slices.Backward(log.Entries) {
		text := component.Clean(e.SearchText())
		result.Rows = append(result.Rows, entry{e, fmt.Sprint(e.At.UnixNano(), " ", text), text})
	}
	if len(log.Unread) > 0 {
		result.Warning = "Entries are missing from " + strings.Join(log.Unread, "; ")
	}
	return result, err
}

func table(f page.Frame, list []entry, w int) component.Table {
	t := component.Table{Columns: []component.Column{
		{Title: "TIME", Width: 8},
		{Title: "NODE", Width: max(4, w/16), Distinct: component.CutMiddle},
		{Title: "USER", Width: max(9, w/10), Distinct: component.CutMiddle},
		{Title: "ACTION", Width: max(13, w/8)},
		{Title: "DETAILS", Distinct: component.Cut},
		{Title: "MESSAGES", Width: 8, Right: true},
		{Title: "OUTCOME", Width: max(7, w/10)},
	}}
	for _, e := range list {
		at := component.FormatTime(f.Snap.At, e.At)
		t.Columns[0].Width = max(t.Columns[0].Width, len(at))
		outcome := component.Clean(e.Outcome)
		if e.Outcome != adminapi.OutcomeDone {
			outcome = f.Theme.Paint(style.Warn, outcome)
		}
		cells := []string{at}
		for _, text := range []string{e.Node, e.User, e.Action, e.DisplayDetails(), e.MessagesText()} {
			cells = append(cells, component.Clean(text))
		}
		t.Rows = append(t.Rows, append(cells, outcome))
	}
	const nodeColumn, minWidthWithNode = 1, 100
	if w < minWidthWithNode { // the details name the node
		t.Columns = slices.Delete(t.Columns, nodeColumn, nodeColumn+1)
		for i, cells := range t.Rows {
			t.Rows[i] = slices.Delete(cells, nodeColumn, nodeColumn+1)
		}
	}
	return t
}

// describe returns all fields of the entry on one line, after its formatted time.
func (e entry) describe(at string) string {
	text := fmt.Sprintf("%s on %s, %s from %s: %s", at, e.Node, e.User, e.Remote, strings.TrimSpace(e.Action+" "+e.DisplayDetails()))
	if e.Messages != nil {
		text += "; messages: " + e.MessagesText()
	}
	return component.Clean(text + "; outcome: " + e.Outcome)
}
