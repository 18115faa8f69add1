package benchcmd

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/bench/growth"
)

func benchGrowthCommand() *cobra.Command {
	var cfg growth.Config
	c := &cobra.Command{
		Use:   "growth [WORKLOAD...]",
		Short: "Measure how costs grow with the broker's state",
		Long: `Run each workload at a small and a large size, each time on a new local cluster.
Report the leader's cost per operation at both sizes, and the ratio of the two.
A ratio near 1 means that the cost does not depend on the size. With --activemq,
the workloads also run on a new ActiveMQ broker. The command requires Linux. It
exits with 1 if a workload fails or times out.

Workloads (default: all): ` + strings.Join(growth.Names(), ", ") + `.`,
		Example: "  baton bench growth fanout reply\n" +
			"  baton bench growth --activemq /usr/share/activemq -o json",
		Args:      cobra.ArbitraryArgs,
		ValidArgs: growth.Names(),
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg.Workloads = args
			if err := cfg.Validate(); err != nil {
				return cli.Exit(cli.ExitUsage, err)
			}
			cfg.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
			r, err := growth.Run(cmd.Context(), cfg)
			if err != nil {
				return cli.LaunchFailure(err)
			}
			return errors.Join(cli.Printf(cmd, r, "%s", r.Text()), r.Err())
		},
	}
	f := c.Flags()
	f.StringVar(&cfg.ActiveMQ, "activemq", "", "also measure the ActiveMQ that is installed in this `directory`")
	f.StringVar(&cfg.Cluster.Binary, "binary", "", "baton executable `file` for the nodes, to measure another release (default: this one)")
	f.DurationVar(&cfg.WarmUp, "warm-up", 2*time.Second, "duration of the warm-up before each measurement")
	f.DurationVar(&cfg.JVMWarmUp, "activemq-warm-up", time.Minute, "duration of the warm-up for ActiveMQ")
	f.DurationVar(&cfg.For, "for", 3*time.Second, "duration of one measurement")
	f.DurationVar(&cfg.Timeout, "timeout", 10*time.Minute, "time limit for one workload at one size")
	addClusterFlags(f, &cfg.Cluster)
	f.StringVar(&cfg.Cluster.DataDir, "data-dir", "", "`directory` for the brokers' temporary data")
	return cli.IgnoreClusterEnv(cli.AddOutputFlag(c))
}
