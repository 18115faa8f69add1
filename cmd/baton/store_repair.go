package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"baton/store"
	"baton/store/inspect"
)

func storeRepairCommand() *cobra.Command {
	var discard bool
	c := &cobra.Command{
		Use:   "repair DIR",
		Short: "Keep the intact part of a single node's corrupt log (may lose messages)",
		Long: `Shows how much of a corrupt log is intact. With --discard-history it quarantines that log and continues from a
copy of its intact part. A single flipped bit in a batch is corrected. Stop the node first.

Use it only for a cluster of one node. A member of a larger cluster is repaired by its leader, without loss.`,
		Example: "  baton store repair /var/lib/baton\n  baton store repair /var/lib/baton --discard-history",
		Args:    oneDir,
		RunE: func(cmd *cobra.Command, args []string) error {
			out, cfg := cmd.OutOrStdout(), store.Config{Dir: args[0], DurableCommits: true}
			f := &findings{out: io.Discard}
			if err := (&inspect.Walker{Dir: cfg.Dir, Finding: f.add}).Walk(); err != nil {
				return f.end(err)
			}
			c, err := store.SurveyLog(cmd.Context(), cfg, store.CurrentLog)
			if err != nil {
				return f.end(err)
			}
			if f.n == 0 {
				return fmt.Errorf("the log in %s is not corrupt; nothing was changed", cfg.Dir)
			}
			fmt.Fprintf(out, "Intact up to: %s.\nHad reached:  %s.\n", describeEnd(c.Usable), describeEnd(c.End))
			if c.Usable.Before(c.End) {
				fmt.Fprintln(out, "Messages stored in between are LOST. Messages acknowledged by consumers in between are delivered again.")
			} else {
				fmt.Fprintln(out, "No loss is known.")
			}
			if !discard {
				return usageError("nothing was changed; to accept this result, run the command with --discard-history")
			}
			kept, err := store.Repair(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(out, "Repaired: the log holds the data up to: %s. The corrupt log is quarantined in %s.\n", describeEnd(kept.Usable), cfg.Dir)
			return err
		},
	}
	c.Flags().BoolVar(&discard, "discard-history", false, "continue from the intact part, and accept the loss")
	return c
}
