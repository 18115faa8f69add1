package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/store"
	"baton/store/inspect"
	"baton/store/record"
	"baton/store/vfs"
)

// StoreCommands returns the subcommands of "store".
func StoreCommands() []*cobra.Command {
	return []*cobra.Command{storeVerifyCommand(), storeStatsCommand(), storeDumpCommand(), storeRepairCommand()}
}

const inspectHelp = `The command is read-only and takes no lock, so the node can be running. The exit
code is 1 if it finds corruption, and 64 if the directory cannot be read.`

// findings prints and counts the problems found in a data directory.
type findings struct {
	out   io.Writer
	count int
}

func (f *findings) add(finding inspect.Finding) {
	f.count++
	fmt.Fprintln(f.out, escape.Lines(fmt.Sprint(finding)))
}

// exitError returns the command's final error. An unreadable path is a usage error, and other
// errors are returned unchanged. Without an error, any finding causes a failure exit code.
func (f *findings) exitError(err error) error {
	var pathErr *fs.PathError
	switch {
	case errors.As(err, &pathErr):
		return cli.Exit(cli.ExitUsage, err)
	case err != nil:
		return err
	case f.count > 0:
		return cli.Exit(cli.ExitFailure, nil)
	}
	return nil
}

func storeVerifyCommand() *cobra.Command {
	return cli.AddOutputFlag(&cobra.Command{
		Use:   "verify DIR",
		Short: "Check a data directory for corruption",
		Long: "Check the metadata, the index and every segment, batch and record of a data\n" +
			"directory. Every reference must have its shared message body. Each finding says\n" +
			"what to do.\n\n" + inspectHelp,
		Example: "  baton store verify /var/lib/baton",
		RunE: func(cmd *cobra.Command, args []string) error {
			return verifyStore(cmd, args[0])
		},
	})
}

// verifyStore checks a data directory. It prints each finding at once, or collects the findings for JSON.
func verifyStore(cmd *cobra.Command, dir string) error {
	found := &findings{out: cmd.OutOrStdout()}
	list := []inspect.Finding{}
	walker := inspect.Walker{Dir: dir, Finding: found.add}
	if cli.WantsJSON(cmd) {
		walker.Finding = func(finding inspect.Finding) {
			found.count++
			list = append(list, finding)
		}
	}
	walker.Batch = walker.CheckBodies
	if err := walker.Walk(); err != nil {
		return found.exitError(err)
	}
	walker.CheckRepairable()

	notes := verifyNotes(&walker)
	text := ""
	if found.count == 0 {
		text = fmt.Sprintf("no corruption found: %d segments, positions %d to %d, %d epochs\n",
			walker.Segments, walker.Start, walker.End, len(walker.Boundaries))
	}
	for _, note := range notes {
		text += "note: " + note + "\n"
	}
	result := map[string]any{
		"ok":       found.count == 0,
		"findings": list,
		"notes":    notes,
		"segments": walker.Segments,
		"start":    walker.Start,
		"end":      walker.End,
		"epochs":   len(walker.Boundaries),
	}
	return found.exitError(cli.Printf(cmd, result, "%s", text))
}

// verifyNotes returns informational notes about a verified data directory, such as ignored files.
func verifyNotes(walker *inspect.Walker) []string {
	notes := []string{}
	for _, batch := range walker.SkippedBatches {
		note := fmt.Sprintf("the batch of %d records at position %d of epoch %d cannot be applied; a later record marks it as skipped",
			batch.Count, batch.Position, batch.Epoch)
		notes = append(notes, note)
	}
	for _, path := range walker.Ignored {
		notes = append(notes, path+" is not part of the log and is ignored")
	}
	quarantined, _ := store.QuarantinedLogs(store.Config{Dir: walker.Dir}) // Walk reports an unreadable directory
	for _, name := range quarantined {
		notes = append(notes, filepath.Join(walker.Dir, name)+" is a quarantined log")
	}
	if walker.IndexUnchecked {
		notes = append(notes, "the index was not checked, because the running node kept changing it; the node checks it in the background")
	}
	if walker.TornBytes > 0 {
		notes = append(notes, fmt.Sprintf("%d bytes of an incomplete write follow position %d; the node removes them when it starts",
			walker.TornBytes, walker.End))
	}
	return notes
}

func storeStatsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "stats DIR",
		Short:   "Summarize the segments, epochs, records and queues of a log",
		Long:    "Summarize the segments, epochs, records and queues of a data directory.\n\n" + inspectHelp,
		Example: "  baton store stats /var/lib/baton",
		RunE: func(cmd *cobra.Command, args []string) error {
			found := &findings{out: cmd.ErrOrStderr()}
			stats, err := inspect.Summarize(args[0], found.add)
			if err != nil {
				return found.exitError(err)
			}
			for i := range stats.Queues {
				stats.Queues[i].Name = describeStoredQueue(stats.Queues[i].Name)
			}
			return found.exitError(cli.Print(cmd, stats, func(w io.Writer) error {
				printStats(w, stats)
				return nil
			}))
		},
	}
	return cli.AddOutputFlag(c)
}

// describeStoredQueue returns the name of a stored queue as in the admin API. The log stores each
// priority separately, so the name includes a priority other than the default.
func describeStoredQueue(stored string) string {
	if _, priority := destination.SplitLevel(stored); priority != destination.PriorityNormal {
		return fmt.Sprintf("%s (priority %d)", destination.Label(stored), priority)
	}
	return destination.Label(stored)
}

func printStats(w io.Writer, s inspect.Stats) {
	fmt.Fprintf(w, "node %s of cluster %s, incarnation %s, sealed epoch %d\n",
		s.Meta.Node, s.Meta.ClusterID, s.Meta.Incarnation, s.Meta.Sealed)
	fmt.Fprintf(w, "%d bytes on disk, %d segments, positions %d to %d, index present: %v\n",
		s.DiskBytes, s.Segments, s.Start, s.End, s.HasIndex)
	for _, e := range s.Epochs {
		fmt.Fprintf(w, "epoch %d starts at position %d\n", e.Epoch, e.Start)
	}
	fmt.Fprintf(w, "%d batches, records by type: %v\n", s.Batches, s.Records)
	if s.SharedBodies != (inspect.SharedBodies{}) {
		fmt.Fprintf(w, "shared bodies: %v\n", s.SharedBodies)
	}
	for _, q := range s.Queues {
		fmt.Fprintf(w, "queue %s: %d enqueued, %d acknowledged, %d remaining, %d duplicates rejected\n",
			destination.QuoteQueue(q.Name), q.Enqueued, q.Acked, q.Depth, q.Duplicates)
	}
	for _, sub := range s.Subscriptions {
		fmt.Fprintf(w, "durable subscription %q of client %q to %q\n", sub.Name, sub.ClientID, sub.Destination)
	}
	if s.Uncounted != "" {
		fmt.Fprintf(w, "cannot count the messages in the queues: %s\n", s.Uncounted)
		return
	}
	fmt.Fprintf(w, "%d message IDs kept for deduplication\n", s.IDs)
}

func storeDumpCommand() *cobra.Command {
	opts := inspect.DumpOptions{QueueName: describeStoredQueue}
	var from, to uint64
	c := &cobra.Command{
		Use:   "dump DIR",
		Short: "Print one line for each log record",
		Long: "Print one line for each record in the write-ahead log. A message for several queues\n" +
			"has one shared-body record, followed by one reference record for each queue.\n\n" + inspectHelp,
		Example: "  baton store dump /var/lib/baton --queue orders",
		RunE: func(cmd *cobra.Command, args []string) error {
			found := &findings{out: cmd.ErrOrStderr()}
			opts.JSON = cli.BeginJSONStream(cmd)
			queue, err := destination.ParseQueue(escape.ParseName(opts.Queue))
			if err == nil { // any other text is compared unchanged
				opts.Queue = queue
			}
			if !opts.JSON { // the filter is compared with the printed name
				opts.Queue = destination.FormatQueue(opts.Queue)
				opts.QueueName = func(stored string) string { return destination.FormatQueue(describeStoredQueue(stored)) }
			}
			opts.Range = inspect.Range{From: record.Position(from), To: record.Position(to)}
			return found.exitError(inspect.Dump(args[0], opts, cmd.OutOrStdout(), found.add))
		},
	}
	cli.AddOutputFlag(c)
	c.Flags().Uint64Var(&from, "from", 0, "first log `position`; 0 means the start")
	c.Flags().Uint64Var(&to, "to", 0, "stop before this log `position`; 0 means the end")
	c.Flags().StringVar(&opts.Queue, "queue", "", "print only the records of this `queue`")
	cli.MarkFilters(c.Flags(), "queue")
	return c
}

func storeRepairCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "repair DIR",
		Short: "Replace the corrupt log of a single node with its intact part",
		Long: `Quarantine a corrupt log and replace it with a copy of its intact part. A
single flipped bit in a batch is corrected. Nothing is deleted.

Stop the node first. Under systemd, even if the node has exited, run
systemctl stop baton. If messages are missing afterwards, the node starts but
rejects clients until you accept the loss with baton cluster recover.

In a cluster of several nodes, the leader repairs a corrupt follower automatically.`,
		Example: "  baton store repair /var/lib/baton --dry-run\n  baton store repair /var/lib/baton",
		RunE: func(cmd *cobra.Command, args []string) error {
			return repairStore(cmd, args[0])
		},
	}
	cli.Annotate(c, cli.Unattended)
	cli.AddConfirmFlags(c)
	return cli.AddOutputFlag(c)
}

// repairStore replaces the corrupt log in dir with its intact part, after it has shown the extent of that
// part and the user has confirmed. It fails if the log is not corrupt.
func repairStore(cmd *cobra.Command, dir string) error {
	cfg := store.Config{FS: vfs.ConfinedOS{Dir: dir}, Dir: dir, DurableCommits: true}
	found := &findings{out: io.Discard}
	walker := inspect.Walker{Dir: cfg.Dir, Finding: found.add}
	if err := walker.Walk(); err != nil {
		return found.exitError(err)
	}
	survey, err := store.SurveyLog(cmd.Context(), cfg, store.CurrentLog)
	if err != nil {
		return found.exitError(err)
	}
	if found.count == 0 {
		return fmt.Errorf("the log in %s is not corrupt; nothing was changed; the node repairs its other files when it starts",
			cfg.Dir)
	}

	result := map[string]any{"intact_up_to": apiLogEnd(survey.Usable), "last_known_end": apiLogEnd(survey.End)}
	if !cli.WantsJSON(cmd) {
		fmt.Fprintf(cmd.OutOrStdout(), "Intact up to:   %s.\nLast known end: %s.\n",
			describeEnd(survey.Usable), describeEnd(survey.End))
	}
	describe := func() (cli.Effect, error) {
		return cli.Effect{
			Text:    "This quarantines the log in " + cfg.Dir + " and replaces it with its intact part.",
			Details: result,
		}, nil
	}
	proceed, err := cli.Confirm(cmd, describe)
	if !proceed {
		return err
	}

	repaired, err := store.Repair(cmd.Context(), cfg)
	if err != nil {
		return err
	}
	incomplete := repaired.Usable.Before(survey.End)
	return printRepair(cmd, cfg, result, incomplete)
}

// printRepair prints the result of a repair and the next steps.
func printRepair(cmd *cobra.Command, cfg store.Config, result map[string]any, incomplete bool) error {
	quarantined, err := store.QuarantinedLogs(cfg)
	if err != nil {
		return err
	}
	text := "No loss is known. Start the node, and check it with baton status."
	result["incomplete"] = incomplete
	if incomplete {
		text = "Later messages are missing. Start the node, and then review the loss with: baton cluster recover --dry-run"
	}
	if len(quarantined) > 0 {
		result["quarantined"] = filepath.Join(cfg.Dir, quarantined[len(quarantined)-1])
		text = fmt.Sprintf("The original log is quarantined in %s.\n%s", result["quarantined"], text)
	}
	return cli.Printf(cmd, result, "%s\n", text)
}
