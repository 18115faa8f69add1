package queuecmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

func SubscriptionsCommand() *cobra.Command {
	var o cli.OperatorFlags
	var asJSON bool
	c := &cobra.Command{
		Use:   "subscriptions",
		Short: "List the durable subscriptions: topic, what waits in them, whether their client is there",
		Args:  cobra.NoArgs,
		RunE: o.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			list, err := admin.Subscriptions(cmd.Context())
			if err != nil {
				return err
			}
			return cli.PrintList(cmd.OutOrStdout(), list, asJSON, printSubscriptions)
		}),
	}
	o.AddFlags(c)
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, one object a line")
	return c
}

// printSubscriptions quotes what clients have chosen, as printMessage does.
func printSubscriptions(out io.Writer, list []adminapi.Subscription) error {
	w := cli.NewTable(out)
	fmt.Fprintln(w, "CLIENT\tNAME\tTOPIC\tDEPTH\tCONSUMERS\tSELECTOR")
	for _, s := range list {
		client := fmt.Sprintf("%q", s.ClientID)
		if s.ClientID == "" {
			client = "-" // a queue that consumes a virtual topic
		}
		selector := ""
		if s.Selector != "" {
			selector = fmt.Sprintf("%q", s.Selector)
		}
		fmt.Fprintf(w, "%s\t%q\t%s\t%d\t%d\t%s\n", client, s.Name, s.Destination, s.Depth, s.Consumers, selector)
	}
	return w.Flush()
}

func UnsubscribeCommand() *cobra.Command {
	var o cli.OperatorFlags
	var yes bool
	c := &cobra.Command{
		Use:   "unsubscribe CLIENT NAME",
		Short: "Remove a durable subscription whose client will not come back",
		Long: `Removes a durable subscription, as subscriptions lists it, with the messages that wait in it. It is
refused while a client consumes from it: that one has to leave first, or to UNSUBSCRIBE with the name itself.
With - for CLIENT a virtual topic stops filling the queues of that name, which keep what they have.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return cli.UsageError("name the client id and the subscription, as in: baton unsubscribe billing invoices")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.Confirm(cmd, yes, fmt.Sprintf("The subscription %q of client %q, and the messages in it, will be gone.", args[1], args[0])); err != nil {
				return err
			}
			admin, err := o.Leader(cmd.Context())
			if err != nil {
				return err
			}
			return admin.Unsubscribe(cmd.Context(), args[0], args[1])
		},
	}
	o.AddFlags(c)
	c.Flags().BoolVar(&yes, "yes", false, "yes, remove it")
	return c
}
