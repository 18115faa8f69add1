package queuecmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

// bulkResult is the printed result for one queue. Its Queue is the original name.
type bulkResult struct {
	adminapi.QueueResult
	Failure string `json:"error,omitempty"` // set if the command has handled only a part
	Code    string `json:"code,omitempty"`

	err error // see [sets.Outcome]
}

// MarshalJSON prints the name of the queue as an argument.
func (r bulkResult) MarshalJSON() ([]byte, error) {
	type plain bulkResult // has no methods
	r.Queue = destination.EscapeQueue(r.Queue)
	return json.Marshal(plain(r))
}

// describeResult returns a result as one line. verb labels the count, as in "purged".
func describeResult(r adminapi.QueueResult, verb string) string {
	text := fmt.Sprintf("%d %s", r.Done, verb)
	if r.Kept > 0 {
		text += fmt.Sprintf(", %d remaining: %s", r.Kept, r.Reason)
	}
	if r.Deleted {
		text += fmt.Sprintf(", queue %s deleted", destination.QuoteQueue(r.Queue))
	}
	return text
}

// finish prints the notes on the result of a command for a single queue, and returns the error of the command. ended is
// the error that has ended the job early.
func (r bulkResult) finish(cmd *cobra.Command, admin *adminapi.Client, verb string, ended error) error {
	if r.SchedulesDeleted > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s deleted\n", textfmt.Count(r.SchedulesDeleted, "scheduled message"))
	}
	if len(r.KeptRefs) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "not %s: %s\n", verb, listKeptRefs(r.Progress))
	}
	if err := cmp.Or(ended, r.err); err != nil {
		return err
	}
	r.adviseOnUnacked(cmd, admin)
	if r.Failure != "" {
		return cli.Exit(cli.ExitFailure, nil) // the output explains the failure
	}
	return nil
}

// describeRest returns the sentences on the messages that a job would leave in one queue, each after a space.
func describeRest(preview adminapi.Progress) (text string) {
	if preview.Kept > 0 {
		text = " " + sets.DescribeKept(preview)
	}
	if len(preview.KeptRefs) > 0 {
		text += fmt.Sprintf(" It skips %s.", listKeptRefs(preview))
	}
	return text
}

// listKeptRefs returns the references in p.KeptRefs in the notation of --message, and counts those that it lacks.
func listKeptRefs(p adminapi.Progress) string {
	text := strings.Join(p.KeptRefs, ",")
	if more := int(p.Kept-p.Unacked) - len(p.KeptRefs); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// onlyError returns the error of an action on a single item.
func onlyError[T any](outcomes sets.Outcomes[T], ended error) error {
	if ended != nil {
		return ended
	}
	return outcomes[0].Err
}

// explainInterruption adds to the error of a request that the leader may have done more than it has reported.
func explainInterruption(err error) error {
	if !sets.IsInDoubt(err) {
		return err
	}
	return fmt.Errorf("%w; the operation may be partly done, so repeat the command for the rest", err)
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
