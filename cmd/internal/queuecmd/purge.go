package queuecmd

import (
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
	var flags selectionFlags
	var queues queueSetFlags
	c := &cobra.Command{
		Use:   "purge [QUEUE...]",
		Short: "Delete the messages in queues",
		Long: `Permanently delete all messages of a queue, or the selected ones. Only a purge of
all messages includes those that arrive while the confirmation prompt is open.
Unacknowledged messages are kept, including those that consumers have
prefetched. The command then prints how to remove them. If it leaves any other
selected message, the exit code is 1.

` + selectionHelp + "\n\n" + queueSetHelp,
		Example: "  baton queue purge orders\n" +
			"  baton queue purge orders --message 4-17,4-19 --yes\n" +
			"  baton queue purge orders --selector \"customer = '4711'\" --dry-run\n" +
			"  baton queue purge --pattern 'tmp.>'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if queues.isOneName(args) {
				return onQueue(&operator, func(cmd *cobra.Command, admin *adminapi.Client, queue string) error {
					return purgeQueue(cmd, admin, queue, &flags)
				})(cmd, args)
			}
			if len(flags.refs) > 0 && (len(args) > 0 || queues.pattern != "") {
				return cli.UsageError("--message needs exactly one queue, because each queue has its own references")
			}
			return queues.run(cmd, &operator, args, setJob{filter: flags.filter})
		},
	}
	flags.addFlags(c)
	queues.addFlags(c, "purge")
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

func purgeQueue(cmd *cobra.Command, admin *adminapi.Client, queue string, flags *selectionFlags) error {
	return bulkJob{
		queue:          queue,
		flags:          flags,
		verb:           "purged",
		mayKeepUnacked: true,
		effect: func(messages string) string {
			return fmt.Sprintf("This permanently deletes %s from %s.", messages, destination.QuoteQueue(queue))
		},
		send: func(admin *adminapi.Client, s *adminapi.Selection, report func(adminapi.Progress)) (adminapi.Progress, error) {
			return admin.PurgeSelection(cmd.Context(), queue, s, report)
		},
	}.run(cmd, admin)
}

func deleteCommand() *cobra.Command {
	operator := cli.OperatorFlags{Timeout: cli.NoTimeout}
	var queues queueSetFlags
	c := &cobra.Command{
		Use:   "delete [QUEUE...]",
		Short: "Delete queues and their messages",
		Long: `Permanently delete a queue, its messages, and the scheduled messages that have no
other destination. If the queue has consumers, the command fails and leaves it
unchanged. If it receives new messages, it is purged but not deleted, and the
command fails. A queue that the configuration declares cannot be deleted.

` + queueSetHelp,
		Example: "  baton queue delete orders.old\n" +
			"  baton queue delete old-a old-b --yes\n" +
			"  baton queue delete --pattern 'tmp.>' --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			if queues.isOneName(args) {
				return onQueue(&operator, deleteQueue)(cmd, args)
			}
			return queues.run(cmd, &operator, args, setJob{deletes: true})
		},
	}
	queues.addFlags(c, "delete")
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// deleteQueue asks for confirmation, and then deletes the queue's schedules, its messages and the queue.
func deleteQueue(cmd *cobra.Command, admin *adminapi.Client, queue string) error {
	run := func(editor adminapi.QueueEditor, label string) (adminapi.QueueResult, error) {
		show, erase := showProgress(cmd, label)
		defer erase()
		return adminapi.DeleteWithMessages(cmd.Context(), admin.Preview(), editor, queue, show)
	}
	ok, err := cli.Confirm(cmd, func() (cli.Effect, error) {
		preview, err := run(nil, "checked")
		effect := cli.Effectf("This permanently deletes the queue %s with %s and %s.", destination.QuoteQueue(queue),
			textfmt.Count(preview.Done, "message"), textfmt.Count(preview.SchedulesDeleted, "scheduled message"))
		return effect.WithMessageCount(preview.Done), err
	})
	if !ok {
		return err
	}

	var result bulkResult
	result.QueueResult, err = run(admin, "purged")
	if result.SchedulesDeleted > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s deleted\n", textfmt.Count(result.SchedulesDeleted, "scheduled message"))
	}
	if err == nil {
		return result.print(cmd, "purged")
	}
	err = explainInterruption(err)
	if !result.Finished { // the purge has no result
		return err
	}
	result.Failure, result.Code = err.Error(), cli.ErrorCode(cmd, err)
	return errors.Join(err, result.print(cmd, "purged"))
}
