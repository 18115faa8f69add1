package queuecmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/node/admin/adminapi"
)

// QueueCommands returns the subcommands of "queue".
func QueueCommands() []*cobra.Command {
	return []*cobra.Command{queueListCommand(), queueInfoCommand(), browseCommand(), pauseCommand(), resumeCommand(),
		purgeCommand(), deleteCommand(), moveCommand(), retryCommand(), forwardCommand(), migrateCommand()}
}

// findQueue returns the statistics of a queue, or an error if it does not exist.
func findQueue(ctx context.Context, admin *adminapi.Client, name string) (adminapi.Queue, error) {
	queues, err := admin.Queues(ctx)
	if err != nil {
		return adminapi.Queue{}, err
	}
	i := slices.IndexFunc(queues, func(q adminapi.Queue) bool { return q.Name == name })
	if i < 0 {
		i = slices.IndexFunc(queues, func(q adminapi.Queue) bool { return q.Label() == name })
	}
	if i < 0 {
		return adminapi.Queue{}, fmt.Errorf("queue %q does not exist (see: baton queue list)", name)
	}
	return queues[i], nil
}

// queueName removes the optional /queue/ prefix from an argument.
func queueName(arg string) string { return strings.TrimPrefix(arg, "/queue/") }
