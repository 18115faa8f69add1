// Package clients implements the clients screen. It lists the leader's client connections, with the
// client that holds the most unacknowledged messages in the first row. The list can be sorted, and grouped
// by login or host. Only a new list, filter, grouping or order rebuilds the rows; a frame draws the visible ones.
package clients

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// Nouns that limit the list to one kind of client.
const (
	consumerView = "consumer"
	producerView = "producer"
)

// Screen is the registry entry of this screen. The item of a link is a client, and its group is a queue.
var Screen = page.ListScreen(page.Screen{
	Name:      page.ClientsScreen,
	Help:      "connected clients and their risky settings",
	Nouns:     []string{"connection", consumerView, producerView, string(byLogin), string(byHost)},
	Transient: true, // each visit starts with the client that needs attention
}, open)

var explanation = dialog.Explanation{
	Title: "clients",
	Text: "This screen lists the connections to the leader. Clients that are slow to acknowledge messages come " +
		"first. RISKS names settings that can lose or duplicate messages, or prolong an outage. Select a " +
		"client to see the remedies. To find a connection leak, press o to group the list by login or host.",
	Terms: []string{"unacked", "redelivered", "confirmed"},
}

type model struct {
	*page.List[*row]
	ctx    *page.Context
	queue  string // lists only the consumers of this queue; empty means all clients
	view   string // consumerView or producerView; any other value lists all clients
	wanted string // display name of the client to select when the list arrives

	grouping grouping
	group    *row // the group whose members are listed; nil if no group is open
	order    order

	listed     int                      // number of clients in the rows
	risky      int                      // number of those with a risky setting
	everyone   []adminapi.Connection    // all connections, even if only those of a queue are listed
	hasBlocks  bool                     // the leader blocks some clients
	figures    map[uint64]steadyFigures // by connection ID
	nameCounts map[string]int           // number of connections with each display name
}

func open(ctx *page.Context, link page.Link) *model {
	m := &model{ctx: ctx, queue: link.Group, view: link.View, wanted: link.Item}
	if g := grouping(link.View); g == byLogin || g == byHost {
		m.grouping = g
	}
	const noRecording = "A recording has no client list. Press 5 to see the impact of each failover on the clients."
	m.List = page.NewList(ctx, page.ListSpec[*row]{
		Title:       "clients",
		Explanation: explanation,
		Refusal:     func() string { return keymap.Unless(ctx.Live.Playback == nil, noRecording) },
		Fetch:       m.fetch,
		Key:         func(r *row) string { return r.key },
		Texts:       func(r *row) []string { return r.members[0].fields },
		Arrange:     m.arrange,
		Table:       m.table,
		Details:     m.details,
		Actions:     m.actions,
	})
	if m.view == consumerView || m.view == producerView {
		m.Title = m.view + "s"
	}
	m.showFirstRow()
	m.Follow(link) // no row has the item as its key, so none is selected until selectWanted runs
	return m
}

// Update implements [tea.Model].
func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	if sort, ok := msg.(page.SortMsg); ok {
		return m, m.sortRows(sort)
	}
	return m.List.Update(msg)
}

// State implements [page.Page].
func (m *model) State() page.State {
	s := m.List.State()
	s.InDetail = m.queue != "" || m.view == consumerView || m.view == producerView
	s.Sortable = true
	return s
}

// KeyMap implements [page.Page].
func (m *model) KeyMap() keymap.Map {
	blocks := keymap.Binding{
		Keys:     []string{"b"},
		Label:    "blocks",
		Help:     "list and lift the blocks on clients",
		InFooter: m.hasBlocks,
		Run:      func() tea.Cmd { return m.ctx.Open(page.Link{Screen: page.BlocksScreen}) },
	}
	return slices.Concat(m.List.KeyMap(), keymap.Map{blocks}, m.groupKeys())
}

func (m *model) actions() keymap.Map {
	return keymap.Map{{
		Keys:     []string{"d"},
		Label:    "disconnect",
		Help:     "close the connections, and optionally block them",
		InFooter: true,
		Mutates:  true,
		Run:      m.promptDisconnect,
	}}
}

// groupKeys returns the bindings that group the list, and that open and close a group.
func (m *model) groupKeys() keymap.Map {
	keys := keymap.Map{{
		Keys:        []string{"o"},
		Label:       "group",
		Help:        "group by login, by host or not at all",
		InFooter:    true,
		FooterLabel: map[grouping]string{ungrouped: "by login", byLogin: "by host", byHost: "ungroup"}[m.grouping],
		Run:         m.regroup,
	}}
	switch {
	case m.group != nil:
		return append(keys, keymap.Binding{Keys: []string{"esc"}, Label: "back", Help: "return to the groups", Run: m.closeGroup})
	case m.grouping != ungrouped:
		return append(keys, keymap.Binding{
			Keys:     []string{"enter"},
			Label:    "connections",
			Help:     "list the connections of the selected group",
			InFooter: true,
			Disabled: keymap.Unless(m.Cursor.Key() != "" && m.Hidden() == "", "no group is selected"),
			Run:      m.openGroup,
		})
	}
	return keys
}

// regroup switches to the next grouping. It selects the first row, unless no row was selected.
func (m *model) regroup() tea.Cmd {
	m.grouping = nextGrouping[m.grouping]
	m.group = nil
	m.wanted = ""
	hadSelection := m.Cursor.At != page.NoRow
	m.showFirstRow()
	if !hadSelection {
		m.Cursor.Select("")
	}
	return nil
}

func (m *model) openGroup() tea.Cmd {
	m.group, _ = m.Selected()
	m.showFirstRow()
	return nil
}

func (m *model) closeGroup() tea.Cmd {
	key := m.group.key
	m.group = nil
	m.showFirstRow()
	m.Cursor.Select(key)
	return nil
}

// sortRows changes the order.
func (m *model) sortRows(msg page.SortMsg) tea.Cmd {
	m.order = m.order.next(msg)
	m.Reorder()
	return m.ctx.Status.Info("sorted by " + m.order.describe(m.rowGrouping()))
}

// showFirstRow applies a new grouping. It removes the marks, and selects the first row.
func (m *model) showFirstRow() {
	var scope []string
	if m.queue != "" {
		scope = append(scope, "of", data.QueueLabel(m.queue))
	}
	if m.group != nil {
		scope = append(scope, "of", string(m.grouping), m.group.name)
	} else if m.grouping != ungrouped {
		scope = append(scope, "by", string(m.grouping))
	}
	m.Subtitle = strings.Join(scope, " ")
	m.Noun = cmp.Or(string(m.rowGrouping()), "client")
	m.Cursor = page.Cursor{}
	m.Rearrange()
}

// rowGrouping returns the grouping of the listed rows. The members of an open group are not grouped.
func (m *model) rowGrouping() grouping {
	if m.group != nil {
		return ungrouped
	}
	return m.grouping
}

// fetch returns one row for each client, and a warning about the blocks.
func (m *model) fetch(ctx context.Context, q page.Query[*row]) (result page.Fetched[*row], err error) {
	everyone, err := q.Queues.Connections(ctx, "")
	list := everyone
	if err == nil && m.queue != "" {
		list, err = q.Queues.Connections(ctx, m.queue)
	}
	if err != nil {
		return result, err
	}
	slices.SortStableFunc(list, compareClients)
	clients := make([]*client, len(list))
	for i := range list {
		clients[i] = newClient(&list[i])
		result.Rows = append(result.Rows, &row{members: clients[i : i+1]})
	}
	blocks, err := q.Queues.Blocks(ctx)
	if err != nil {
		result.Warning = "cannot list blocks: " + err.Error()
	} else if len(blocks) > 0 {
		result.Warning = "! " + textfmt.Count(len(blocks), "block") + " (press b): " + blocks[0].Scope().String()
	}
	result.Accept = func() tea.Cmd {
		m.everyone = everyone
		m.hasBlocks = len(blocks) > 0
		m.smoothFigures(clients)
		return m.selectWanted(clients)
	}
	return result, nil
}

// steadyFigures holds the figures of a client that would otherwise jitter.
type steadyFigures struct{ in, out, unacked data.Steady }

// smoothFigures removes the jitter from the figures of the clients, and counts their names.
func (m *model) smoothFigures(clients []*client) {
	now := m.ctx.Live.At
	next := make(map[uint64]steadyFigures, len(clients))
	m.nameCounts = make(map[string]int, len(clients))
	for _, c := range clients {
		f := m.figures[c.ID]
		c.SendRate = f.in.Rate(now, c.SendRate)
		c.ReceiveRate = f.out.Rate(now, c.ReceiveRate)
		c.Unacked = int(f.unacked.Backlog(now, uint64(c.Unacked), c.ReceiveRate, c.UnackedMS))
		next[c.ID] = f
		m.nameCounts[c.DisplayName()]++
	}
	m.figures = next
}

// selectWanted moves the cursor to the client that a link named.
// If no client or several clients match, it says so in the status line. It tries only once per link.
func (m *model) selectWanted(clients []*client) tea.Cmd {
	name := m.wanted
	if name == "" {
		return nil
	}
	m.wanted = ""
	var keys []string
	for _, c := range clients {
		if clientName(*c.Connection) == name || c.Remote == name || strconv.FormatUint(c.ID, 10) == name {
			keys = append(keys, m.grouping.keyOf(c))
		}
	}
	switch len(keys) {
	case 0:
		return m.ctx.Status.Info("client " + name + " is not connected")
	case 1:
		m.Cursor.Select(keys[0])
		return nil
	}
	return m.ctx.Status.Info("several clients have the name " + name + "; select one")
}

// arrange groups and sorts the clients of the current view. Each of the matches has one member.
func (m *model) arrange(matches []*row) []*row {
	var listed []*client
	m.risky = 0
	for _, r := range matches {
		if c := r.members[0]; m.isInView(c) {
			listed = append(listed, c)
			m.risky += min(1, len(c.risks))
		}
	}
	m.listed = len(listed)
	rows := m.rowGrouping().buildRows(listed)
	m.order.sort(rows, m.rowGrouping())
	return rows
}

// isInView reports whether the current view lists a client.
func (m *model) isInView(c *client) bool {
	if m.group != nil && m.grouping.keyOf(c) != m.group.key {
		return false
	}
	switch m.view {
	case consumerView:
		return c.Subscriptions != 0
	case producerView:
		return c.Sent != 0
	}
	return true
}

// connectionKey identifies a connection. The ID alone does not, because each new leader reuses the IDs.
func connectionKey(c adminapi.Connection) string { return fmt.Sprintf("%d %s", c.ID, c.Remote) }

func clientName(c adminapi.Connection) string {
	return component.Clean(cmp.Or(c.DisplayName(), c.Remote))
}

// nameAndAddress identifies a connection among those with the same name.
func nameAndAddress(c adminapi.Connection) string {
	return component.Clean(strings.TrimSpace(c.DisplayName() + " " + c.Remote))
}
