package queuecmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/trace"
	"baton/node/admin/adminapi"
)

func TraceCommand() *cobra.Command {
	var o cli.OperatorFlags
	var wait time.Duration
	c := &cobra.Command{
		Use:   "trace",
		Short: "Send one message and follow it: logs, disks, commit, delivery, acknowledgement",
		Long: `Sends a message through a queue of its own, /queue/baton.trace.NUMBER, and shows when it went through the logs and
disks of the nodes. With logins, --login needs to send to and receive from /queue/baton.trace.>, and the role view.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.Authenticate(); err != nil {
				return err
			}
			d, err := cli.Discover(cmd.Context(), o.Target)
			if err != nil {
				return err
			}
			if _, ok := d.Leader(); !ok {
				return cli.Exit(cli.ExitUnreachable, errors.New("no node leads: see baton status"))
			}
			clients, err := o.NodeTLS()
			if err != nil {
				return err
			}
			passcode, err := o.Passcode()
			if err != nil {
				return err
			}
			cfg := trace.Config{TLS: clients, Login: o.Login, Passcode: passcode, Nodes: map[string]*adminapi.Client{}}
			for _, n := range d.Nodes {
				if n.Err == nil {
					cfg.Nodes[n.Status.Node] = &adminapi.Client{Address: n.Member.Data.Admin, HTTP: o.Nodes}
					cfg.Stomp = append(cfg.Stomp, n.Status.Addresses.Stomp)
				}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), wait)
			defer cancel()
			t, err := trace.Run(ctx, cfg)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), t.Text())
			return err
		},
	}
	o.AddFlags(c)
	c.Flags().DurationVar(&wait, "timeout", 10*time.Second, "how long the message may take")
	return c
}
