package queue

import (
	"cmp"
	"context"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi/dlq"
	"baton/node/broker/destination"
	"baton/node/health"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/operation"
	"baton/tui/page"
	"baton/tui/style"
)

const (
	// scanTimeout is the timeout for counting the dead letters of a queue.
	scanTimeout = 10 * time.Minute
	// autoCountMax is the greatest depth at which a change to the queue updates the groups. Counting
	// reads every message, so a deeper queue is counted only on request.
	autoCountMax = 5000
	// shownCauseMax is the number of bytes of a failure cause that the screen shows. The broker
	// stores at most half as many.
	shownCauseMax = 16 << 10
)

var groupsExplanation = dialog.Explanation{
	Title: "dead letters",
	Text: "This screen counts all messages of the queue by origin and reason. " +
		"Reasons that differ only in numbers or IDs form one group, and # replaces the parts that differ.",
	Terms: []string{"dead letter", "redelivered"},
}

// newGroupList returns the list that counts the dead letters of the open queue. If origin is not empty, it selects no row
// until a count finds a group of that origin.
func (p *Page) newGroupList(origin string) *page.List[*dlq.Group] {
	name := p.name
	l := page.NewList(p.ctx, page.ListSpec[*dlq.Group]{
		Title:       "dead letters",
		Subtitle:    "by origin and reason",
		Noun:        "group",
		Explanation: groupsExplanation,
		Refusal:     func() string { return p.ctx.Live.MissingRole("operate") },
		Timeout:     scanTimeout,
		Version:     func() any { return countersOf(p.ctx.Live, name, true) },
		Key:         func(g *dlq.Group) string { return g.Key },
		Texts:       func(g *dlq.Group) []string { return []string{g.ID, originCell(g.Letter), g.Reason} },
		Table:       func(groups []*dlq.Group, w int) component.Table { return p.view().groupTable(groups, w) },
		Details:     func(g *dlq.Group, w int) []string { return p.view().groupDetails(g, w) },
		Others:      func() keymap.Map { return keymap.Map{p.loadBinding()} },
	})
	l.Fetch = func(ctx context.Context, q page.Query[*dlq.Group]) (page.Fetched[*dlq.Group], error) {
		groups, err := dlq.Summarize(ctx, q.Queues, name, dlq.Filter{})
		selectOrigin := func() tea.Cmd {
			linked := slices.IndexFunc(groups, func(g *dlq.Group) bool { return g.Origin == origin })
			if origin != "" && linked >= 0 && l.Cursor.Key() == "" {
				l.Cursor.Select(groups[linked].Key)
			}
			if linked >= 0 || l.Cursor.Key() != "" {
				origin = ""
			}
			return nil
		}
		return page.Fetched[*dlq.Group]{Rows: groups, Empty: "the queue is empty", Accept: selectOrigin}, err
	}
	l.Actions = func() keymap.Map {
		keys := p.messageActions(&l.Cursor, func() operation.Messages {
			return operation.Messages{Queues: []string{escape.ParseName(name)}, Groups: l.Targets()}
		})
		for i := range keys {
			keys[i].InFooter = keys[i].Key() == "R"
		}
		return keys
	}
	if origin != "" {
		l.Cursor.Select("")
	}
	return l
}

// groupsBinding returns the binding that leads from the messages to the groups.
func (p *Page) groupsBinding(list *messageList) keymap.Binding {
	return keymap.Binding{
		Keys:     []string{"o"},
		Label:    "groups",
		Help:     "count dead letters by origin and reason",
		InFooter: list.hasDeadLetters(),
		Run:      func() tea.Cmd { return p.openGroups(list) },
	}
}

// groupListKeys returns the bindings for the list of groups, except those of [page.List].
func (p *Page) groupListKeys() keymap.Map {
	selected, ok := p.groups.Selected()
	return keymap.Map{
		{
			Keys:     []string{"enter"},
			Label:    "browse",
			Help:     "list the messages of the group",
			InFooter: true,
			Disabled: keymap.Unless(ok, "no group is selected"),
			Run:      func() tea.Cmd { return p.browseGroup(selected) },
		},
		{
			Keys:     []string{"o"},
			Label:    "all messages",
			Help:     "list the messages of all groups",
			InFooter: true,
			Run:      p.browseAll,
		},
	}
}

// groupBackKeys returns the binding of the escape key if that key switches between the groups and the messages.
func (p *Page) groupBackKeys() keymap.Map {
	back := keymap.Binding{Keys: []string{"esc"}, Label: "back", Help: "return to the previous list"}
	switch {
	case p.messages == nil && p.fromList && !p.groups.Cursor.HasMarks() && p.groups.State().Filter == "":
		back.Run = p.browseAll
	case p.messages != nil && p.messages.group != nil && !p.messages.Cursor.HasMarks():
		back.Run = p.groupsBinding(p.messages).Run
	default:
		return nil
	}
	return keymap.Map{back}
}

func (p *Page) browseAll() tea.Cmd { return p.browseGroup(nil) }

// openGroups shows the groups, with the cursor on the group of the selected message.
// It also starts a count, unless one is pending.
func (p *Page) openGroups(from *messageList) tea.Cmd {
	p.fromList = p.fromList || from.group == nil
	if p.groups == nil {
		p.groups = p.newGroupList("")
	}
	if m, ok := from.Selected(); ok {
		p.groups.Cursor.Select(m.letter.GroupKey())
	}
	p.messages = nil
	return p.groups.Refresh()
}

// browseGroup lists the messages of a group, or all messages if the group is nil.
func (p *Page) browseGroup(g *dlq.Group) tea.Cmd {
	if g != nil && g.ID == dlq.OtherGroup {
		return p.ctx.Status.Info("this row combines many groups; press o to list all messages")
	}
	if p.groups != nil {
		p.groups.Cursor.Unmark()
	}
	p.messages = p.newMessageList(g)
	return p.messages.Refresh()
}

// groupDetails describes a group in lines of w cells.
func (v view) groupDetails(g *dlq.Group, w int) []string {
	heading := v.t.Paint(style.Dim, "group   ") + g.ID
	heading += v.t.Paint(style.Dim, "   first ") + v.dateTime(g.First)
	heading += v.t.Paint(style.Dim, "   last ") + v.dateTime(g.Last)
	return append([]string{heading}, v.failureLines(g.Letter, g.Cause, w)...)
}

func (v view) groupTable(groups []*dlq.Group, w int) component.Table {
	table := component.Table{
		Columns: []component.Column{
			{Title: "COUNT", Width: 9, Right: true},
			{Title: "ORIGIN", Width: max(12, w/5), Distinct: component.CutMiddle},
			{Title: "REASON", Distinct: component.Cut},
			{Title: "LAST", Width: 6, Right: true},
		},
	}
	for _, g := range groups {
		table.Rows = append(table.Rows, []string{
			component.Grouped(uint64(g.Count)),
			originCell(g.Letter),
			component.Clean(g.Reason),
			textfmt.Age(v.s.LeaderTime(), g.Last),
		})
	}
	return table
}

func originCell(l dlq.Letter) string {
	origin := destination.Display(component.Prefix(l.Origin, shownCauseMax))
	return cmp.Or(origin, "-")
}

func (v view) dateTime(t time.Time) string { return t.In(v.s.At.Location()).Format(time.DateTime) }

// failureHeaders lists the headers whose content failureLines shows.
var failureHeaders = []string{dlq.HeaderOrigin, dlq.HeaderCause, dlq.HeaderKind, dlq.HeaderReason}

// failureLines returns the origin, the reason and the full cause of a dead letter in w cells.
func (v view) failureLines(l dlq.Letter, cause string, w int) (lines []string) {
	if l.Kind == dlq.Poison { // the full reason would repeat the cause
		l.Reason = "poison ACK"
	}
	const labelWidth = 8
	textWidth := max(8, w-labelWidth)
	fields := [][2]string{
		{"origin  ", destination.Display(l.Origin)},
		{"reason  ", l.Reason},
		{"cause   ", cause},
	}
	for _, field := range fields {
		label := v.t.Paint(style.Dim, field[0])
		text := component.Clean(component.Prefix(field[1], shownCauseMax))
		for _, wrapped := range textfmt.Wrap(text, textWidth) {
			for _, line := range component.Break(wrapped, textWidth) {
				lines = append(lines, label+line)
				label = "        " // indents the continuation lines
			}
		}
	}
	return lines
}

// findDeadLetterQueue returns a queue that is receiving dead letters, or else the deepest
// dead-letter queue. It returns "" if there is neither.
func findDeadLetterQueue(s *data.Snapshot) (name string) {
	if s == nil {
		return ""
	}
	for _, p := range s.Problems {
		if p.Kind == health.DeadLettering && p.Origin != "" {
			return escape.Name(p.Name)
		}
	}
	var maxDepth uint64
	for i := range s.Queues {
		q := &s.Queues[i]
		if q.DeadLetterQueue && (name == "" || q.Depth > maxDepth) {
			name = q.Name
			maxDepth = q.Depth
		}
	}
	return name
}
