package queuecmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

const moveHelp = selectionHelp + `

Each message is moved atomically, and unacknowledged messages are skipped. A
message keeps its ID, original destination, failure cause and redelivered flag.
Its redelivery count is reset. If any message is left behind, the exit code is 1.`

func moveCommand() *cobra.Command {
	var to string
	c := newMoveCommand(&to, &cobra.Command{
		Use:   "move QUEUE",
		Short: "Move messages to another queue",
		Long: "Move all messages of a queue, or the selected ones, to another queue.\n" +
			"The routes of the target do not apply. If it has any, a user needs the permission bypass for it.\n" +
			"A durable subscription, written durable:CLIENT:NAME, accepts only its own dead letters.\n\n" + moveHelp,
		Example: "  baton queue move orders --to orders.old\n" +
			"  baton queue move orders --to orders.old --message 4-17,4-19\n" +
			"  baton queue move orders --to orders.held --selector \"customer = '4711'\"",
	})
	c.Flags().StringVar(&to, "to", "", "target `queue` (required)")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if to == "" {
			return cli.UsageError("--to is missing: specify the target queue, or use baton queue retry for dead letters")
		}
		name, err := parseQueue("--to", to)
		if err != nil {
			return fmt.Errorf("%w; to send messages to a topic or to several queues, use baton queue forward", err)
		}
		to = destination.FormatQueue(name)
		return run(cmd, args)
	}
	return c
}

func retryCommand() *cobra.Command {
	return newMoveCommand(new(""), &cobra.Command{
		Use:   "retry QUEUE",
		Short: "Move dead letters back to their original queues or subscriptions",
		Long: "Move the messages of a dead-letter queue back to their original queues.\n" +
			"A dead letter of a durable subscription returns only to that subscription.\n" +
			"To retry one group only, pass its ID from baton queue dead-letters to --group.\n\n" + moveHelp,
		Example: "  baton queue retry DLQ\n" +
			"  baton queue retry DLQ --group 5c1e09ab --dry-run\n" +
			"  baton queue retry DLQ --message 4-17",
	})
}

// newMoveCommand adds the implementation and flags to a command that moves messages. If no target
// is set, the messages return to their original queues.
func newMoveCommand(to *string, c *cobra.Command) *cobra.Command {
	operator := cli.OperatorFlags{Timeout: cli.NoTimeout}
	var flags selectionFlags
	c.RunE = onQueue(&operator, func(cmd *cobra.Command, admin *adminapi.Client, queue string) error {
		job := setJob{Job: flags.job(sets.Move), flags: &flags}
		job.Queues, job.To = []string{queue}, *to
		return job.run(cmd, admin, job.describeMove, job.finishMove)
	})
	flags.addFlags(c)
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// describeMove is like [setJob.describe] for a move from one queue.
func (j setJob) describeMove(plan *sets.Plan) cli.Effect {
	preview := plan.Outcomes[0].Item
	target := "back to their original queues"
	if j.To != "" {
		target = "to " + destination.Quote(j.To)
	}
	matches := escapeMatches(plan.Matches)
	effect := cli.Effectf("%sThis moves %s from %s %s.%s", describeMatches(matches), textfmt.Count(preview.Done, "message"),
		destination.QuoteQueue(preview.Queue), target, describeRest(preview.Progress))
	if len(matches) > 0 {
		effect.Details = map[string]any{"matches": matches}
	}
	return effect.WithMessageCount(preview.Done)
}

// finishMove is like [setJob.finish] for a move from one queue. Its JSON output is an object.
func (j setJob) finishMove(cmd *cobra.Command, admin *adminapi.Client, results sets.QueueOutcomes, ended error) error {
	result := j.printable(results)[0]
	if result.err == nil {
		if err := cli.Printf(cmd, result, "%s\n", describeResult(result.QueueResult, j.verb())); err != nil {
			return err
		}
	}
	return result.finish(cmd, admin, j.verb(), ended)
}
