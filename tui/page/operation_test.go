package page

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/operation"
)

// A testOperation is a console with a plan that records its runs.
type testOperation struct {
	Queues
	ctx       *Context
	plan      *operation.Plan
	result    operation.Result // of the plan
	leaderErr error

	causes  []error // for each run, the cause with which its context had ended
	actions []string
}

func newTestOperation(t *testing.T) *testOperation {
	o := &testOperation{result: operation.Result{Summary: "deleted"}}
	o.ctx = &Context{Base: t.Context(), Queues: o, Launched: true, Live: &data.Snapshot{Leader: "n1", Epoch: 1}}
	o.plan = &operation.Plan{Title: "delete queue orders", Subject: "orders"}
	o.plan.Run = func(ctx context.Context, _ *adminapi.Client, _ operation.Report) operation.Result {
		o.causes = append(o.causes, context.Cause(ctx))
		return o.result
	}
	return o
}

func (o *testOperation) Leader() (*adminapi.Client, error) { return nil, o.leaderErr }

func (o *testOperation) RecordAction(text string, _ bool) { o.actions = append(o.actions, text) }

func ignoreResult(operation.Result) tea.Cmd { return nil }

// ask starts a preview that ends with err.
func (o *testOperation) ask(err error) tea.Cmd {
	preview := func(context.Context, *adminapi.Client, operation.Report) (*operation.Plan, error) { return o.plan, err }
	return o.ctx.Ask("delete", preview, ignoreResult)
}

// finish runs a background command, which may be nil, and applies its result.
func (o *testOperation) finish(cmd tea.Cmd) {
	if cmd != nil {
		o.ctx.Update(cmd())
	}
}

// press sends a key to the open dialog.
func (o *testOperation) press(key tea.KeyMsg) tea.Cmd {
	return o.ctx.Dialogs.Top().HandleKey(&o.ctx.Dialogs, key)
}

var (
	yesKey   = tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune("y")}
	enterKey = tea.KeyMsg{Type: tea.KeyEnter}
)

func TestPlanRunsOnlyAfterItsQuestionIsAnswered(t *testing.T) {
	o := newTestOperation(t)
	preview := o.ask(nil)
	require.Nil(t, o.press(yesKey), "the user has not seen the question")
	require.Nil(t, o.press(enterKey))
	o.finish(preview)
	require.Empty(t, o.causes)
	o.finish(o.press(yesKey))
	require.Equal(t, []error{nil}, o.causes)
	require.Equal(t, []string{"deleted"}, o.actions)
	require.Equal(t, "deleted", o.ctx.Status.Text)

	preview = o.ask(nil)
	o.press(tea.KeyMsg{Type: tea.KeyEsc})
	o.finish(preview)
	require.Nil(t, o.ctx.Dialogs.Top(), "a canceled preview asks no question")

	for _, x := range []struct{ preview, leader error }{{preview: errors.New("refused")}, {leader: errors.New("no leader")}} {
		o.leaderErr = x.leader
		o.finish(o.ask(x.preview))
		require.Nil(t, o.press(yesKey), "a failed preview asks no question")
		o.press(enterKey)
		require.Nil(t, o.ctx.Dialogs.Top())
	}
	o.finish(o.ctx.Start(o.plan, ignoreResult))
	require.Contains(t, o.actions[1], "Nothing was changed: no leader")
	require.Len(t, o.causes, 1)
}

func TestAttachedConsoleRequiresTheSubject(t *testing.T) {
	o := newTestOperation(t)
	o.ctx.Launched = false
	o.ctx.ConfirmPlan(o.plan, ignoreResult)
	o.press(yesKey)
	o.press(enterKey)
	require.Empty(t, o.ctx.RunningOperation())
	o.ctx.ConfirmPlan(o.plan, ignoreResult)
	o.press(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune("orders")})
	o.press(enterKey)
	require.Equal(t, o.plan.Title, o.ctx.RunningOperation())
}

func TestPlanDoesNotRunOnAnotherCluster(t *testing.T) {
	o := newTestOperation(t)
	o.ctx.ConfirmPlan(o.plan, ignoreResult)
	o.ctx.Live = &data.Snapshot{Lesson: &data.Lesson{}}
	o.ctx.Live.Lesson.ClusterFlags = "--zk-path /lesson"
	o.press(yesKey)
	require.Empty(t, o.ctx.RunningOperation())
	require.Contains(t, o.ctx.Status.Text, "another cluster")
}

func TestOnlyOneOperationRuns(t *testing.T) {
	o := newTestOperation(t)
	o.ctx.Start(o.plan, ignoreResult)
	o.ask(nil)
	o.ctx.ConfirmPlan(o.plan, ignoreResult)
	require.Nil(t, o.ctx.Dialogs.Top())
	o.ctx.Start(&operation.Plan{Title: "second"}, ignoreResult)
	require.Equal(t, o.plan.Title, o.ctx.RunningOperation())
}

func TestUserOrNewLeaderCancelsARun(t *testing.T) {
	for _, x := range []struct {
		live          data.Snapshot
		followsLeader bool
		want          error
	}{
		{data.Snapshot{Leader: "n1", Epoch: 1}, false, nil},
		{data.Snapshot{Epoch: 2}, false, nil},
		{data.Snapshot{Leader: "n2", Epoch: 2}, false, errNewLeader},
		{data.Snapshot{Leader: "n2", Epoch: 2}, true, nil},
	} {
		o := newTestOperation(t)
		o.plan.FollowsLeader = x.followsLeader
		run := o.ctx.Start(o.plan, ignoreResult)
		o.ctx.Live = &x.live
		o.ctx.Update(SnapshotMsg{})
		o.finish(run)
		require.Equal(t, []error{x.want}, o.causes)
	}

	o := newTestOperation(t)
	require.NotEmpty(t, o.ctx.CancelBinding().Disabled)
	run := o.ctx.Start(o.plan, ignoreResult)
	o.ctx.Run(o.ctx.CancelBinding())
	o.finish(run)
	require.Equal(t, []error{errCanceled}, o.causes)
}

func TestUnknownOutcomeIsCheckedUntilALeaderAnswers(t *testing.T) {
	o := newTestOperation(t)
	o.result.Left = []string{"Outcome unknown."}
	o.result.Recheck = func(context.Context, *adminapi.Client) (string, error) { return "All gone.", nil }
	advance := func() tea.Cmd {
		o.ctx.Live.At = o.ctx.Live.At.Add(recheckDelay)
		return o.ctx.Update(SnapshotMsg{})
	}
	o.finish(o.ctx.Start(o.plan, ignoreResult))
	require.True(t, o.ctx.showsResult())
	require.Nil(t, o.ctx.Update(SnapshotMsg{}), "the leader may still commit the last batch")
	o.ctx.Live.Leader = ""
	require.Nil(t, advance())
	o.ctx.Live.Leader, o.leaderErr = "n2", errors.New("no leader")
	o.finish(advance())
	o.leaderErr = nil
	o.finish(advance())
	require.Equal(t, "Checked afterwards. All gone.", o.ctx.outcome.remainder)
	require.Nil(t, advance())

	o.finish(o.ctx.Start(o.plan, ignoreResult))
	recheck := advance()
	o.ctx.Start(o.plan, ignoreResult)
	o.actions = nil
	o.finish(recheck)
	require.Empty(t, o.actions, "the second run may have changed what remains")
}

func TestCreateFileReplacesNoFile(t *testing.T) {
	dir := t.TempDir()
	create := func(text string, failure error) (string, error) {
		return CreateFile(dir, "messages", "jsonl", func(w io.Writer) error {
			_, err := io.WriteString(w, text)
			return errors.Join(err, failure)
		})
	}
	first, err := create("first", nil)
	require.NoError(t, err)
	second, err := create("second", nil)
	require.NoError(t, err)
	_, err = create("incomplete", io.ErrUnexpectedEOF)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)

	for base, want := range map[string]string{first: "first", second: "second"} {
		text, err := os.ReadFile(base + ".jsonl")
		require.NoError(t, err)
		require.Equal(t, want, string(text))
	}
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 2)
}
