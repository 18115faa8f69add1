package page

import (
	"context"
	"strings"
	"sync/atomic"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/dialog"
	"baton/tui/operation"
	"baton/tui/style"
)

// progress passes the progress of a background task to the views. Each snapshot redraws them, so it needs no timer.
type progress struct{ text atomic.Pointer[string] }

func (p *progress) report(text string) { p.text.Store(&text) }

// describe returns the last report, or else the given text.
func (p *progress) describe(otherwise string) string {
	if text := p.text.Load(); text != nil {
		return *text
	}
	return otherwise
}

// Ask runs a preview in the background, and then continues as [Context.ConfirmPlan]. A dialog with the given title
// receives all keys in the meantime, and lets the user cancel.
func (c *Context) Ask(title string, preview operation.Preview, done Done) tea.Cmd {
	if c.running != nil {
		return c.refuseSecondOperation()
	}
	ctx, cancel := context.WithCancel(c.Base)
	d := &previewDialog{title: title, cancel: cancel}
	c.Dialogs.Push(d)
	queues, unsaved := c.Queues, c.unsaved
	return func() tea.Msg {
		defer cancel()
		var plan *operation.Plan
		admin, err := queues.Leader()
		if err == nil {
			plan, err = unsaved.Warn(preview)(ctx, admin, d.report)
		}
		return callbackMsg(func() tea.Cmd {
			d.err = err
			if err == nil {
				c.Dialogs.Replace(d, c.questionFor(plan, done))
			}
			return nil
		})
	}
}

// ConfirmPlan asks the question of a plan, and continues as [Context.Start] if the user agrees.
func (c *Context) ConfirmPlan(plan *operation.Plan, done Done) tea.Cmd {
	if c.running != nil {
		return c.refuseSecondOperation()
	}
	return c.OpenDialog(c.questionFor(plan, done))
}

func (c *Context) questionFor(plan *operation.Plan, done Done) *dialog.Confirm {
	question := dialog.Question{Title: component.Clean(plan.Title), Command: c.CommandLine(plan.Command)}
	for _, line := range plan.Text {
		question.Text = append(question.Text, component.Clean(line))
	}
	asked := c.Live
	verb, _, _ := strings.Cut(plan.Title, " ")
	return c.requireSubject(&dialog.Confirm{
		Question: func() dialog.Question { return question },
		Verb:     verb,
		OnAccept: func() tea.Cmd {
			if !asked.SameCluster(c.Live) {
				return c.Status.Error(verb + " was not run: the console now shows another cluster")
			}
			return c.Start(plan, done)
		},
	}, component.Clean(plan.Subject))
}

// CommandLine returns a command for display, with the flags that select this cluster.
func (c *Context) CommandLine(command operation.Command) string {
	flags := c.clusterFlags()
	if command.IsSend() && (c.Live == nil || !c.Live.OfLessonCluster()) {
		flags = c.SendFlags
	}
	return component.Clean(command.Line(flags))
}

// previewDialog stands in for a question until its preview has ended. It then shows the error of the preview, if any.
type previewDialog struct {
	progress
	title  string
	cancel context.CancelFunc
	err    error
}

// HandleKey implements [dialog.Dialog]. It ignores an answer, because the user has not seen the question.
func (d *previewDialog) HandleKey(s *dialog.Stack, msg tea.KeyMsg) tea.Cmd {
	if key := msg.String(); key == "esc" || key == "enter" && d.err != nil {
		d.cancel()
		s.Pop()
	}
	return nil
}

// View implements [dialog.Dialog].
func (d *previewDialog) View(a dialog.Area) []string {
	t := a.Theme
	if d.err != nil {
		return a.Render(a.Box(d.title, "esc close"), WrapText(t, style.Warn, "Nothing was changed. "+d.err.Error(), a.Inner()))
	}
	return a.Render(a.Box(d.title, "esc cancel"), []string{"counting" + t.Glyphs.Ellipsis + " " + d.describe("")})
}
