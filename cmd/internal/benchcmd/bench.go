package benchcmd

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/cmd/internal/setupcmd"
	"baton/demo/bench"
	"baton/demo/cluster"
)

func BenchCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "bench",
		Short: "Measure: bench failover, bench catchup, bench messages",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.UsageError("say what to measure: baton bench failover, baton bench catchup, or baton bench messages")
		},
	}
	c.AddCommand(benchFailoverCommand(), benchCatchUpCommand(), benchMessagesCommand(), rawProcessCommand())
	return c
}

// printReport prints a measurement for people, or as JSON.
func printReport(w io.Writer, r interface{ Text() string }, asJSON bool) error {
	if !asJSON {
		_, err := fmt.Fprint(w, r.Text())
		return err
	}
	return cli.PrintJSON(w, r)
}

func benchFailoverCommand() *cobra.Command {
	var cfg bench.FailoverConfig
	var asJSON, tls bool
	c := &cobra.Command{
		Use:   "failover",
		Short: "Make a local cluster's leader fail again and again, and time the phases",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cfg.Validate(); err != nil {
				return cli.Exit(cli.ExitUsage, err)
			}
			if tls {
				dir, err := os.MkdirTemp("", "baton-bench-")
				if err != nil {
					return fmt.Errorf("make a directory for certificates: %w", err)
				}
				defer os.RemoveAll(dir)
				who, err := setupcmd.SecureBenchCluster(dir, &cfg.Cluster)
				if err != nil {
					return err
				}
				cfg.Load.Login, cfg.Load.Passcode, cfg.Load.TLS = who.Login, who.Passcode, who.TLS
			}
			cfg.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
			r, err := bench.Failover(cmd.Context(), cfg)
			if err != nil {
				return cli.LaunchFailure(err)
			}
			return errors.Join(printReport(cmd.OutOrStdout(), r, asJSON), r.Err())
		},
	}
	f := c.Flags()
	f.IntVar(&cfg.Runs, "runs", 20, "number of failovers")
	f.StringVar(&cfg.Fault, "fault", "kill-leader", "kill-leader, pause-leader, cut-leader or transfer")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	f.Float64Var(&cfg.Load.Rate, "rate", 300, "messages per second of all producers together")
	f.IntVar(&cfg.Load.Producers, "producers", 4, "producers, each waits for its receipts")
	f.IntVar(&cfg.Clients, "clients", 0, "further clients, each with one message to send when the leader has failed")
	f.BoolVar(&tls, "tls", false, "all speak TLS, and clients log in")
	_ = f.SetAnnotation("tls", cli.CommandLineOnly, nil) // in the environment it is a node's folder
	f.IntVar(&cfg.Cluster.BasePort, "base-port", cluster.DefaultBasePort, "first port of the cluster")
	f.IntVar(&cfg.Cluster.Nodes, "nodes", 3, "number of nodes")
	f.StringVar(&cfg.Cluster.Sync, "sync", "quorum_disk", "sync policy of the nodes")
	cli.AddLaunchZKFlag(f, &cfg.Cluster)
	f.DurationVar(&cfg.Cluster.ZKSessionTimeout, "zk-session-timeout", 0, "of the nodes; 0 = their default of 4s")
	f.DurationVar(&cfg.Cluster.ElectionTimeout, "election-timeout", 0, "of the nodes; 0 = their default of 400ms to 1s")
	return c
}
