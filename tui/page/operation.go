package page

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/keymap"
	"baton/tui/operation"
	"baton/tui/style"
)

// CancelKey cancels the running operation.
const CancelKey = "ctrl+x"

// LoadKey loads a saved file on the queue screen.
const LoadKey = "W"

// The causes with which the console ends an operation.
var (
	errCanceled  = errors.New("you canceled it")
	errNewLeader = errors.New("the leader has changed")
)

// Timing of [operation.Result.Recheck].
const (
	// recheckDelay precedes each attempt. It lets the leader commit the last batch of a canceled request.
	recheckDelay   = 2 * time.Second
	recheckTimeout = 10 * time.Minute
	maxRechecks    = 10
)

// Done receives the result of an operation on the Bubble Tea goroutine, so that a screen can reload its list.
type Done func(operation.Result) tea.Cmd

// callbackMsg applies the result of a background task on the Bubble Tea goroutine.
type callbackMsg func() tea.Cmd

// runningOperation is the run of a plan. A console has at most one.
type runningOperation struct {
	progress
	title  string
	epoch  uint64 // a leader of a later epoch cancels the run
	cancel context.CancelCauseFunc
}

// outcome is a result that needs more than the status line.
type outcome struct {
	operation.Result
	title      string
	closed     bool      // the user has closed the pane
	recheckAt  time.Time // snapshot time of the next attempt; zero if none is planned
	rechecks   int       // number of attempts
	offersNext bool      // a load has left other files of its save
	remainder  string    // result of the recheck, or its state
}

// Start closes all dialogs and runs a plan in the background. It records the result as an action, shows it, and passes it
// to done.
func (c *Context) Start(plan *operation.Plan, done Done) tea.Cmd {
	if c.running != nil {
		return c.refuseSecondOperation()
	}
	c.Dialogs.Clear()
	c.Status.Clear()
	ctx, cancel := context.WithCancelCause(c.Base)
	run := &runningOperation{title: component.Clean(plan.Title), epoch: c.Live.Epoch, cancel: cancel}
	if plan.FollowsLeader {
		run.epoch = math.MaxUint64
	}
	c.running = run
	if c.outcome != nil && len(c.outcome.Left) > 0 {
		c.outcome = nil // this operation would change the result of a recheck
	}
	queues := c.Queues
	return func() tea.Msg {
		defer cancel(nil)
		var result operation.Result
		if admin, err := queues.Leader(); err != nil {
			result = operation.Result{Summary: "did not " + plan.Title, Left: []string{"Nothing was changed: " + err.Error() + "."}}
		} else {
			result = plan.Run(ctx, admin, run.report).CheckLoad(ctx, queues)
		}
		queues.RecordAction(result.String(), result.Changed)
		return callbackMsg(func() tea.Cmd { return tea.Batch(c.finishOperation(run, result), done(result)) })
	}
}

func (c *Context) refuseSecondOperation() tea.Cmd {
	return c.Status.Error("another action is running; wait for it, or press " + CancelKey + " to cancel it")
}

// finishOperation shows a result. The status line suffices unless the user must read or do more.
func (c *Context) finishOperation(run *runningOperation, result operation.Result) tea.Cmd {
	c.running = nil
	if len(result.Saved) > 0 {
		c.Saved = slices.Clone(result.Saved)
	}
	c.unsaved = c.unsaved.With(result.Unsaved)
	if len(result.Left)+len(result.Notes) == 0 && c.CommandLine(result.Reverse) == "" {
		return c.Status.Info(result.Summary)
	}
	c.outcome = &outcome{Result: result, title: run.title}
	if result.Recheck != nil {
		c.outcome.recheckAt = c.Live.At.Add(recheckDelay)
		c.outcome.remainder = "The console will ask the leader what remains."
	}
	return nil
}

// Loaded ends the offer of a file after its load, because a second load would store duplicates. The result of that load then
// counts the remaining files. An unknown path ends all offers, because it can name any of the files.
func (c *Context) Loaded(path string) {
	i := slices.IndexFunc(c.Saved, func(f operation.SavedFile) bool { return f.Path == path })
	if i < 0 {
		c.Saved = nil
		return
	}
	c.Saved = slices.Delete(c.Saved, i, i+1)
	if o := c.outcome; o != nil && len(c.Saved) > 0 {
		o.offersNext = true
		o.Notes = append(slices.Clip(o.Notes), "Not loaded yet: "+textfmt.Count(len(c.Saved), "file")+" of the same save.")
	}
}

// Update handles the messages for the status line and the operations.
func (c *Context) Update(msg tea.Msg) tea.Cmd {
	switch msg := msg.(type) {
	case callbackMsg:
		return msg()
	case SnapshotMsg:
		if c.running != nil && c.Live.Leader != "" && c.Live.Epoch > c.running.epoch {
			c.running.cancel(errNewLeader) // the old leader may never respond
		}
		return c.recheckIfDue()
	}
	return c.Status.Update(msg)
}

// recheckIfDue asks the leader what an interrupted operation has left, and records the answer.
func (c *Context) recheckIfDue() tea.Cmd {
	o := c.outcome
	if o == nil || o.recheckAt.IsZero() || c.Live.At.Before(o.recheckAt) || c.Live.Leader == "" {
		return nil
	}
	o.recheckAt = time.Time{}
	o.rechecks++
	queues, recheck := c.Queues, o.Recheck
	return c.Async(recheckTimeout, func(ctx context.Context) tea.Msg {
		var text string
		admin, err := queues.Leader()
		if err == nil {
			text, err = recheck(ctx, admin)
		}
		return callbackMsg(func() tea.Cmd {
			switch {
			case c.outcome != o:
			case err == nil:
				o.remainder = "Checked afterwards. " + text
				queues.RecordAction("checked after the attempt to "+o.title+". "+text, false)
			case o.rechecks < maxRechecks:
				o.recheckAt = c.Live.At.Add(recheckDelay)
			default:
				o.remainder = "The console cannot check what remains: " + err.Error() + "."
			}
			return nil
		})
	})
}

// RunningOperation returns the title of the running operation, or "".
func (c *Context) RunningOperation() string {
	if c.running == nil {
		return ""
	}
	return c.running.title
}

// CancelBinding returns the binding that cancels the running operation.
func (c *Context) CancelBinding() keymap.Binding {
	run := c.running
	return keymap.Binding{
		Keys:     []string{CancelKey},
		Label:    "cancel",
		Help:     "cancel the rest of the running action",
		Disabled: keymap.Unless(run != nil, "no action is running"),
		Run: func() tea.Cmd {
			run.cancel(errCanceled)
			return nil
		},
	}
}

// CloseResult closes the pane with the result of an operation. It reports false if there is none.
func (c *Context) CloseResult() bool {
	if !c.showsResult() {
		return false
	}
	c.outcome.closed = true
	return true
}

func (c *Context) showsResult() bool {
	return c.running == nil && c.outcome != nil && !c.outcome.closed
}

// RenderOperation draws the pane with the progress or the result of an operation, in at most maxRows rows. It returns
// nil if there is neither.
func (c *Context) RenderOperation(maxRows int) []string {
	t := c.Theme
	box := component.Box{Pad: true, Alarm: style.Accent}
	w := box.Inner(c.W)
	var lines []string
	switch o := c.outcome; {
	case c.running != nil:
		box.Title = t.Paint(style.Strong, component.CutMiddle(c.running.title, max(8, w-6), t.Glyphs.Ellipsis))
		box.Footer = t.Paint(style.Dim, CancelKey+" cancel")
		lines = []string{c.running.describe("waiting for the leader") + t.Glyphs.Ellipsis}
	case c.showsResult():
		box.Title, box.Alarm = t.Paint(style.Good, t.Glyphs.OK+" done"), style.Good
		if len(o.Left) > 0 {
			box.Title, box.Alarm = t.Paint(style.Warn, "incomplete"), style.Warn
		}
		box.Footer = t.Paint(style.Dim, "esc close")
		lines = append(WrapText(t, style.Text, o.Summary, w), WrapText(t, style.Strong, o.remainder, w)...)
		for _, text := range slices.Concat(o.Left, o.Notes) {
			lines = append(lines, WrapText(t, style.Text, text, w)...)
		}
		switch {
		case c.ReadOnly != "" || c.Screen != QueueScreen:
		case o.offersNext:
			box.Footer = t.Paint(style.Dim, LoadKey+" load next  esc close")
		case len(o.Saved) > 0:
			box.Footer = t.Paint(style.Dim, LoadKey+" load again  esc close")
		}
		lines = append(lines, component.CommandLines(t, c.CommandLine(o.Reverse), w, maxRows)...)
	default:
		return nil
	}
	return box.Render(t, lines, c.W, min(len(lines)+2, maxRows))
}

// WrapText sanitizes text and draws it in lines of w cells. It also breaks a word that is too long, such as a path.
func WrapText(t style.Theme, role style.Role, text string, w int) (lines []string) {
	for _, wrapped := range textfmt.Wrap(component.Clean(text), w) {
		for _, line := range component.Break(wrapped, w) {
			lines = append(lines, t.Paint(role, line))
		}
	}
	return lines
}
