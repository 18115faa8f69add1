package queuecmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/deadletter"
	"baton/node/pkg/textfmt"
)

const moveHelp = `Each message is moved atomically, and unacknowledged messages are skipped. A
message keeps its ID, original destination, failure cause and redelivered flag.
Its redelivery count is reset. If any message is left behind, the exit code is 1.`

func moveCommand() *cobra.Command {
	var m adminapi.Move
	c := newMoveCommand(&m, &cobra.Command{
		Use:   "move QUEUE",
		Short: "Move messages to another queue",
		Long: "Move all messages of a queue, or those named with --message, to another queue.\n" +
			"The routes of the target do not apply. If it has any, a user needs the permission bypass for it.\n\n" + moveHelp,
		Example: "  baton queue move orders --to orders.old\n" +
			"  baton queue move orders --to orders.old --message 4-17,4-19",
	})
	c.Flags().StringVar(&m.To, "to", "", "target `queue` (required)")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		m.To = queueName(m.To)
		if m.To == "" {
			return cli.UsageError("--to is missing: specify the target queue, or use baton queue retry for dead letters")
		}
		return run(cmd, args)
	}
	return c
}

func retryCommand() *cobra.Command {
	return newMoveCommand(&adminapi.Move{}, &cobra.Command{
		Use:   "retry QUEUE",
		Short: "Move dead letters back to their original queues",
		Long: "Move the messages of a dead-letter queue back to their original queues.\n" +
			"To retry one group only, pass its ID from baton queue dead-letters to --group.\n\n" + moveHelp,
		Example: "  baton queue retry DLQ\n" +
			"  baton queue retry DLQ --group 5c1e09ab --dry-run\n" +
			"  baton queue retry DLQ --message 4-17",
	})
}

// newMoveCommand adds the implementation and flags to a command that moves messages. If no target
// is set, the messages return to their original queues.
func newMoveCommand(m *adminapi.Move, c *cobra.Command) *cobra.Command {
	o := cli.OperatorFlags{Timeout: cli.NoTimeout}
	var filter deadletter.Filter
	c.RunE = o.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, args []string) error {
		r := bulkResult{Queue: queueName(args[0])}
		var groups []*deadletter.Group // the operation moves exactly the messages that the user confirms
		if filter != (deadletter.Filter{}) {
			var err error
			groups, err = selectGroups(cmd.Context(), admin, r.Queue, m.To, filter)
			if err != nil {
				return err
			}
		}
		ok, err := cli.Confirm(cmd, func() (cli.Effect, error) {
			target := "back to their original queues"
			if m.To != "" {
				target = fmt.Sprintf("to %q", m.To)
			}
			if groups != nil {
				return describeGroups(r.Queue, target, groups), nil
			}
			n, err := countSelected(cmd.Context(), admin, r.Queue, m.Refs)
			return cli.Effectf("This moves %s from %q %s.", textfmt.Count(n, "message"), r.Queue, target).WithMessageCount(n), err
		})
		if !ok {
			return err
		}

		m.All = len(m.Refs) == 0
		r.Progress, err = runBulk(cmd, "moved", func(report func(adminapi.Progress)) (adminapi.Progress, error) {
			if groups == nil {
				return admin.MoveMessages(cmd.Context(), r.Queue, *m, report)
			}
			moveRefs := func(refs []string) (adminapi.Progress, error) {
				return admin.MoveMessages(cmd.Context(), r.Queue, adminapi.Move{To: m.To, Refs: refs}, nil)
			}
			return deadletter.Move(groups, moveRefs, report)
		})
		if err != nil {
			return err
		}
		if err := r.print(cmd, "moved"); err != nil {
			return err
		}
		if r.Kept > 0 {
			return cli.Exit(cli.ExitFailure, nil) // the output already explains the failure
		}
		return nil
	})
	addMessageFlag(c, &m.Refs)
	addDeadLetterFlags(c, &filter)
	cli.AddConfirmFlags(c)
	o.AddFlags(c)
	return c
}
