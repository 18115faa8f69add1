package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

// SkipBatchCommand returns the command "cluster skip-batch".
func SkipBatchCommand() *cobra.Command {
	var operator cli.OperatorFlags
	var position uint64
	c := &cobra.Command{
		Use:   "skip-batch",
		Short: "Skip a log batch that no node can apply (loses its messages)",
		Long: `Skip a committed log batch that no node can apply, so that the cluster serves
clients again. The records in the batch are lost permanently, on all nodes.

A node halts at such a batch because of a bug, or because a newer version wrote
it. If a version exists that can apply the batch, upgrade instead. Without
--position, the command only shows the batch.`,
		Example: "  baton cluster skip-batch\n  baton cluster skip-batch --position 4711",
		RunE: operator.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			return runSkipBatch(cmd, admin, position)
		}),
	}
	c.Flags().Uint64Var(&position, "position", 0,
		"log `position` of the batch to skip, where 0 means the first batch; omit the flag to see the position")
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// runSkipBatch shows the batch at which the leader is halted. It skips the batch only if --position names
// it and the user confirms. It fails if the leader then halts at a later batch.
func runSkipBatch(cmd *cobra.Command, admin *adminapi.Client, position uint64) error {
	status, err := admin.Status(cmd.Context())
	if err != nil {
		return err
	}
	result := map[string]any{"node": status.Node, "halt": status.Halt, "skipped": false}
	hasPosition := cmd.Flags().Changed("position")
	switch {
	case status.Halt == nil && hasPosition:
		return fmt.Errorf("no batch was skipped: the leader %s is not halted", status.Node)
	case status.Halt == nil:
		return cli.Printf(cmd, result, "no batch to skip: the leader %s is not halted\n", status.Node)
	}

	// Show the batch, and stop unless --position names it.
	if !cli.WantsJSON(cmd) {
		if err := printHalt(cmd.OutOrStdout(), status); err != nil {
			return err
		}
	}
	if hasPosition && position != status.Halt.Position {
		return fmt.Errorf("no batch was skipped: --position is %d, but %s is halted at position %d",
			position, status.Node, status.Halt.Position)
	}
	if !hasPosition || cli.DryRun(cmd) {
		return cli.Printf(cmd, result, "\nNothing was changed. To skip this batch and lose its records, run: %s\n",
			status.Halt.Command)
	}

	// Skip the batch after confirmation.
	describe := func() (cli.Effect, error) {
		return cli.Effectf("This permanently discards %s at position %d on all nodes.",
			textfmt.Count(status.Halt.Records, "record"), position), nil
	}
	proceed, err := cli.Confirm(cmd, describe)
	if !proceed {
		return err
	}
	if err := admin.Skip(cmd.Context(), status.Halt.Skip()); err != nil {
		return err
	}
	result["skipped"] = true
	err = cli.Printf(cmd, result, "skipped the batch at position %d; a quorum has stored this decision\n", position)
	if err != nil {
		return err
	}
	return checkNotHalted(cmd.Context(), admin)
}

// checkNotHalted returns an error if the node is halted at a batch that it cannot apply.
func checkNotHalted(ctx context.Context, admin *adminapi.Client) error {
	status, err := admin.Status(ctx)
	if err != nil {
		return err
	}
	if status.Halt != nil {
		return errors.New(status.Node + " " + status.Halt.String())
	}
	return nil
}

// printHalt prints the batch at which a node has halted, its records and the cause. status.Halt must not
// be nil.
func printHalt(w io.Writer, status adminapi.Status) error {
	halt := status.Halt
	fmt.Fprintf(w, "%s cannot apply the batch at position %d of epoch %d, written at %s: %d records, %d bytes\n\n",
		status.Node, halt.Position, halt.Epoch, halt.At.UTC().Format(time.RFC3339), halt.Records, halt.Bytes)
	if halt.Newer {
		fmt.Fprint(w, "A newer version of Baton wrote this batch, and it may hold confirmed messages.\n")
		fmt.Fprintf(w, "Upgrade %s instead of skipping the batch. An upgrade loses no data.\n\n", status.Node)
	}
	t := textfmt.NewTable(w)
	fmt.Fprintln(t, "RECORD\tQUEUE\tMESSAGE\tBYTES\tDETAILS")
	for _, r := range halt.Contents {
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\n", r.Type, destination.QuoteQueue(r.Queue), r.ID, r.Size, cmp.Or(r.Error, r.Details))
	}
	if more := halt.Records - len(halt.Contents); more > 0 {
		fmt.Fprintf(t, "and %d more\n", more)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(w, "\nCause: %s\n", halt.Error)
	return nil
}
