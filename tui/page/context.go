package page

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/trace"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/operation"
	"baton/tui/style"
)

// Frame is the input for drawing a screen.
type Frame struct {
	Snap  *data.Snapshot // displayed snapshot, which is older than the live one during playback
	Theme style.Theme
	W, H  int // size of the screen's body in cells
	// DialogRows is the number of rows that an open dialog has taken from H. A screen adds it to H when it
	// computes the layout of the timeline or the diagram, so that a dialog does not move their rows.
	DialogRows int
	Now        time.Time // current time for the failover stopwatch; never earlier than Snap.At
	Hints      Hints
	// Replay explains the phases that the slow replay of a failover has reached, oldest first. It is
	// empty outside a replay.
	Replay []ReplayStep
	// JoinCode is the code with which SSH viewers join, or "". It is not part of Snap, which viewers and recordings also get.
	JoinCode string
}

// ReplayStep explains one phase of a failover.
type ReplayStep struct {
	Since string // time since the start of the outage, such as "+12 ms" or "about 21.0 s"; may be empty
	Text  string
}

// Small reports whether the frame is too small for panes side by side.
func (f Frame) Small() bool { return f.W < 70 || f.H < 16 }

// Hints holds the key names that screens show for global actions. "" means an unavailable action.
type Hints struct {
	ActionMenu, Replay string
	Undo               string // what the undo key would do, such as "start n1"
}

// Context holds the state and services that the root model shares with all screens. The root model
// updates the fields. A Context may be used only on the Bubble Tea goroutine, so a tea.Cmd must
// copy the values that it needs.
//
// The methods update the status line and the dialogs synchronously. If a dialog opened
// asynchronously, keys typed in the meantime would trigger other actions.
type Context struct {
	Frame
	Live    *data.Snapshot // newest snapshot; actions must use it instead of Snap
	Screen  string         // name of the current screen
	Status  Status
	Dialogs dialog.Stack
	Saved   []operation.SavedFile // the files of the last save on any screen that no load has sent

	running *runningOperation // nil if there is none
	outcome *outcome          // result of an earlier operation that is still shown or checked; may be nil
	unsaved operation.Unsaved // what the exports of this console have omitted

	Base         context.Context // parent context of all commands
	Queues       Queues          // queue operations; nil if queues cannot be accessed
	Lessons      LessonRunner    // lesson control; nil if this console cannot run lessons
	Launched     bool            // the console started the cluster
	ReadOnly     string          // reason why changes to the cluster are refused; empty if they are allowed
	Past         string          // reason why changes are refused behind a view of the past; empty if the view is live
	ExportDir    string          // directory for saved files; empty disables saving
	Home         string          // directory for ~ in a path; empty if it is unknown
	CommandFlags string          // flags that select this cluster on the command line; may be empty
	SendFlags    string          // replace CommandFlags in baton send
	Clipboard    io.Writer       // terminal that receives OSC 52 sequences

	// Open follows a link. The esc key then returns to the current screen.
	Open func(Link) tea.Cmd
	// Show switches to the named screen and clears the navigation history.
	Show func(screen string)
	// Rewind shows the first snapshot of a period, including both bounds. It reports false if the history has none.
	Rewind func(from, to time.Time) bool
	// OpenNodeMenu opens the menu of the actions on nodes.
	OpenNodeMenu func() tea.Cmd
	// OffersAction reports whether the action menu can run an action, such as kill, on some node now.
	OffersAction func(name string) bool
}

// ShowsPast reports whether the screen is frozen, or shows a replay or a recording.
func (c *Context) ShowsPast() bool { return c.Past != "" || c.Snap.Playback != nil }

// DisabledReason returns the reason why the binding cannot run now, or "" if it can run.
func (c *Context) DisabledReason(b keymap.Binding) string {
	if b.Mutates && c.ReadOnly != "" {
		return c.ReadOnly
	}
	if (b.Mutates || b.Votes) && c.Past != "" {
		return cmp.Or(b.Disabled, c.Past)
	}
	return b.Disabled
}

// Offered removes the bindings that would change the cluster but are refused now, so that they are not
// advertised. It keeps those that only wait for the live view. It modifies keys.
func (c *Context) Offered(keys keymap.Map) keymap.Map {
	return slices.DeleteFunc(keys, func(b keymap.Binding) bool {
		why := c.DisabledReason(b)
		if why == "" || why == c.Past {
			return false
		}
		disabledByReadOnly := why == c.ReadOnly // c.ReadOnly holds the reason for read-only mode
		return b.Mutates || disabledByReadOnly
	})
}

// Listed is like Offered, but also removes the other bindings that have no effect now. It modifies keys.
func (c *Context) Listed(keys keymap.Map) keymap.Map {
	return slices.DeleteFunc(c.Offered(keys), func(b keymap.Binding) bool { return b.Unlisted || b.Disabled != "" })
}

// OutsideLesson disables the bindings that change the cluster while a lesson follows one message. It modifies keys.
func (c *Context) OutsideLesson(keys keymap.Map) keymap.Map {
	for i := range keys {
		if keys[i].Mutates && c.Live.Message() != nil {
			keys[i].Disabled = "only the lesson changes this cluster"
		}
	}
	return keys
}

// IfWritable returns a hint for keys that change the cluster, or "" on a read-only console.
func (c *Context) IfWritable(hint string) string {
	if c.ReadOnly != "" {
		return ""
	}
	return hint
}

// NoSnapshotReason returns a reason for disabling a binding until the first snapshot arrives, and then
// "".
func (c *Context) NoSnapshotReason() string {
	return keymap.Unless(c.Snap != nil, "no cluster data yet")
}

// Run runs the binding's action. If the action is unavailable, Run shows the reason instead.
func (c *Context) Run(b keymap.Binding) tea.Cmd {
	if reason := c.DisabledReason(b); reason != "" {
		return c.Status.Info(b.Label + ": " + reason)
	}
	return b.Run()
}

// ChooseKill shows the lesson screen, on which the lesson asks for a prediction before it kills the node. An
// empty node cancels the choice. c.Lessons must not be nil.
func (c *Context) ChooseKill(node string) tea.Cmd {
	if err := c.Lessons.ChooseKill(node); err != nil {
		return c.Status.Info(err.Error())
	}
	if c.Screen == LessonScreen {
		return nil
	}
	return c.Open(Link{Screen: LessonScreen, Item: c.Live.Lesson.Name})
}

// Async returns a command that calls f with a timeout. Its result is delivered to every screen.
func (c *Context) Async(timeout time.Duration, f func(context.Context) tea.Msg) tea.Cmd {
	parent := c.Base
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(parent, timeout)
		defer cancel()
		return f(ctx)
	}
}

// Request returns a command that calls fetch in the background with a timeout. It then passes the results to apply on the
// Bubble Tea goroutine.
func Request[T any](
	c *Context, timeout time.Duration, fetch func(context.Context, Queues) (T, error), apply func(T, error) tea.Cmd,
) tea.Cmd {
	queues := c.Queues
	return c.Async(timeout, func(ctx context.Context) tea.Msg {
		result, err := fetch(ctx, queues)
		return callbackMsg(func() tea.Cmd { return apply(result, err) })
	})
}

// Change runs a change that is no operation in the background. It then shows the returned text or error, and calls reload.
func (c *Context) Change(timeout time.Duration, change func(context.Context, Queues) (string, error), reload func() tea.Cmd) tea.Cmd {
	waiting := c.Status.Info("waiting for the leader" + c.Theme.Glyphs.Ellipsis)
	return tea.Batch(waiting, Request(c, timeout, change, func(text string, err error) tea.Cmd {
		if sets.IsInDoubt(err) {
			err = fmt.Errorf("the change may still take effect: %w", err) // the footer cuts off the end of the text
		}
		return tea.Batch(c.Status.Report(text, err), reload())
	}))
}

// Confirm opens a confirmation dialog with a fixed text, and calls accept if the user agrees. See
// [Context.OpenConfirmation] for the subject.
func (c *Context) Confirm(title string, text []string, subject string, accept func() tea.Cmd) tea.Cmd {
	return c.OpenConfirmation(&dialog.Confirm{Question: dialog.Ask(title, text...), OnAccept: accept}, subject)
}

// OpenConfirmation opens d. On an attached cluster, the dialog names the cluster, and the user must type
// the name given in subject (or its last 16 characters). On a demo cluster, or if subject is empty, the
// user presses y.
func (c *Context) OpenConfirmation(d *dialog.Confirm, subject string) tea.Cmd {
	return c.OpenDialog(c.requireSubject(d, subject))
}

// requireSubject adapts d to the cluster as [Context.OpenConfirmation] describes, and returns d.
func (c *Context) requireSubject(d *dialog.Confirm, subject string) *dialog.Confirm {
	if c.Launched {
		return d
	}
	question := d.Question
	d.Question = func() dialog.Question {
		q := question()
		q.Text = append(slices.Clip(q.Text), "The cluster is "+c.Live.Cluster+".")
		return q
	}
	const maxWordLength = 16
	name := []rune(subject)
	d.Word = string(name[max(0, len(name)-maxWordLength):])
	d.FullName = subject
	d.OnMismatch = func() tea.Cmd { return c.Status.Info("canceled: the name did not match") }
	return d
}

// OpenDialog opens a dialog. The previous dialog returns when it closes. OpenDialog always returns a nil
// command.
func (c *Context) OpenDialog(d dialog.Dialog) tea.Cmd {
	c.Dialogs.Push(d)
	return nil
}

// Queues reads and changes queues, client connections and scheduled messages on the leader. Every
// method may block until its context is done.
type Queues interface {
	// Leader returns the client of the present leader, for package operation. It does not block.
	Leader() (*adminapi.Client, error)
	// RecordAction adds the result of an operation to the events of the console. It does not block.
	RecordAction(description string, changed bool)
	// Browse returns the messages unchanged, so the caller must escape their texts.
	Browse(ctx context.Context, queue string, b adminapi.Browse) (adminapi.Page, error)
	Publish(ctx context.Context, queue, text string) (id string, err error)
	operation.Loader
	// Connections returns the clients that consume from the queue, or all clients if queue is empty.
	Connections(ctx context.Context, queue string) ([]adminapi.Connection, error)
	// Blocks returns the active blocks on clients, oldest first.
	Blocks(ctx context.Context) ([]adminapi.Block, error)
	// Unblock lifts blocks, and describes the result.
	Unblock(ctx context.Context, list []adminapi.Block) (result string, err error)
	Schedules(ctx context.Context, l adminapi.ListSchedules) (adminapi.SchedulePage, error)
	// Transactions returns the prepared transactions, oldest first.
	Transactions(ctx context.Context) ([]adminapi.Transaction, error)
	// ResolveTransaction commits a prepared transaction, or rolls it back if commit is false.
	ResolveTransaction(ctx context.Context, id string, commit bool) error
	// Topics returns the topic statistics. The caller must escape their texts.
	Topics(ctx context.Context) ([]adminapi.Topic, error)
	// QueuePolicy returns the policy in force for a queue.
	QueuePolicy(ctx context.Context, queue string) (adminapi.QueuePolicy, error)
	// Audit returns the audit logs of all nodes. It needs no leader. The caller must escape the texts.
	Audit(ctx context.Context) (data.AuditLog, error)
	// Trace sends a probe message through a dedicated queue and reports the time of each step.
	Trace(ctx context.Context) (trace.Trace, error)
}

// LessonRunner runs lessons. Act and Start may block until their context is done. Leave may block while a
// cluster stops. The other methods do not block.
type LessonRunner interface {
	// Guess records the user's answer to the current question. Choices are numbered from 0.
	Guess(choice int)
	// Act performs the action of the current step.
	Act(ctx context.Context) error
	// Solve performs the solution of the open task, which loses its point.
	Solve(ctx context.Context) error
	// EndReplay reports that the replay for which the current step waits has ended.
	EndReplay()
	// Next advances to the next step.
	Next()
	// Start starts the named lesson, on the repaired demo or on a new cluster.
	Start(ctx context.Context, name string) error
	// ChooseKill selects the node that the learner wants to kill, or cancels the choice if node is empty.
	ChooseKill(node string) error
	// Leave ends the current lesson, and stops its own cluster.
	Leave() error
	// Reveal shows the vote counts to the audience.
	Reveal()
	// TogglePause pauses or resumes a talk.
	TogglePause()
}
