package queuecmd

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

// progress shows how far a long verb is: lines of JSON, or one line on a
// terminal that changes.
type progress struct {
	cmd    *cobra.Command
	done   string // what happens to a message, as in purged
	asJSON bool
	live   bool
}

func newProgress(cmd *cobra.Command, done string, asJSON bool) *progress {
	return &progress{cmd, done, asJSON, cli.IsTerminal(cmd.ErrOrStderr())}
}

func (p *progress) tell(x adminapi.Progress) {
	switch {
	case p.asJSON:
		_ = json.NewEncoder(p.cmd.OutOrStdout()).Encode(x)
	case p.live && !x.Finished:
		fmt.Fprintf(p.cmd.ErrOrStderr(), "\r%d of %d %s", x.Done, x.Total, p.done)
	}
}

// end says what came out.
func (p *progress) end(x adminapi.Progress, err error) error {
	if p.live && !p.asJSON {
		fmt.Fprint(p.cmd.ErrOrStderr(), "\r\x1b[K")
	}
	if err != nil || p.asJSON {
		return err
	}
	fmt.Fprintf(p.cmd.OutOrStdout(), "%d %s", x.Done, p.done)
	if x.Kept > 0 {
		fmt.Fprintf(p.cmd.OutOrStdout(), ", %d left: %s", x.Kept, x.Why)
	}
	fmt.Fprintln(p.cmd.OutOrStdout())
	return nil
}

func PurgeCommand() *cobra.Command {
	var o cli.OperatorFlags
	var yes, remove, asJSON bool
	var refs []string
	c := &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Remove the messages of a queue, all or some",
		Long: `Removes what is in the queue when it begins, but for the messages that consumers have at the moment, or those that
--message names, as browse shows them.
With --delete the queue goes as well, if it is empty then and nobody consumes it, and so does what is
scheduled for it and for nothing else: it would come back.`,
		Args: oneArgument("queue to purge"),
		RunE: func(cmd *cobra.Command, args []string) error {
			queue := queueName(args[0])
			if remove && len(refs) > 0 {
				return cli.UsageError("a queue is deleted with all of its messages: leave out --message or --delete")
			}
			what := "All messages of %q will be gone."
			switch {
			case len(refs) > 0:
				what = fmt.Sprintf("%d messages", len(refs)) + " of %q will be gone."
			case remove:
				what = "All messages of %q, and those that are scheduled for it, will be gone."
			}
			if err := cli.Confirm(cmd, yes, fmt.Sprintf(what, queue)); err != nil {
				return err
			}
			admin, err := o.Leader(cmd.Context())
			if err != nil {
				return err
			}
			if remove { // first, so that nothing comes while the queue is emptied
				n, err := admin.RemoveSchedules(cmd.Context(), adminapi.ScheduleFilter{Queue: queue})
				if err != nil {
					return err
				}
				if n > 0 {
					fmt.Fprintf(cmd.ErrOrStderr(), "%d removed that were scheduled for it\n", n)
				}
			}
			p := newProgress(cmd, "purged", asJSON)
			var last adminapi.Progress
			if len(refs) > 0 {
				last, err = admin.Remove(cmd.Context(), queue, refs, p.tell)
			} else {
				last, err = admin.Purge(cmd.Context(), queue, p.tell)
			}
			if err := p.end(last, err); err != nil || !remove {
				return err
			}
			return admin.DeleteQueue(cmd.Context(), queue)
		},
	}
	o.AddFlags(c)
	c.Flags().BoolVar(&yes, "yes", false, "yes, remove them")
	c.Flags().StringSliceVar(&refs, "message", nil, "only these messages, as browse names them")
	c.Flags().BoolVar(&remove, "delete", false, "delete the queue afterwards")
	c.Flags().BoolVar(&asJSON, "json", false, "print progress as JSON, one object a line")
	return c
}

func MoveCommand() *cobra.Command {
	var o cli.OperatorFlags
	var m adminapi.Move
	var back, asJSON bool
	c := &cobra.Command{
		Use:   "move QUEUE",
		Short: "Move messages to another queue, or dead letters back to where they came from",
		Long: `Moves all messages of a queue that no consumer has, or those that --message names, as browse shows them.
Each message is moved atomically. It keeps its ID, original destination, failure cause and redelivered flag.
Its redelivery count starts again. If any message is left behind, the exit code is 1.`,
		Example: "  baton move DLQ --back\n  baton move orders --to orders.old --message 4-17,4-19",
		Args:    oneArgument("queue to move messages from"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if back == (m.To != "") {
				return cli.UsageError("say where to: either --to a queue, or --back to where dead letters came from")
			}
			m.To, m.All = queueName(m.To), len(m.Refs) == 0
			admin, err := o.Leader(cmd.Context())
			if err != nil {
				return err
			}
			p := newProgress(cmd, "moved", asJSON)
			last, err := admin.MoveMessages(cmd.Context(), queueName(args[0]), m, p.tell)
			if err := p.end(last, err); err != nil || last.Kept == 0 {
				return err
			}
			return cli.Exit(cli.ExitFailure, nil) // the output has the number and the reason
		},
	}
	o.AddFlags(c)
	c.Flags().StringVar(&m.To, "to", "", "queue to move them to")
	c.Flags().BoolVar(&back, "back", false, "move dead letters back to the queues that they came from")
	c.Flags().StringSliceVar(&m.Refs, "message", nil, "only these messages, as browse names them")
	c.Flags().BoolVar(&asJSON, "json", false, "print progress as JSON, one object a line")
	return c
}
