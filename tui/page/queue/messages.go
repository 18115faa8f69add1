package queue

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/charmbracelet/bubbles/viewport"
	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/operation"
	"baton/tui/page"
)

var messagesExplanation = dialog.Explanation{
	Title: "queue",
	Text: "This screen lists the messages of one queue in delivery order. Browsing does not consume them. " +
		"A message stays in the queue until a consumer acknowledges it.",
	Terms: []string{"unacked", "redelivered", "dead letter", "position"},
}

// A messageList lists the messages of a queue in pages. Its filter is a text to search for, or "=" followed by a selector.
type messageList struct {
	*page.List[message]
	ctx     *page.Context
	queue   string
	group   *dlq.Group // nil selects all messages
	details queueDetails
	scroll  viewport.Model // position in the selected message
}

// A message is a row of a messageList. Its IDs and headers are escaped.
type message struct {
	adminapi.Message
	letter dlq.Letter
}

// queueDetails holds the statistics that are loaded with the messages.
type queueDetails struct {
	schedules adminapi.SchedulePage
	clients   clients
}

// clients describes the clients of a queue. All texts are escaped.
type clients struct {
	known     bool     // the leader has listed its connections
	producers []string // names of the open connections that have sent to the queue
	consumers []string // names of the connections that consume from the queue
	selectors []string // selectors of the consumers
}

// newMessageList returns the list of a group of the open queue, or of all its messages if group is nil.
func (p *Page) newMessageList(group *dlq.Group) *messageList {
	l := &messageList{ctx: p.ctx, queue: p.name, group: group}
	l.List = page.NewList(p.ctx, page.ListSpec[message]{
		Title:       "messages",
		Noun:        "message",
		Explanation: messagesExplanation,
		Paged:       true,
		Version:     func() any { return countersOf(p.ctx.Live, l.queue, group != nil) },
		Fetch:       l.fetch,
		Key:         messageKey,
		Table:       l.table,
		Actions:     func() keymap.Map { return p.messageActions(&l.Cursor, l.targets) },
		Others: func() keymap.Map {
			var notes []string
			if group != nil || l.Filter().String() != "" || l.Cursor.HasMarks() {
				notes = []string{"The purge is not limited to the marks, the group or the search results."}
			}
			return keymap.Map{p.purgeBinding(l.queues, notes...), p.pauseBinding(l.queues), p.loadBinding()}
		},
	})
	if group != nil {
		l.Subtitle = "of group " + group.ID
		l.Timeout = scanTimeout
	}
	return l
}

// messageKey identifies a message. The reference alone does not, because a queue can be deleted and created again.
func messageKey(m message) string { return m.Ref + " " + m.ID }

// Update implements [tea.Model]. Left and right scroll the selected message.
func (l *messageList) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch move, isMove := msg.(page.MoveMsg); {
	case !isMove:
	case move == page.Left:
		l.scroll.ScrollUp(1)
	case move == page.Right:
		l.scroll.ScrollDown(1)
	default:
		l.scroll.GotoTop()
	}
	return l.List.Update(msg)
}

// queues returns the unescaped name of the queue.
func (l *messageList) queues() []string { return []string{escape.ParseName(l.queue)} }

// targets returns the messages that an action affects.
func (l *messageList) targets() operation.Messages {
	all := l.Cursor.AllMatches()
	if all == nil {
		return l.listed(l.Targets())
	}
	m := operation.Messages{Queues: l.queues(), End: all.End, Filter: parseSearch(l.Filter().String())}
	if l.group != nil {
		m.Filter.Group = l.group.ID
	}
	return m
}

func (l *messageList) listed(rows []message) operation.Messages {
	m := operation.Messages{Queues: l.queues()}
	for _, row := range rows {
		m.Listed = append(m.Listed, row.Message)
	}
	return m
}

func parseSearch(search string) adminapi.Filter {
	if selector, ok := strings.CutPrefix(search, "="); ok {
		return adminapi.Filter{Selector: selector}
	}
	return adminapi.Filter{Text: search}
}

// stateGone is the state of a message that has left its queue.
const stateGone = "gone"

// reading returns the message whose text the screen shows. The text stays if a reload takes the cursor from the message,
// and state then says why.
func (l *messageList) reading() (m message, state string, ok bool) {
	if m, ok = l.Selected(); ok {
		return m, "", true
	}
	m, gone, ok := l.Deselected()
	if gone {
		return m, stateGone, ok
	}
	return m, "not selected", ok
}

// hasDeadLetters reports whether the current page has a dead letter from another destination. A
// retried message keeps its failure cause, but does not count.
func (l *messageList) hasDeadLetters() bool {
	self := destination.FormatQueue(escape.ParseName(l.queue))
	return slices.ContainsFunc(l.Rows(), func(m message) bool { return m.letter.Kind != dlq.Unknown && m.letter.Origin != self })
}

// fetch returns a page of messages, and loads the details of the queue. The role view gets only the details.
func (l *messageList) fetch(ctx context.Context, q page.Query[message]) (result page.Fetched[message], err error) {
	if why := q.Live.MissingRole("operate"); why != "" {
		result.Empty = "cannot list the messages: " + why
	} else if result, err = l.browse(ctx, q); err != nil {
		return result, err
	}
	schedules, schedulesErr := q.Queues.Schedules(ctx, adminapi.ListSchedules{Queue: l.queue})
	clients, clientsErr := loadClients(ctx, q.Queues, l.queue)
	result.Accept = func() tea.Cmd {
		l.details = queueDetails{schedules, clients}
		return nil
	}
	return result, cmp.Or(clientsErr, schedulesErr)
}

func (l *messageList) browse(ctx context.Context, q page.Query[message]) (result page.Fetched[message], err error) {
	const maxBodyBytes = 8 << 10
	request := adminapi.Browse{Limit: adminapi.BrowseLimit, Body: maxBodyBytes, After: q.After, Filter: parseSearch(q.Filter.String())}
	var filter dlq.Filter
	if l.group != nil {
		filter.Group = l.group.ID
		request.Limit = min(request.Limit, l.group.Count) // ends the scan at the last message of a small group
	}
	found, err := dlq.Browse(ctx, q.Queues, l.queue, request, filter)
	if err != nil {
		return result, err
	}
	for _, m := range found.Messages {
		result.Rows = append(result.Rows, newMessage(m))
	}
	result.Next = found.Next
	switch {
	case found.Next != "":
		result.Empty = "no matches on this page; n searches on, and * marks the matches of all pages"
	case q.After != "":
		result.Empty = "no more messages; b shows the previous page"
	case l.group != nil || q.Filter.String() != "":
		result.Empty = "no matching messages"
	default:
		result.Empty = "the queue is empty"
	}
	result.Elsewhere, err = l.findElsewhere(ctx, q, page.Keys(result.Rows, messageKey))
	return result, err
}

// findElsewhere returns the held messages that are in the queue, but not on the page with the given keys.
func (l *messageList) findElsewhere(ctx context.Context, q page.Query[message], keys []string) ([]message, error) {
	others := slices.DeleteFunc(q.Held, func(m message) bool { return slices.Contains(keys, messageKey(m)) })
	if len(others) == 0 {
		return nil, nil
	}
	admin, err := q.Queues.Leader()
	if err != nil {
		return nil, err
	}
	present, err := l.listed(others).Present(ctx, admin)
	return slices.DeleteFunc(others, func(m message) bool {
		return !slices.ContainsFunc(present, func(p adminapi.Message) bool { return p.Ref == m.Ref })
	}), err
}

// newMessage escapes the IDs and the headers of m for display. It does not modify the original header slice.
func newMessage(m adminapi.Message) message {
	letter := dlq.Describe(&m)
	m.Ref = escape.Text(m.Ref)
	m.ID = escape.Text(m.ID)
	m.Headers = slices.Clone(m.Headers)
	for i, h := range m.Headers {
		m.Headers[i] = adminapi.Header{Name: escape.Text(h.Name), Value: escape.Text(h.Value)}
	}
	return message{m, letter}
}

// loadClients returns the clients of a queue. It misses a producer that has used more than
// [adminapi.DestinationsMax] destinations before this queue.
func loadClients(ctx context.Context, queues page.Queues, queue string) (clients, error) {
	consumers, consumersErr := queues.Connections(ctx, queue)
	all, allErr := queues.Connections(ctx, "")
	found := clients{known: true, selectors: adminapi.ConsumerSelectors(consumers)}
	for _, c := range consumers {
		if c.Subscriptions > 0 {
			found.consumers = append(found.consumers, cmp.Or(c.DisplayName(), c.Remote))
		}
	}
	name := destination.QueueNamed(queue).String()
	for _, c := range all {
		if slices.Contains(c.Activity.SendsTo, name) {
			found.producers = append(found.producers, cmp.Or(c.DisplayName(), c.Remote))
		}
	}
	return found, cmp.Or(consumersErr, allErr)
}
