// Package queue implements the queue screen. It lists all queues, and shows the statistics and
// messages of an open queue without consuming them. It also provides the operator's actions on
// queues and messages, and the screens for scheduled messages and durable subscriptions.
package queue

import (
	"cmp"
	"encoding/hex"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi/dlq"
	"baton/node/pkg/escape"
	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/page/queuelist"
)

// Screen is the registry entry of this screen.
var Screen = page.Screen{
	Name:  page.QueueScreen,
	Help:  "queue list and message browser",
	Nouns: []string{"message", "destination", "dlq", "dead-letter", "store"},
	New: func(ctx *page.Context) page.Page {
		p := &Page{list: queuelist.New()}
		p.actions = actions{ctx: ctx, reload: p.reloadOpenQueue}
		return p
	},
}

// Page is the model of the queue screen.
type Page struct {
	actions
	list   queuelist.List
	format int // format of message bodies
	browser
}

// browser is the state of the open queue. The zero value means that the list of queues is shown.
type browser struct {
	name     string
	messages *messageList           // nil while the groups are shown
	groups   *page.List[*dlq.Group] // nil until the user opens the groups of dead letters
	fromList bool                   // the user came from the list of all messages, so esc returns to it
}

// openList returns the visible list of the open queue, or nil if no queue is open.
func (b *browser) openList() page.Page {
	switch {
	case b.messages != nil:
		return b.messages
	case b.groups != nil:
		return b.groups
	}
	return nil
}

func (p *Page) reloadOpenQueue() tea.Cmd {
	switch {
	case p.messages != nil:
		return p.messages.Reload()
	case p.groups != nil:
		return p.groups.Reload()
	}
	return nil
}

// counters holds the statistics that reveal whether the queue's contents or its clients have changed.
type counters struct {
	exists                 bool
	epoch                  uint64
	enqueued, acked, depth uint64
	pending                int
	waitsForSelector       bool
	consumers              int
	clientsRevision        uint64
}

// countersOf returns the counters of the named queue, or the zero value if s lacks that queue. If a reload scans the whole
// queue, they are constant above autoCountMax messages.
func countersOf(s *data.Snapshot, name string, scans bool) counters {
	q := s.QueueByName(name)
	if q == nil || scans && q.Depth > autoCountMax {
		return counters{exists: q != nil}
	}
	c := counters{
		exists:           true,
		epoch:            s.Epoch,
		enqueued:         q.Enqueued,
		acked:            q.Acked,
		depth:            q.Depth,
		pending:          q.Unacked,
		waitsForSelector: q.WaitsForSelector(),
		consumers:        q.Consumers,
	}
	if leader := s.LeaderNode(); leader != nil {
		c.clientsRevision = leader.Status.Clients.Revision
	}
	return c
}

// Init implements [tea.Model].
func (p *Page) Init() tea.Cmd { return nil }

// View implements [tea.Model].
func (p *Page) View() string { return page.JoinLines(p.render(p.ctx.Frame)) }

// Update implements [tea.Model].
func (p *Page) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case page.OpenMsg:
		return p, p.openLink(page.Link(msg))
	case page.CloseMsg:
		p.browser = browser{}
	case page.ClickMsg:
		return p, p.handleClick(msg)
	default:
		return p, p.updateList(msg)
	}
	return p, nil
}

// updateList passes a message to the visible list.
func (p *Page) updateList(msg tea.Msg) tea.Cmd {
	if p.ctx.Screen != page.QueueScreen {
		p.list.Hide()
		return nil
	}
	if list := p.openList(); list != nil {
		_, cmd := list.Update(msg)
		return cmd
	}
	return p.list.Update(p.ctx, msg)
}

// handleClick selects a row of the queue list. A repeated click on the selected row opens the queue.
func (p *Page) handleClick(msg page.ClickMsg) tea.Cmd {
	queueOpen := p.name != ""
	if queueOpen {
		return nil
	}
	before := p.list.Link(p.ctx)
	hit := p.list.Click(msg.X, msg.Y, p.ctx.Frame, p.ctx.W, p.ctx.H)
	if hit && msg.Repeat && before == p.list.Link(p.ctx) {
		return p.ctx.Open(before)
	}
	return nil
}

// openLink shows the view or the queue that a link names. If the console cannot browse messages, it
// selects the queue in the list.
func (p *Page) openLink(l page.Link) tea.Cmd {
	p.browser = browser{}
	if l.Item == "" && (l.View == "dlq" || l.View == "dead-letter") {
		l.Item = findDeadLetterQueue(p.ctx.Snap)
		if l.Item == "" {
			return p.ctx.Status.Info("no dead-letter queue found: open it from the list if it has a custom name")
		}
	}
	canBrowse := p.ctx.Queues != nil
	switch {
	case !canBrowse && (l.Item != "" || l.Problem != nil):
		p.list.Select(l.Item)
	case !canBrowse:
	case l.Item != "":
		return p.openQueue(l.Item, l.Group)
	case l.Problem != nil: // the problem summarizes several queues
		p.list.Select("")
	}
	return nil
}

// openQueue shows the messages of the named queue. If origin is not empty, it shows the groups of dead
// letters instead, and requests that the group from that origin be selected.
func (p *Page) openQueue(name, origin string) tea.Cmd {
	p.list.Select(name)
	p.browser = browser{name: name}
	if origin == "" {
		return p.browseAll()
	}
	origin, _ = dlq.ParseOrigin(escape.ParseName(origin)) // an invalid origin is compared unchanged
	p.groups = p.newGroupList(origin)
	return p.groups.Refresh()
}

// KeyMap implements [page.Page].
func (p *Page) KeyMap() keymap.Map {
	keys := keymap.Map{
		{
			Keys:     []string{"T"},
			Label:    "schedules",
			Help:     "list scheduled messages",
			Scope:    keymap.Global,
			Topic:    "actions",
			Disabled: keymap.Unless(p.ctx.Queues != nil, "this console cannot list scheduled messages"),
			Run:      func() tea.Cmd { return p.ctx.Open(page.Link{Screen: page.SchedulesScreen, Item: p.visibleQueue()}) },
		},
	}
	if p.ctx.Queues == nil || p.ctx.Screen != page.QueueScreen {
		return keys
	}
	keys = append(keys, p.ctx.PolicyBinding(cmp.Or(p.name, p.list.Selected(p.ctx.Snap))))
	switch {
	case p.name == "":
		return append(keys, p.ctx.KeysOf(p.queueList())...)
	case p.messages == nil:
		return slices.Concat(keys, p.groupListKeys(), p.groups.KeyMap(), p.groupBackKeys())
	}
	return slices.Concat(keys, keymap.Map{p.groupsBinding(p.messages)}, p.messages.KeyMap(), p.messageKeys(p.messages), p.groupBackKeys())
}

// State implements [page.Page].
func (p *Page) State() page.State {
	if p.name == "" {
		return page.State{
			Title:       "queues",
			Link:        p.list.Link(p.ctx),
			Explanation: queuelist.Explanation,
			Sortable:    true,
			Filterable:  true,
			Filter:      p.list.Filter(),
			Selection:   p.list.Selection(p.ctx.Snap),
		}
	}
	state := p.openList().State()
	state.InDetail = true
	if list := p.messages; list != nil {
		state.Title = "queue"
		state.Selection = func() (description, text string) { return p.selectedBody(list) }
		state.Sideways = "line of the message"
	}
	return state
}

// messageKeys returns the bindings of the message list, except those of [page.List].
func (p *Page) messageKeys(list *messageList) keymap.Map {
	return keymap.Map{
		{
			Keys:     []string{"/"},
			Label:    "search",
			Help:     "search messages by text or selector",
			InFooter: true,
			Run:      func() tea.Cmd { return p.promptSearch(list) },
		},
		{
			Keys:     []string{"v"},
			Label:    "format",
			Help:     "switch the body format: auto, text or hex",
			InFooter: true,
			Run:      p.cycleFormat,
		},
		{
			Keys:  []string{"C"},
			Label: "consumers",
			Help:  "list the clients that consume from the queue",
			Run:   func() tea.Cmd { return p.ctx.Open(page.Link{Screen: page.ClientsScreen, Group: p.name}) },
		},
		{
			Keys:     []string{"p"},
			Label:    "publish",
			Help:     "send a text message to the queue",
			InFooter: true,
			Mutates:  true,
			Run:      p.promptPublish,
		},
		{
			Keys:     []string{"t"},
			Label:    "trace",
			Help:     "send a test message and trace each step",
			InFooter: true,
			Mutates:  true,
			Run:      p.traceMessage,
		},
	}
}

// label returns the name of the open queue for display.
func (p *Page) label() string { return data.QueueLabel(p.name) }

// visibleQueue returns the name of the open queue if this screen is shown, and "" otherwise.
func (p *Page) visibleQueue() string {
	if p.ctx.Screen != page.QueueScreen {
		return ""
	}
	return p.name
}

func (p *Page) cycleFormat() tea.Cmd {
	p.format = (p.format + 1) % numFormats
	return p.ctx.Status.Info("body format: " + formatNames[p.format])
}

// selectedBody returns the body in the pane of the message as displayed. The body may be truncated.
// If that pane is empty, it returns the name of the queue.
func (p *Page) selectedBody(list *messageList) (description, text string) {
	m, _, ok := list.reading()
	if !ok {
		return "the queue name", p.label()
	}
	description = "the body of " + m.ID
	if m.Truncated {
		description = "the beginning of the body of " + m.ID
	}
	raw, form := formatBody(m.Message, p.format)
	if form == formatHex {
		return description, hex.Dump(raw)
	}
	return description, string(raw)
}
