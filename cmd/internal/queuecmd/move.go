package queuecmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

const moveHelp = `Each message is moved atomically, and unacknowledged messages are skipped. A
message keeps its ID, original destination, failure cause and redelivered flag.
Its redelivery count is reset. If any message is left behind, the exit code is 1.`

func moveCommand() *cobra.Command {
	var move adminapi.Move
	c := newMoveCommand(&move, &cobra.Command{
		Use:   "move QUEUE",
		Short: "Move messages to another queue",
		Long: "Move all messages of a queue, or those named with --message, to another queue.\n" +
			"The routes of the target do not apply. If it has any, a user needs the permission bypass for it.\n" +
			"A durable subscription, written durable:CLIENT:NAME, accepts only its own dead letters.\n\n" + moveHelp,
		Example: "  baton queue move orders --to orders.old\n" +
			"  baton queue move orders --to orders.old --message 4-17,4-19",
	})
	c.Flags().StringVar(&move.To, "to", "", "target `queue` (required)")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if move.To == "" {
			return cli.UsageError("--to is missing: specify the target queue, or use baton queue retry for dead letters")
		}
		to, err := parseQueue("--to", move.To)
		if err != nil {
			return fmt.Errorf("%w; to send messages to a topic or to several queues, use baton queue forward", err)
		}
		move.To = destination.FormatQueue(to)
		return run(cmd, args)
	}
	return c
}

func retryCommand() *cobra.Command {
	return newMoveCommand(&adminapi.Move{}, &cobra.Command{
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
func newMoveCommand(move *adminapi.Move, c *cobra.Command) *cobra.Command {
	operator := cli.OperatorFlags{Timeout: cli.NoTimeout}
	var filter dlq.Filter
	c.RunE = onQueue(&operator, func(cmd *cobra.Command, admin *adminapi.Client, queue string) error {
		return runMove(cmd, admin, queue, move, filter)
	})
	addMessageFlag(c, &move.Refs)
	addDeadLetterFlags(c, &filter)
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// runMove moves messages from queue after confirmation, and prints the result. With a filter, it moves
// only the dead letters that match before the confirmation. It fails if a message is kept in the queue.
func runMove(cmd *cobra.Command, admin *adminapi.Client, queue string, move *adminapi.Move, filter dlq.Filter) error {
	result := bulkResult{Queue: queue}
	var groups []*dlq.Group // the operation moves exactly the messages that the user confirms
	hasFilter := filter != (dlq.Filter{})
	if hasFilter {
		var err error
		groups, err = selectGroups(cmd.Context(), admin, queue, move.To, filter)
		if err != nil {
			return err
		}
	}

	move.All = len(move.Refs) == 0

	// Ask for confirmation.
	var preview adminapi.Progress
	describe := func() (effect cli.Effect, err error) {
		preview, err = runBulk(cmd, "checked", moveOperation(cmd.Context(), admin.Preview(), queue, *move, groups))
		target := "back to their original queues"
		if move.To != "" {
			target = "to " + destination.Quote(move.To)
		}
		effect = cli.Effectf("This moves %s from %s %s.", textfmt.Count(preview.Done, "message"), destination.QuoteQueue(queue), target)
		if hasFilter {
			effect.Text += " " + describeGroups(groups)
		}
		return withRemainder(effect, preview), err
	}
	ok, err := cli.Confirm(cmd, describe)
	if err != nil {
		return err
	}
	if !ok {
		return failIfKept(preview)
	}

	// Move the messages.
	result.Progress, err = runBulk(cmd, "moved", moveOperation(cmd.Context(), admin, queue, *move, groups))
	if err != nil {
		return err
	}

	if err := result.print(cmd, "moved"); err != nil {
		return err
	}
	result.adviseOnUnacked(cmd, admin)
	return failIfKept(result.Progress)
}

// moveOperation returns the operation that moves the messages of the groups. Without groups, it moves the
// messages that move selects.
func moveOperation(
	ctx context.Context, admin *adminapi.Client, queue string, move adminapi.Move, groups []*dlq.Group,
) bulkOperation {
	return func(report func(adminapi.Progress)) (adminapi.Progress, error) {
		if groups == nil {
			return admin.MoveMessages(ctx, queue, move, report)
		}
		// dlq.Move reports the progress, so the single requests need no callback.
		moveRefs := func(refs []string) (adminapi.Progress, error) {
			return admin.MoveMessages(ctx, queue, adminapi.Move{To: move.To, Refs: refs}, nil)
		}
		return dlq.Move(groups, moveRefs, report)
	}
}

// failIfKept sets the exit code 1 if a move or its preview leaves a message in the queue.
func failIfKept(p adminapi.Progress) error {
	if p.Kept > 0 {
		return cli.Exit(cli.ExitFailure, nil) // the output already explains the failure
	}
	return nil
}
