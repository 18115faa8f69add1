package queuecmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

type bulkResult struct {
	Queue string `json:"queue"`
	adminapi.Progress
	Deleted          bool `json:"deleted,omitempty"`           // the queue was deleted
	SchedulesDeleted int  `json:"schedules_deleted,omitempty"` // number of scheduled messages
}

// clearLine is the terminal output that erases a progress line.
const clearLine = "\r\x1b[K"

// bulkOperation performs a purge or a move. It calls report with its progress, unless report is nil.
type bulkOperation func(report func(adminapi.Progress)) (adminapi.Progress, error)

// runBulk runs a purge or a move. It shows the progress on standard error, if that is a terminal.
// `verb` labels the count, as in "purged".
func runBulk(cmd *cobra.Command, verb string, run bulkOperation) (adminapi.Progress, error) {
	w := cmd.ErrOrStderr()
	if !cli.IsTerminal(w) {
		return run(nil)
	}
	defer fmt.Fprint(w, clearLine)
	return run(func(p adminapi.Progress) { fmt.Fprintf(w, "\r%d of %d %s", p.Done, p.Total, verb) })
}

func (r bulkResult) print(cmd *cobra.Command, verb string) error {
	text := fmt.Sprintf("%d %s", r.Done, verb)
	if r.Kept > 0 {
		text += fmt.Sprintf(", %d remaining: %s", r.Kept, r.Reason)
	}
	if r.Deleted {
		text += fmt.Sprintf(", queue %s deleted", destination.QuoteQueue(r.Queue))
	}
	return cli.Printf(cmd, r, "%s\n", text)
}

// withRemainder adds the message count of a preview to its effect, and describes the messages that would remain.
func withRemainder(effect cli.Effect, preview adminapi.Progress) cli.Effect {
	if preview.Kept > 0 {
		effect.Text += fmt.Sprintf(" It leaves %s: %s.", textfmt.Count(preview.Kept, "message"), escape.Text(preview.Reason))
	}
	return effect.WithMessageCount(preview.Done)
}

// advisedConsumersMax is the maximum number of consumers that adviseOnUnacked lists.
const advisedConsumersMax = 10

// adviseOnUnacked prints how to remove the unacknowledged messages that a purge or a move has left, if there
// are any.
func (r bulkResult) adviseOnUnacked(cmd *cobra.Command, admin *adminapi.Client) {
	if r.Unacked == 0 {
		return
	}
	w := cmd.ErrOrStderr()
	clients, err := admin.Connections(cmd.Context(), r.Queue)
	if err == nil && len(clients) == 0 {
		fmt.Fprintln(w, "Transactions hold these messages. Repeat this command after they have ended (see: baton transaction list).")
		return
	}
	queue := destination.QueueArgument(r.Queue)
	clients = slices.DeleteFunc(clients, func(c adminapi.Connection) bool { return c.Unacked == 0 })
	fmt.Fprintln(w, "Consumers have prefetched these messages. To remove them, pause the queue and disconnect the consumers:")
	fmt.Fprintf(w, "  baton queue pause %s\n", queue)
	for _, c := range clients[:min(len(clients), advisedConsumersMax)] {
		fmt.Fprintf(w, "  baton client disconnect %d\n", c.ID)
	}
	if len(clients) == 0 || len(clients) > advisedConsumersMax {
		fmt.Fprintf(w, "Disconnect any other consumers too (see: baton client list --queue %s).\n", queue)
	}
	fmt.Fprintf(w, "Then repeat this command, and resume the queue:\n  baton queue resume %s\n", queue)
}

// addMessageFlag adds --message.
func addMessageFlag(c *cobra.Command, refs *[]string) {
	c.Flags().StringSliceVar(refs, "message", nil,
		"select only the messages with these `references` from baton queue browse")
}
