package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
	"baton/zkclient/group"
)

func TransferCommand() *cobra.Command {
	var o cli.OperatorFlags
	var to string
	var wait time.Duration
	c := &cobra.Command{
		Use:   "transfer",
		Short: "Hand leadership to another node, without losing a message",
		Args:  cobra.NoArgs,
		RunE: o.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), wait)
			defer cancel()
			if err := admin.Transfer(ctx, to); err != nil {
				return err
			}
			after, err := cli.ReadTree(cmd.Context(), o.Target)
			if err != nil {
				return err
			}
			return tellSuccessor(cmd.OutOrStdout(), after.Cluster, to)
		}),
	}
	o.AddFlags(c)
	c.Flags().StringVar(&to, "to", "", "node that shall lead, or the command fails; empty = the best follower")
	c.Flags().DurationVar(&wait, "timeout", 30*time.Second, "how long to wait for that node to be caught up")
	return c
}

// tellSuccessor says who leads after a transfer. That is an election, which another node
// than the one that was asked for can win.
func tellSuccessor(out io.Writer, c *group.ClusterData, to string) error {
	switch {
	case c == nil || c.Leader == "":
		return errors.New("leadership was handed over, but no node leads now: see baton status")
	case to != "" && c.Leader != to:
		return fmt.Errorf("%s was not elected, %s leads epoch %d: see baton status and the log of %[1]s", to, c.Leader, c.Epoch)
	}
	_, err := fmt.Fprintf(out, "%s leads epoch %d\n", c.Leader, c.Epoch)
	return err
}

func ShutdownCommand() *cobra.Command {
	var o cli.OperatorFlags
	c := &cobra.Command{
		Use:   "shutdown NODE",
		Short: "Stop one node cleanly; a leader hands over first",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.UsageError("say which node to stop, as in: baton shutdown n2")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Authenticate(); err != nil {
				return err
			}
			snap, err := cli.ReadTree(cmd.Context(), o.Target)
			if err != nil {
				return err
			}
			err = nil
			for _, m := range snap.Members {
				if m.Data.Node != args[0] {
					continue
				}
				err = (&adminapi.Client{Address: m.Data.Admin, HTTP: o.Nodes}).Shutdown(cmd.Context())
				if !errors.Is(err, adminapi.ErrCredentialsWithheld) {
					return err
				}
			}
			if err != nil {
				return err
			}
			return cli.Exit(cli.ExitUnreachable, fmt.Errorf("%s is not in the cluster at %s: see baton status", args[0], o.Path))
		},
	}
	o.AddFlags(c)
	return c
}
