package queuecmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

func ClientsCommand() *cobra.Command {
	var o cli.OperatorFlags
	var queue string
	var asJSON bool
	c := &cobra.Command{
		Use:   "clients",
		Short: "List who is connected, and who holds messages",
		Long: `Lists the clients of the leader, those first that hold the most messages without acknowledging them, and
since when they have the oldest. With --queue only those that consume it, and what they hold of it.`,
		Example: "  baton clients --queue orders\n  baton disconnect 17 --keep-out 1m",
		Args:    cobra.NoArgs,
		RunE: o.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			list, err := admin.Connections(cmd.Context(), queueName(queue))
			if err != nil {
				return err
			}
			slices.SortStableFunc(list, func(x, y adminapi.Connection) int {
				return cmp.Or(cmp.Compare(y.Unacked, x.Unacked), cmp.Compare(y.UnackedMS, x.UnackedMS))
			})
			return cli.PrintList(cmd.OutOrStdout(), list, asJSON, printClients)
		}),
	}
	o.AddFlags(c)
	c.Flags().StringVar(&queue, "queue", "", "only who consumes this queue")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, one object a line")
	return c
}

// printClients quotes what came from clients, as printMessage does.
func printClients(out io.Writer, list []adminapi.Connection) error {
	w := cli.NewTable(out)
	fmt.Fprintln(w, "ID\tADDRESS\tCLIENT\tHOLDS\tFOR\tRECEIVES/S\tSENDS/S\tCONNECTED\tCONSUMES")
	quoted := func(s string) string {
		if s == "" {
			return "-"
		}
		return fmt.Sprintf("%q", s)
	}
	for _, c := range list {
		consumes, held := "-", "-"
		if len(c.Consumers) > 0 {
			consumes = quoted(c.Consumers[0].Destination)
		}
		if c.Subscriptions > 1 {
			consumes += fmt.Sprintf(" and %d more", c.Subscriptions-1)
		}
		if c.Unacked > 0 {
			held = (time.Duration(c.UnackedMS) * time.Millisecond).Round(time.Second).String()
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%d\t%s\t%.0f\t%.0f\t%s\t%s\n", c.ID, c.Address, quoted(c.DisplayName()), c.Unacked, held,
			c.OutRate, c.InRate, time.Since(c.Since).Round(time.Second), consumes)
	}
	return w.Flush()
}

func DisconnectCommand() *cobra.Command {
	var o cli.OperatorFlags
	var keepOut time.Duration
	c := &cobra.Command{
		Use:   "disconnect ID",
		Short: "End a client's connection, and keep the client out for a while",
		Long: `Ends the connection that baton clients lists under a number. What the client has not acknowledged goes to
other consumers at once. Most clients connect again by themselves: --keep-out refuses this one for a time, by its client id
or, if it gave none, by its login, its name and the host it comes from. A change of leader ends that time.`,
		Args: oneArgument("client to disconnect, by its number in baton clients"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil {
				return cli.UsageError("%q is no client: name it by its number in baton clients", args[0])
			}
			if keepOut < 0 || keepOut > adminapi.MaxBlockDuration {
				return cli.UsageError("--keep-out is %s: from 0s to %s", keepOut, adminapi.MaxBlockDuration)
			}
			admin, err := o.Leader(cmd.Context())
			if err != nil {
				return err
			}
			return admin.Disconnect(cmd.Context(), id, keepOut)
		},
	}
	o.AddFlags(c)
	c.Flags().DurationVar(&keepOut, "keep-out", 0, "refuse the client for so long if it comes again")
	return c
}

func PauseCommand(paused bool) *cobra.Command {
	var o cli.OperatorFlags
	use, short, long := "resume", "Let deliveries from a queue go on", "Ends what baton pause began."
	if paused {
		use, short, long = "pause", "Stop deliveries from a queue, until resume",
			`Consumers get no more messages of the queue; they keep those that they have, and may acknowledge them. Producers go on. It is
in the log like a message, so that it holds when another node leads.`
	}
	c := &cobra.Command{
		Use: use + " QUEUE", Short: short, Long: long,
		Args: oneArgument("queue to " + use),
		RunE: o.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, args []string) error {
			return admin.PauseQueue(cmd.Context(), queueName(args[0]), paused)
		}),
	}
	o.AddFlags(c)
	return c
}
