package benchcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/bench"
	"baton/store/bytesize"
)

func benchCatchUpCommand() *cobra.Command {
	var cfg bench.CatchUpConfig
	c := &cobra.Command{
		Use:   "catchup",
		Short: "Measure how fast a follower catches up under load",
		Long: `Start a local cluster under full load, kill a follower, let the log grow, and
restart the follower. Report its catch-up speed, and the producers' throughput
before, during and after the outage.`,
		Example: "  baton bench catchup --bytes 500MiB",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cfg.Validate(); err != nil {
				return cli.Exit(cli.ExitUsage, err)
			}
			if err := cli.CheckZooKeeper(cmd.Context(), cfg.Cluster.ZooKeeper); err != nil {
				return err
			}
			cfg.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
			r, err := bench.CatchUp(cmd.Context(), cfg)
			if err != nil {
				return cli.LaunchFailure(err)
			}
			return errors.Join(cli.Printf(cmd, r, "%s", r.Text()), r.Err())
		},
	}
	f := c.Flags()
	f.Var(bytesize.Flag(&cfg.Bytes, 2<<30), "bytes", "amount of log that the follower misses")
	f.DurationVar(&cfg.Measure, "measure", 0, "duration of each throughput measurement (default 5s)")
	f.DurationVar(&cfg.Settle, "timeout", 0, "time limit for growing the log, and for catching up (default 2m)")
	f.IntVar(&cfg.Load.Producers, "producers", 16, "number of producers; each waits for its confirmations")
	f.Var(bytesize.Flag(&cfg.Load.BodySize, 1024), "size", "size of a message body")
	addClusterFlags(f, &cfg.Cluster)
	f.StringVar(&cfg.Cluster.DataDir, "data-dir", "", "keep the nodes' data in this `directory` (default: a temporary one)")
	cli.AddLaunchZKFlag(f, &cfg.Cluster)
	return cli.AddOutputFlag(c)
}
