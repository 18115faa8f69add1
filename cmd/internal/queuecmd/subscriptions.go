package queuecmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// SubscriptionCommands returns the subcommands of "subscription".
func SubscriptionCommands() []*cobra.Command {
	return []*cobra.Command{subscriptionListCommand(), subscriptionDeleteCommand()}
}

func subscriptionListCommand() *cobra.Command {
	var operator cli.OperatorFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List durable subscriptions with their topic, depth and owner",
		Long: `List the durable subscriptions, and the consumer queues of virtual topics.

OFFLINE is the time since the last consumer left. It says "at least" if that was
before the last election. OLDEST is the age of the oldest message, which an
election does not change.`,
		Example: "  baton subscription list",
		RunE: operator.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			list, err := admin.Subscriptions(cmd.Context())
			if err != nil {
				return err
			}
			if cli.WantsJSON(cmd) {
				for i := range list {
					escapeSubscription(&list[i])
				}
			}
			return cli.PrintTable(cmd, list, "CLIENT\tNAME\tTOPIC\tDEPTH\tCONSUMERS\tOFFLINE\tOLDEST\tOWNER\tSELECTOR", subscriptionRow)
		}),
	}
	cli.AddWatchFlag(c)
	operator.AddFlags(c)
	return c
}

// groupClient stands for the client ID of a virtual topic's consumer queues, which have none.
const groupClient = "-"

// escapeSubscription converts the names of a subscription to arguments, for JSON output.
func escapeSubscription(s *adminapi.Subscription) {
	if s.ClientID == "" {
		s.ClientID, s.Name = groupClient, destination.EscapeQueue(s.Name)
	} else {
		s.ClientID, s.Name = escape.Argument(s.ClientID), escape.Argument(s.Name)
	}
	s.Owner = escape.Argument(s.Owner)
	s.Queue = destination.EscapeQueue(s.Queue)
	s.Destination = destination.EscapeInput(s.Destination)
}

// subscriptionRow formats one subscription as a table row. It quotes client-supplied text.
func subscriptionRow(s adminapi.Subscription) string {
	clientID := cli.Quote(s.ClientID)
	name := cli.Quote(s.Name)
	if s.ClientID == "" {
		clientID = groupClient
		name = destination.QuoteQueue(s.Name)
	}
	selector := ""
	if s.Selector != "" {
		selector = `"` + escape.Name(s.Selector) + `"`
	}
	owner := cmp.Or(escape.Name(s.Owner), "-")
	offline := "-"
	if s.Consumers == 0 {
		offline = s.Offline().String()
	}
	return cli.Row("%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\t%s",
		clientID, name, destination.Display(s.Destination), s.Depth, s.Consumers, offline, s.OldestText(), owner, selector)
}

func subscriptionDeleteCommand() *cobra.Command {
	var operator cli.OperatorFlags
	c := &cobra.Command{
		Use:   "delete CLIENT NAME",
		Short: "Delete a durable subscription and its messages",
		Long: `Permanently delete a durable subscription and its messages. CLIENT is the client
ID. A subscription cannot be deleted while it has a consumer. One that is created
again after the confirmation prompt has appeared is kept.

To unsubscribe consumer queues from a virtual topic, pass "-" as CLIENT and the
name of the queues as NAME. These queues keep their messages.`,
		Example: "  baton subscription delete billing invoices",
		RunE: operator.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, args []string) error {
			target := sets.Subscription{ClientID: escape.ParseName(args[0]), Name: escape.ParseName(args[1])}
			proceed, err := cli.Confirm(cmd, func() (cli.Effect, error) {
				preview, err := sets.PreviewUnsubscribe(cmd.Context(), admin, []sets.SubscriptionName{target.SubscriptionName}, nil)
				if err := onlyError(preview, err); err != nil {
					return cli.Effect{}, err
				}
				target = preview[0].Item
				return describeUnsubscribe(target), nil
			})
			if !proceed {
				return err
			}
			if err := onlyError(sets.Unsubscribe(cmd.Context(), admin, []sets.Subscription{target}, nil)); err != nil {
				return err
			}
			result := map[string]any{
				"client_id": args[0],
				"name":      args[1],
				"deleted":   true,
			}
			return cli.Printf(cmd, result, "subscription %s of client %s deleted\n", escape.Quote(args[1]), escape.Quote(args[0]))
		}),
	}
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// describeUnsubscribe returns the effect of deleting a subscription that a preview has returned.
func describeUnsubscribe(s sets.Subscription) cli.Effect {
	if s.Listed == nil {
		return cli.Effectf("This stops virtual topics from copying messages to the queues %s.", cli.Quote(s.Name))
	}
	effect := cli.Effectf("This permanently deletes the subscription %s of client %s with %s.",
		cli.Quote(s.Name), cli.Quote(s.ClientID), textfmt.Count(s.Listed.Depth, "message"))
	return effect.WithMessageCount(s.Listed.Depth)
}
