package queuecmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

func purgeCommand() *cobra.Command {
	operator := cli.OperatorFlags{Timeout: cli.NoTimeout}
	var refs []string
	c := &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Delete the messages in a queue",
		Long: `Permanently delete the messages that are in a queue when the command starts, or
those named with --message. Unacknowledged messages are kept, including those
that consumers have prefetched. The command then prints how to remove them.`,
		Example: "  baton queue purge orders\n" +
			"  baton queue purge orders --dry-run\n" +
			"  baton queue purge orders --message 4-17,4-19 --yes",
		RunE: onQueue(&operator, func(cmd *cobra.Command, admin *adminapi.Client, queue string) error {
			result := bulkResult{Queue: queue}
			ok, err := cli.Confirm(cmd, func() (cli.Effect, error) {
				preview, err := purge(cmd, admin.Preview(), queue, refs, "checked")
				effect := cli.Effectf("This permanently deletes %s from %s.",
					textfmt.Count(preview.Done, "message"), destination.QuoteQueue(queue))
				return withRemainder(effect, preview), err
			})
			if !ok {
				return err
			}
			result.Progress, err = purge(cmd, admin, queue, refs, "purged")
			if err != nil {
				return err
			}
			defer result.adviseOnUnacked(cmd, admin)
			return result.print(cmd, "purged")
		}),
	}
	addMessageFlag(c, &refs)
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// purge deletes the messages with the given references, or all messages if refs is empty. verb labels
// the progress.
func purge(cmd *cobra.Command, admin *adminapi.Client, queue string, refs []string, verb string) (adminapi.Progress, error) {
	return runBulk(cmd, verb, func(report func(adminapi.Progress)) (adminapi.Progress, error) {
		if len(refs) > 0 {
			return admin.Remove(cmd.Context(), queue, refs, report)
		}
		return admin.Purge(cmd.Context(), queue, report)
	})
}

func deleteCommand() *cobra.Command {
	operator := cli.OperatorFlags{Timeout: cli.NoTimeout}
	c := &cobra.Command{
		Use:   "delete QUEUE",
		Short: "Delete a queue and its messages",
		Long: `Permanently delete a queue, its messages, and the scheduled messages that have no
other destination. If the queue has consumers, the command fails and changes
nothing. If it receives new messages, it is purged but not deleted, and the
command fails. A queue that the configuration declares cannot be deleted.`,
		Example: "  baton queue delete orders.old\n  baton queue delete orders.old --dry-run",
		RunE:    onQueue(&operator, deleteQueue),
	}
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// deleteQueue asks for confirmation, and then deletes the queue's schedules, its messages and the queue.
func deleteQueue(cmd *cobra.Command, admin *adminapi.Client, queue string) error {
	result := bulkResult{Queue: queue}
	exists, scheduled, err := checkDeletable(cmd.Context(), admin, queue)
	if err != nil {
		return err
	}

	ok, err := cli.Confirm(cmd, func() (effect cli.Effect, err error) {
		var preview adminapi.Progress
		if exists {
			preview, err = purge(cmd, admin.Preview(), queue, nil, "checked")
		}
		effect = cli.Effectf("This permanently deletes the queue %s with %s and %s.",
			destination.QuoteQueue(queue), textfmt.Count(preview.Done, "message"), textfmt.Count(scheduled, "scheduled message"))
		return effect.WithMessageCount(preview.Done), err
	})
	if !ok {
		return err
	}

	// Delete the schedules first, so that they cannot refill the queue.
	result.SchedulesDeleted, err = admin.RemoveSchedules(cmd.Context(), adminapi.ScheduleFilter{Queue: queue})
	if err != nil {
		return err
	}
	if result.SchedulesDeleted > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s deleted\n", textfmt.Count(result.SchedulesDeleted, "scheduled message"))
	}
	if !exists {
		return result.print(cmd, "purged")
	}
	result.Progress, err = purge(cmd, admin, queue, nil, "purged")
	if err != nil {
		return err
	}
	err = admin.DeleteQueue(cmd.Context(), queue)
	result.Deleted = err == nil
	return errors.Join(err, result.print(cmd, "purged"))
}

// checkDeletable returns an error if the leader would refuse to delete a queue after it has been purged,
// or if that is unknown. It also returns the number of scheduled messages that have no other destination.
// A queue that does not exist yet passes if it has such messages.
func checkDeletable(ctx context.Context, admin *adminapi.Client, name string) (exists bool, scheduled int, err error) {
	deleteErr := admin.Preview().DeleteQueue(ctx, name)
	refusal, isRefusal := errors.AsType[*adminapi.Error](deleteErr)
	isMissing := isRefusal && refusal.Code == adminapi.CodeNoQueue
	if deleteErr != nil && !isMissing {
		return false, 0, deleteErr
	}
	scheduled, err = admin.Preview().RemoveSchedules(ctx, adminapi.ScheduleFilter{Queue: name})
	if isMissing && scheduled == 0 {
		return false, 0, deleteErr
	}
	return !isMissing, scheduled, err
}
