package queuecmd

import (
	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

func pauseCommand() *cobra.Command {
	return withPauseState(true, &cobra.Command{
		Use:   "pause QUEUE",
		Short: "Stop deliveries from a queue",
		Long: `Stop deliveries from a queue until baton queue resume. Producers can still send,
and consumers can acknowledge messages that were already delivered. The pause is
replicated, so it survives a failover.`,
		Example: "  baton queue pause orders",
	})
}

func resumeCommand() *cobra.Command {
	return withPauseState(false, &cobra.Command{
		Use:     "resume QUEUE",
		Short:   "Resume deliveries from a paused queue",
		Example: "  baton queue resume orders",
	})
}

// withPauseState completes a command that pauses or resumes a queue.
func withPauseState(paused bool, c *cobra.Command) *cobra.Command {
	var o cli.OperatorFlags
	c.RunE = o.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, args []string) error {
		queue := queueName(args[0])
		if err := admin.PauseQueue(cmd.Context(), queue, paused); err != nil {
			return err
		}
		return cli.Printf(cmd, map[string]any{"queue": queue, "paused": paused}, "queue %q %sd\n", queue, cmd.Name())
	})
	o.AddFlags(c)
	return c
}
