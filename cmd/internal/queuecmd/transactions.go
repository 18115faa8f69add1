package queuecmd

import (
	"cmp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// TransactionCommands returns the subcommands of "transaction".
func TransactionCommands() []*cobra.Command {
	return []*cobra.Command{
		transactionListCommand(),
		newResolveCommand(commitTransaction, &cobra.Command{
			Use:   "commit ID",
			Short: "Commit a prepared XA transaction",
			Long: `Commit a prepared XA transaction without its coordinator. Its messages become
visible, and the messages that it has acknowledged are deleted.`,
			Example: "  baton transaction commit 131077:3137:3031",
		}),
		newResolveCommand(rollBackTransaction, &cobra.Command{
			Use:   "rollback ID",
			Short: "Roll back a prepared XA transaction",
			Long: `Roll back a prepared XA transaction without its coordinator. Its messages are
discarded, and the messages that it has acknowledged are redelivered.`,
			Example: "  baton transaction rollback 131077:3137:3031",
		}),
	}
}

func transactionListCommand() *cobra.Command {
	var operator cli.OperatorFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List prepared XA transactions",
		Long: `List the prepared (in-doubt) XA transactions, oldest first. Until a transaction
is committed or rolled back, its messages are invisible, and the messages that it
has acknowledged are not redelivered. If the transaction manager is lost, check
whether the other XA resources committed or rolled back, and do the same in Baton.`,
		Example: "  baton transaction list",
		RunE: operator.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			list, err := admin.Transactions(cmd.Context())
			if err != nil {
				return err
			}
			for i := range list {
				list[i].ID, list[i].Login = escape.Argument(list[i].ID), escape.Name(list[i].Login)
			}
			row := func(t adminapi.Transaction) string { return transactionRow(t, admin.Now()) }
			return cli.PrintTable(cmd, list, "ID\tPREPARED\tAGE\tSENDS\tACKS\tLOGIN", row)
		}),
	}
	cli.AddWatchFlag(c)
	operator.AddFlags(c)
	return c
}

func transactionRow(t adminapi.Transaction, now time.Time) string {
	age := max(now.Sub(t.Prepared.Time()), 0).Round(time.Second)
	return cli.Row("%s\t%s\t%s\t%d\t%d\t%s", t.ID, formatMillis(t.Prepared), age, t.Sends, t.Acks, cmp.Or(t.Login, "-"))
}

// resolution is how an operator ends a prepared transaction.
type resolution uint8

const (
	rollBackTransaction resolution = iota
	commitTransaction
)

// newResolveCommand adds the implementation and flags to a command that commits or rolls back a
// prepared transaction.
func newResolveCommand(outcome resolution, c *cobra.Command) *cobra.Command {
	commit := outcome == commitTransaction
	var operator cli.OperatorFlags
	verb := "commits"
	pastTense := "committed"
	if !commit {
		verb = "rolls back"
		pastTense = "rolled back"
	}
	c.RunE = operator.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, args []string) error {
		id := escape.ParseName(args[0])
		describe := func() (cli.Effect, error) {
			if err := admin.Preview().ResolveTransaction(cmd.Context(), id, commit); err != nil {
				return cli.Effect{}, err
			}
			list, err := admin.Transactions(cmd.Context())
			i := slices.IndexFunc(list, func(t adminapi.Transaction) bool { return t.ID == id || t.ID+"@"+t.Login == id })
			if i < 0 {
				return cli.Effect{}, cmp.Or(err, cli.NotFound("transaction %q is not prepared (see: baton transaction list)", id))
			}
			return cli.Effectf("This %s the transaction %s with %s and %s, regardless of its coordinator.", verb, args[0],
				textfmt.Count(list[i].Sends, "send"), textfmt.Count(list[i].Acks, "acknowledgement")), nil
		}
		proceed, err := cli.Confirm(cmd, describe)
		if !proceed {
			return err
		}
		if err := admin.ResolveTransaction(cmd.Context(), id, commit); err != nil {
			return err
		}
		return cli.Printf(cmd, map[string]any{"id": args[0], "committed": commit}, "transaction %s %s\n", args[0], pastTense)
	})
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}
