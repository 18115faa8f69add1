package clustercmd

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/store"
	"baton/store/inspect"
)

func storeRepairCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "repair DIR",
		Short: "Replace the corrupt log of a single node with its intact part",
		Long: `Quarantine a corrupt log and replace it with a copy of its intact part. A
single flipped bit in a batch is corrected. Nothing is deleted.

Stop the node first. If messages are missing afterwards, the node starts but
rejects clients until you accept the loss with baton cluster recover.

In a cluster of several nodes, the leader repairs a corrupt follower automatically.`,
		Example: "  baton store repair /var/lib/baton --dry-run\n  baton store repair /var/lib/baton",
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg := store.Config{Dir: args[0], DurableCommits: true}
			f := &findings{out: io.Discard}
			if err := (&inspect.Walker{Dir: cfg.Dir, Finding: f.add}).Walk(); err != nil {
				return f.exitError(err)
			}
			c, err := store.SurveyLog(cmd.Context(), cfg, store.CurrentLog)
			if err != nil {
				return f.exitError(err)
			}
			if f.n == 0 {
				return fmt.Errorf("the log in %s is not corrupt; nothing was changed", cfg.Dir)
			}
			result := map[string]any{"intact_up_to": apiLogEnd(c.Usable), "had_reached": apiLogEnd(c.End)}
			if !cli.WantsJSON(cmd) {
				fmt.Fprintf(cmd.OutOrStdout(), "Intact up to:   %s.\nLast known end: %s.\n", describeEnd(c.Usable), describeEnd(c.End))
			}
			if ok, err := cli.Confirm(cmd, func() (cli.Effect, error) {
				return cli.Effect{Text: "This quarantines the log in " + cfg.Dir + " and replaces it with its intact part.", Details: result}, nil
			}); !ok {
				return err
			}
			kept, err := store.Repair(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			return printRepair(cmd, cfg, result, kept.Usable.Before(c.End))
		},
	}
	cli.Annotate(c, cli.Unattended)
	cli.AddConfirmFlags(c)
	return cli.AddOutputFlag(c)
}

// printRepair completes the result of a repair and prints it.
func printRepair(cmd *cobra.Command, cfg store.Config, result map[string]any, incomplete bool) error {
	names, err := store.QuarantinedLogs(cfg)
	if err != nil {
		return err
	}
	text := "No loss is known. Start the node, and check it with baton status."
	if result["incomplete"] = incomplete; incomplete {
		text = "Later messages are missing. Start the node, and then accept the loss with: baton cluster recover"
	}
	if len(names) > 0 {
		result["quarantined"] = filepath.Join(cfg.Dir, names[len(names)-1])
		text = fmt.Sprintf("The corrupt log is quarantined in %s.\n%s", result["quarantined"], text)
	}
	return cli.Printf(cmd, result, "%s\n", text)
}
