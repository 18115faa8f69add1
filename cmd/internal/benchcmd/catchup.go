package benchcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/bench"
	"baton/demo/cluster"
	"baton/store/bytesize"
)

func benchCatchUpCommand() *cobra.Command {
	var cfg bench.CatchUpConfig
	var asJSON bool
	c := &cobra.Command{
		Use:   "catchup",
		Short: "Let a follower of a local cluster catch up beside producers at full speed, and time both",
		Long: `Starts a local cluster under full load, kills a follower, lets the log grow, and starts the follower
again. Reports how fast it caught up, and how fast producers were before it was killed, while it was
away, while it caught up, and afterwards.`,
		Args: cobra.NoArgs,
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
			return errors.Join(printReport(cmd.OutOrStdout(), r, asJSON), r.Err())
		},
	}
	f := c.Flags()
	f.Var(bytesize.Flag(&cfg.Bytes, 2<<30), "bytes", "how much the follower lacks, as 2GiB or 500MiB")
	f.DurationVar(&cfg.Measure, "measure", 0, "how long each rate of the producers is measured; 0 = 5s")
	f.DurationVar(&cfg.Settle, "timeout", 0, "bound of letting the log grow, and of catching up; 0 = 2m")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	f.IntVar(&cfg.Load.Producers, "producers", 16, "producers, each waits for its receipts")
	f.Var(bytesize.Flag(&cfg.Load.BodySize, 1024), "size", "bytes of a producer's message")
	f.IntVar(&cfg.Cluster.BasePort, "base-port", cluster.DefaultBasePort, "first port of the cluster")
	f.IntVar(&cfg.Cluster.Nodes, "nodes", 3, "number of nodes")
	f.StringVar(&cfg.Cluster.Sync, "sync", "quorum_disk", "sync policy of the nodes")
	f.StringVar(&cfg.Cluster.DataDir, "data-dir", "", "where the nodes keep their data; empty = a temporary directory")
	cli.AddLaunchZKFlag(f, &cfg.Cluster)
	return c
}
