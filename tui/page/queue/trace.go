package queue

import (
	"context"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/trace"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/page"
	"baton/tui/style"
)

// traceMessage sends a probe message and then shows its path through the cluster.
func (p *Page) traceMessage() tea.Cmd {
	waiting := p.ctx.Status.Info("tracing a test message" + p.ctx.Theme.Glyphs.Ellipsis)
	sendProbe := func(ctx context.Context, q page.Queues) (trace.Trace, error) { return q.Trace(ctx) }
	request := page.Request(p.ctx, data.ListTimeout, sendProbe, p.showTrace)
	return tea.Batch(waiting, request)
}

// showTrace opens the dialog with the steps of a traced message, or shows err in the status line.
func (p *Page) showTrace(t trace.Trace, err error) tea.Cmd {
	if err != nil {
		return p.ctx.Status.Error(err.Error())
	}
	p.ctx.Status.Clear()
	return p.ctx.OpenDialog(&traceDialog{t})
}

// traceDialog shows the steps of a traced message.
type traceDialog struct{ trace.Trace }

// HandleKey implements [dialog.Dialog]. It ignores text, because the rest of that text would reach the list.
func (d *traceDialog) HandleKey(s *dialog.Stack, msg tea.KeyMsg) tea.Cmd {
	if key := msg.String(); key == "esc" || key == "enter" {
		s.Pop()
	}
	return nil
}

// View implements [dialog.Dialog].
func (d *traceDialog) View(a dialog.Area) []string {
	t := a.Theme
	heading := d.ID + t.Paint(style.Dim, "   log position "+component.Grouped(d.Position))
	lines := []string{heading, ""}
	for _, s := range d.Steps {
		at := t.Paint(style.Accent, component.PadLeft(s.FormatTime(), 12))
		node := component.Pad(t.Paint(style.Strong, s.Node), 5)
		lines = append(lines, at+"  "+node+" "+s.What)
	}
	box := a.Box("message trace", "times use each node's clock  esc close")
	return a.Render(box, lines)
}
