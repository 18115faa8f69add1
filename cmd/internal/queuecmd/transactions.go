package queuecmd

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

func TransactionsCommand() *cobra.Command {
	var o cli.OperatorFlags
	var asJSON bool
	c := &cobra.Command{
		Use:   "transactions",
		Short: "List the transactions that are prepared and not decided, or decide one",
		Long: `Lists what coordinators of distributed transactions (XA) have prepared, the oldest first. Each stays until it is
committed or rolled back: nobody sees the messages that it sends, and nobody gets those that it has acknowledged. If its
coordinator is lost, look there what became of the other half, and decide likewise.`,
		Example: "  baton transactions\n  baton transactions rollback 131077:3137:3031",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			admin, err := o.Leader(cmd.Context())
			if err != nil {
				return err
			}
			list, err := admin.Transactions(cmd.Context())
			if err != nil {
				return err
			}
			return cli.PrintList(cmd.OutOrStdout(), list, asJSON, printTransactions)
		},
	}
	o.AddFlags(c)
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, one object a line")
	c.AddCommand(decideCommand(true), decideCommand(false))
	return c
}

func printTransactions(out io.Writer, list []adminapi.Transaction) error {
	w := cli.NewTable(out)
	fmt.Fprintln(w, "ID\tPREPARED\tAGO\tSENDS\tACKS\tLOGIN")
	for _, t := range list {
		at := time.UnixMilli(t.Prepared)
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\n", t.ID, at.UTC().Format(time.RFC3339), max(time.Since(at), 0).Round(time.Second), t.Sends, t.Acks, cmp.Or(t.Login, "-"))
	}
	return w.Flush()
}

func decideCommand(commit bool) *cobra.Command {
	var o cli.OperatorFlags
	var yes bool
	c := &cobra.Command{
		Use: "commit ID", Short: "Commit a prepared transaction",
		Long: "Commits a prepared transaction: its messages are sent, and those that it has acknowledged are gone.",
	}
	done := "committed"
	if !commit {
		c.Use, c.Short = "rollback ID", "Roll a prepared transaction back"
		c.Long = "Rolls a prepared transaction back: nothing of it is sent, and what it has acknowledged is delivered again."
		done = "rolled back"
	}
	c.Args = cobra.ExactArgs(1)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cli.Confirm(cmd, yes, fmt.Sprintf("The transaction %s will be %s, whatever its coordinator wants.", args[0], done)); err != nil {
			return err
		}
		admin, err := o.Leader(cmd.Context())
		if err != nil {
			return err
		}
		if err := admin.ResolveTransaction(cmd.Context(), args[0], commit); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s is %s\n", args[0], done)
		return nil
	}
	o.AddFlags(c)
	c.Flags().BoolVar(&yes, "yes", false, "yes, decide it")
	return c
}
