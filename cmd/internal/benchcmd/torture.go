package benchcmd

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/torture"
	"baton/node/pkg/textfmt"
)

// TortureCommand returns the command "dev torture".
func TortureCommand() *cobra.Command {
	var cfg torture.Config
	var faults string
	var storageFaults bool
	c := &cobra.Command{
		Use:   "torture",
		Short: "Inject random faults into a local cluster and check every message",
		Long: `Start a local three-node cluster and test it in rounds. Clients use plain and
deduplicated sends, transactions, schedules, durable subscriptions, NACKs, expiry,
virtual topics and composite destinations. Some subscribers are slow or offline,
so that compaction moves their messages. Meanwhile nodes are killed, paused,
partitioned and wiped, disks and power fail, and ZooKeeper stops. After each round,
the faults are repaired, the queues are drained, and the history of every copy of
every message is checked.

A round lasts for --round, and for at least two seconds after its last fault.
The report lists the faults that were not injected. A fault is not injected if it
fails, for example because its node is down, or if you interrupt the round.

Storage faults change the files of a node. In --fault they are written as in
flip-tail:n2@5s:

` + storageFaultTable() + `
At most a minority of the nodes has an unrepaired storage fault or a wiped disk
at any time. A data directory is rolled back only if the progress record in ZooKeeper
can reveal the rollback. A fault that would break these rules is skipped, even if
--fault lists it. The run fails if a node exits by itself, or if corruption remains at the
end of a round.

The run also fails if a message is lost, duplicated, corrupted or delivered after
its confirmed acknowledgement. Schedules must not fire too early or too often, and
all nodes must hold the same log. Every reference in a log must have its shared
body, and every node must free the disk space of the round after the drain. The
report shows how many shared bodies were written, and how many compaction moved.

After a failure, the command prints the affected message's history, the flags that
repeat the round, and the data directory.`,
		Example: "  baton dev torture --for 10m\n" +
			"  baton dev torture --for 20m --subscriptions 1000\n" +
			"  baton dev torture --seed 17 --round 30s --for 1s",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			cli.IgnoreSIGPIPE()
			if cmd.Flags().Changed("storage-faults") && faults != "" {
				return cli.UsageError("--storage-faults applies to random plans only; omit it or --fault")
			}
			cfg.NoStorageFaults = !storageFaults
			if faults == "none" {
				cfg.Faults = []fault.Fault{} // nil would select random faults
				return runTorture(cmd, cfg)
			}
			cfg.Faults, err = fault.ParsePlan(faults)
			if err != nil {
				return cli.UsageError("--fault: %w", err)
			}
			return runTorture(cmd, cfg)
		},
	}
	flags := c.Flags()
	flags.DurationVar(&cfg.For, "for", time.Minute, "start no new round after this time")
	flags.DurationVar(&cfg.Round, "round", 30*time.Second, "how long the clients send in each round; pending faults extend it")
	flags.Uint64Var(&cfg.Seed, "seed", 0, "seed of the first round, incremented for each round; 0 means a random one")
	flags.Float64Var(&cfg.Rate, "rate", 100, "approximate messages per second")
	flags.IntVar(&cfg.Subscriptions, "subscriptions", 0,
		"add this many durable subscriptions to one topic, to test wide fan-out; 0 means none")
	flags.Var((*cli.ListText)(&faults), "fault", "`faults` for each round instead of random ones, as NAME@TIME,..., or none")
	flags.BoolVar(&storageFaults, "storage-faults", true,
		"include bit flips, lost segments and rolled-back directories in random plans")
	flags.StringVar(&cfg.Cluster.DataDir, "data-dir", "",
		"keep the nodes' data in this `directory` (default: a temporary one, kept if the test fails)")
	flags.IntVar(&cfg.Cluster.BasePort, "base-port", cluster.DefaultBasePort, "first `port` of the cluster")
	cli.AddLaunchZKFlag(flags, &cfg.Cluster)
	return cli.AddOutputFlag(c)
}

// storageFaultTable returns the table of storage faults for the help text.
func storageFaultTable() string {
	var b strings.Builder
	t := textfmt.NewTable(&b)
	for _, v := range fault.StorageVerbs() {
		help := v.Help
		if v.Needs == fault.NeedsDown {
			help += " (the node must be down)"
		}
		fmt.Fprintf(t, "  %s\t%s\n", v.Name, help)
	}
	t.Flush()
	return b.String()
}

// runTorture runs the test and prints its report. It picks a random seed if cfg has none. It removes a
// temporary data directory only if the test passes.
func runTorture(cmd *cobra.Command, cfg torture.Config) error {
	if err := cfg.Validate(); err != nil {
		return cli.Exit(cli.ExitUsage, err)
	}
	for cfg.Seed == 0 {
		cfg.Seed = uint64(rand.Uint32())
	}

	temporary := cfg.Cluster.DataDir == ""
	if temporary {
		dir, err := os.MkdirTemp("", "baton-torture-")
		if err != nil {
			return fmt.Errorf("cannot create the data directory: %w", err)
		}
		cfg.Cluster.DataDir = dir
	}

	cfg.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
	report, err := torture.Run(cmd.Context(), cfg)
	passed := err == nil && report.Err() == nil
	if temporary && passed {
		err = os.RemoveAll(cfg.Cluster.DataDir)
	} else {
		fmt.Fprintf(cmd.ErrOrStderr(), "data and logs are kept in %s\n", cfg.Cluster.DataDir)
	}
	if err != nil {
		return cli.LaunchFailure(err)
	}

	err = cli.Print(cmd, report, func(w io.Writer) error {
		printTorture(w, report)
		return nil
	})
	if err != nil {
		return err
	}
	return report.Err()
}

// maxViolations is the maximum number of violations in the text report.
const maxViolations = 10

// printTorture writes the text report. It lists at most maxViolations violations.
func printTorture(w io.Writer, r torture.Report) {
	printTortureStatistics(w, r)
	for _, p := range r.Problems {
		fmt.Fprintln(w, "PROBLEM:", p)
	}
	for i, v := range r.Violations {
		if i == maxViolations {
			fmt.Fprintf(w, "and %d more (use -o json to see all)\n", len(r.Violations)-i)
			break
		}
		fmt.Fprintf(w, "VIOLATION %s", v)
	}
	failed := r.Reproduce != ""
	if failed {
		fmt.Fprintf(w, "to reproduce: baton dev torture --for 1s %s\n", r.Reproduce)
		return
	}
	fmt.Fprintln(w, "passed: no guarantee was violated")
}

// printTortureStatistics writes the counts of messages, deliveries and faults.
func printTortureStatistics(w io.Writer, r torture.Report) {
	c := r.Counts
	elapsed := time.Duration(r.DurationMS) * time.Millisecond
	fmt.Fprintf(w, "seed %d, %d rounds in %v\n", r.Seed, r.Rounds, elapsed.Round(time.Second))
	fmt.Fprintf(w, "messages: %d (%d confirmed, %d in doubt, %d rejected or aborted); %d scheduled; %d transactions\n",
		c.Messages, c.Confirmed, c.InDoubt, c.Refused, c.Scheduled, c.Transactions)
	fmt.Fprintf(w, "deliveries: %d (%d redelivered, %d dead-lettered, %d expired)\n", c.Deliveries, c.Redelivered, c.DeadLetters, c.Expired)
	fmt.Fprintf(w, "shared bodies: %v\n", r.Shared)
	fmt.Fprintf(w, "longest time without a confirmed send: %d ms\n", r.LongestGapMS)
	printCounts(w, "faults", r.Faults)
	printCounts(w, "faults skipped to stay within the fault model", r.Skipped)
	printCounts(w, "faults that were not injected", r.NotInjected)
	fmt.Fprintf(w, "repairs after storage faults and wipes: %d\n", r.Repairs)
	printCounts(w, "rejections", r.Refusals)
}

// printCounts writes a heading and one line per key, in sorted order. It writes nothing for an empty map.
func printCounts(w io.Writer, heading string, counts map[string]int) {
	if len(counts) == 0 {
		return
	}
	fmt.Fprintf(w, "%s:\n", heading)
	for _, text := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(w, "  %6d  %s\n", counts[text], text)
	}
}
