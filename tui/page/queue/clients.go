package queue

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/admin/adminapi"
	"baton/tui/component"
	"baton/tui/dialog"
	"baton/tui/page"
	"baton/tui/style"
)

// clientsDialog lists client connections, sorted by their number of unacknowledged messages.
type clientsDialog struct {
	owner       *Page
	queue       string // lists only the consumers of this queue; empty means all clients
	list        []adminapi.Connection
	err         error
	loading     bool
	requestedAt time.Time // snapshot time of the last request
	cursor      page.Cursor
}

func (p *Page) openClients() tea.Cmd {
	d := &clientsDialog{owner: p, queue: p.visibleQueue()}
	p.ctx.Dialogs.Push(d)
	return d.loadClients()
}

// loadClients reloads the list and keeps the cursor on the same client.
func (d *clientsDialog) loadClients() tea.Cmd {
	d.loading, d.requestedAt = true, d.owner.ctx.Live.At
	return d.owner.startRequest(func(ctx context.Context, q page.Queues) resultMsg {
		list, err := q.Connections(ctx, d.queue)
		slices.SortStableFunc(list, func(x, y adminapi.Connection) int {
			return cmp.Or(cmp.Compare(y.Unacked, x.Unacked), cmp.Compare(y.UnackedMS, x.UnackedMS))
		})
		return func() tea.Cmd {
			id := d.selectedClient().ID
			if i := slices.IndexFunc(list, func(c adminapi.Connection) bool { return c.ID == id }); i >= 0 {
				d.cursor.At = i
			}
			d.loading, d.list, d.err, d.cursor.At = false, list, err, max(0, min(d.cursor.At, len(list)-1))
			return nil
		}
	})
}

// selectedClient returns the client under the cursor, or the zero value if the list is empty.
func (d *clientsDialog) selectedClient() (c adminapi.Connection) {
	if d.cursor.At < len(d.list) {
		c = d.list[d.cursor.At]
	}
	return c
}

// HandleKey implements [dialog.Dialog].
func (d *clientsDialog) HandleKey(s *dialog.Stack, key tea.KeyMsg) tea.Cmd {
	k, ctx := key.String(), d.owner.ctx
	switch move, isMove := page.ListKeys[k]; {
	case isMove:
		d.cursor.Move(move, len(d.list), s.H/2)
	case k == "r":
		return d.loadClients()
	case k != "d":
		s.Pop()
	case len(d.list) == 0:
	case ctx.ReadOnly != "":
		s.Pop()
		return ctx.Status.Error(ctx.ReadOnly)
	default:
		return d.promptDisconnect(d.selectedClient())
	}
	return nil
}

// promptDisconnect asks how long to block reconnects, and then disconnects the client.
func (d *clientsDialog) promptDisconnect(c adminapi.Connection) tea.Cmd {
	p := d.owner
	return p.ctx.OpenDialog(&dialog.Prompt{Title: "disconnect " + clientName(c), Input: dialog.NewInput("", 16),
		Text: fmt.Sprintf("The client's %d unacknowledged messages will be redelivered. Most clients reconnect immediately. To block reconnects, enter a duration such as 30s. Leave empty to allow them.", c.Unacked),
		OnSubmit: func(text string) tea.Cmd {
			blockFor, err := time.ParseDuration(cmp.Or(text, "0"))
			if err != nil || blockFor < 0 || blockFor > adminapi.MaxBlockDuration {
				return p.ctx.Status.Error(fmt.Sprintf("invalid duration %q: enter 0s to %s, such as 30s or 5m", text, adminapi.MaxBlockDuration))
			}
			cmd := p.startChange(func(ctx context.Context, q page.Queues) (string, error) {
				return "disconnected " + clientName(c), q.Disconnect(ctx, c.ID, blockFor)
			})
			p.ctx.Dialogs.Push(d) // reopen the client list, which startChange closed
			return cmd
		}})
}

func clientName(c adminapi.Connection) string {
	return component.Clean(cmp.Or(c.DisplayName(), c.Address))
}

// renderPlaceholder draws a list dialog without rows: a loading notice, an error or a default text.
func renderPlaceholder(a dialog.Area, box component.Box, w int, loading bool, err error, empty string) []string {
	t := a.Theme
	lines := []string{"", t.Paint(style.Dim, "  "+empty), ""}
	switch {
	case loading:
		lines[1] = "  loading" + t.Glyphs.Ellipsis
	case err != nil:
		lines = append(lines[:1], component.Wrap(t.Glyphs.Down+" "+component.Clean(err.Error()), w-4)...)
	}
	return box.Render(t, lines, w, min(a.H, len(lines)+2))
}

// View implements [dialog.Dialog].
func (d *clientsDialog) View(a dialog.Area) []string {
	t, w := a.Theme, min(140, a.W)
	box := component.Box{Title: t.Paint(style.Strong, "clients"), Focus: true, Footer: t.Paint(style.Dim, "d disconnect  r refresh  esc close")}
	if d.queue != "" {
		box.Title += t.Paint(style.Dim, " of ") + component.Cut(d.queue, w/2, t.Glyphs.Ellipsis)
	}
	if d.err != nil || len(d.list) == 0 {
		return renderPlaceholder(a, box, w, d.loading && d.err == nil, d.err, "no clients")
	}
	box.Right = component.Grouped(uint64(len(d.list)))
	details := d.renderDetails(t, w-4)
	tb := component.Table{Columns: []component.Column{{Title: "CLIENT"}, {Title: "UNACKED", Width: 7, Right: true}, {Title: "OLDEST", Width: 8, Right: true},
		{Title: "RECV/s", Width: 7, Right: true}, {Title: "SEND/s", Width: 7, Right: true}, {Title: "ADDRESS", Width: 21}, {Title: "SUBSCRIPTIONS", Width: max(12, w/4)}}, Cursor: d.cursor.At, Focus: true}
	for _, c := range d.list {
		held, consumes := "–", "–"
		if c.Unacked > 0 {
			held = component.Span(time.Duration(c.UnackedMS) * time.Millisecond)
		}
		if len(c.Consumers) > 0 {
			consumes = component.Clean(c.Consumers[0].Destination)
		}
		if c.Subscriptions > 1 {
			consumes = fmt.Sprintf("%d: %s", c.Subscriptions, consumes)
		}
		tb.Rows = append(tb.Rows, []string{clientName(c), component.Grouped(uint64(c.Unacked)), held, component.Short(c.OutRate), component.Short(c.InRate), c.Address, consumes})
	}
	rows := min(len(tb.Rows)+1, max(2, a.H-2-len(details)))
	lines := append(tb.Render(t, w-2, rows), details...)
	return box.Render(t, lines, w, min(a.H, len(lines)+2))
}

// maxConsumerLines limits the number of consumers listed for the selected client.
const maxConsumerLines = 5

// renderDetails describes the selected client and its consumers.
func (d *clientsDialog) renderDetails(t style.Theme, w int) []string {
	c := d.selectedClient()
	facts := []string{"", fmt.Sprintf("  %s   connected at %s   sent %s   received %s", c.Protocol, c.Since.Format("15:04:05"), component.Grouped(c.Sent), component.Grouped(c.Delivered))}
	if c.Unread > 0 {
		facts[1] += t.Paint(style.Warn, "   unread "+component.Bytes(float64(c.Unread)))
	}
	for i, x := range c.Consumers {
		if i == maxConsumerLines {
			return append(facts, t.Paint(style.Dim, fmt.Sprintf("  %s and %d more", t.Glyphs.Ellipsis, c.Subscriptions-i)))
		}
		text := fmt.Sprintf("  %s %s   %d unacknowledged, prefetch %d, ack mode %s", t.Glyphs.Dot, component.Clean(x.Destination), x.Unacked, x.Prefetch, x.Ack)
		if x.Selector != "" {
			text += "   selector " + component.Clean(x.Selector)
		}
		facts = append(facts, component.Cut(text, w, t.Glyphs.Ellipsis))
	}
	return facts
}
