package clients

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/tui/dialog"
	"baton/tui/operation"
)

// promptDisconnect asks how long to block reconnects, and then closes the connections of the marked or selected rows.
// For one connection, the prompt is the question. For several, the question follows.
func (m *model) promptDisconnect() tea.Cmd {
	rows := m.Targets()
	targets := make([]adminapi.Connection, 0, len(rows))
	for _, r := range rows {
		targets = append(targets, r.connections()...)
	}
	everyone := m.everyone
	reload := func(operation.Result) tea.Cmd { return m.Reload() }
	submit := func(text string) tea.Cmd {
		blockFor, err := time.ParseDuration(cmp.Or(text, "0"))
		if err != nil || blockFor < 0 || blockFor > adminapi.MaxBlockDuration {
			return m.ctx.Status.Error(fmt.Sprintf("invalid duration %q: enter 0s to %s, such as 30s or 5m",
				text, adminapi.MaxBlockDuration))
		}
		plan := operation.Disconnect(targets, everyone, blockFor)
		if len(targets) == 1 {
			return m.ctx.Start(plan, reload)
		}
		return m.ctx.ConfirmPlan(plan, reload)
	}
	const blockHint = "To block reconnects, enter a duration such as 30s. Leave empty to allow them."
	prompt := &dialog.Prompt{
		Title:    "block reconnects",
		Input:    dialog.NewInput("", 16),
		Text:     blockHint + " A question with the connections follows.",
		OnSubmit: submit,
	}
	if len(targets) == 1 {
		plan := operation.Disconnect(targets, everyone, 0)
		prompt.Title = plan.Title
		prompt.Text = strings.Join(plan.Text, "\n") + " " + blockHint + "\n" + sets.DescribeBlock(targets, everyone)
		prompt.Command = m.ctx.CommandLine(plan.Command)
	}
	return m.ctx.OpenDialog(prompt)
}
