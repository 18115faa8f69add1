package clustercmd

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"baton/store"
	"baton/store/inspect"
)

func storeRepairCommand() *cobra.Command {
	var dryRun bool
	c := &cobra.Command{
		Use:   "repair DIR",
		Short: "Let a single node start with the intact part of its corrupt log",
		Long: `Quarantines a corrupt log and replaces it with a copy of its intact part. A
single flipped bit in a batch is corrected. Nothing is deleted.

Stop the node first. If messages are missing afterwards, the node starts but
does not serve until you accept the loss with baton form.

A member of a larger cluster does not need this command. Its leader repairs it.`,
		Example: "  baton store repair /var/lib/baton --dry-run\n  baton store repair /var/lib/baton",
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
			if dryRun {
				return nil
			}
			kept, err := store.Repair(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			return printRepair(out, cfg, kept.Usable.Before(c.End))
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only show how much of the log is intact")
	return c
}

func printRepair(out io.Writer, cfg store.Config, incomplete bool) error {
	names, err := store.QuarantinedLogs(cfg)
	if err != nil {
		return err
	}
	if len(names) > 0 {
		fmt.Fprintf(out, "The corrupt log is quarantined in %s.\n", filepath.Join(cfg.Dir, names[len(names)-1]))
	}
	next := "No loss is known. Start the node, and check it with baton status."
	if incomplete {
		next = "Later messages are missing. Start the node. It serves after you accept the loss with: baton form --discard-history"
	}
	_, err = fmt.Fprintln(out, next)
	return err
}
