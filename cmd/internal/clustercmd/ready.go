package clustercmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
)

// ReadyCommand returns the command "node ready".
func ReadyCommand() *cobra.Command {
	operator := cli.OperatorFlags{Target: cli.Target{FindPeers: true}}
	c := &cobra.Command{
		Use:   "ready [NODE]",
		Short: "Check that a node is ready",
		Long: `Report the result of a node's /readyz check. The exit code is 0 if the node is
ready, 1 if it is not, and 3 if it does not respond. If the cluster has at least
three members, and all are ready, any one of them can be restarted. A follower
is ready only if it has caught up and the other running nodes can reach it.

Without NODE, the command checks the node that --config describes and does not
contact ZooKeeper. Use this form as the health check of a container.`,
		Example: "  baton node ready n2\n  baton node ready --config /etc/baton/baton.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, target, err := selectReadyTarget(cmd.Context(), &operator, args)
			if err != nil {
				return err
			}
			ready, detail, err := target.Ready(cmd.Context())
			if err != nil {
				return cli.Exit(cli.ExitUnreachable, err)
			}
			if !ready {
				return fmt.Errorf("%s: %s", id, detail)
			}
			return cli.Printf(cmd, map[string]any{"node": id, "ready": true, "details": detail}, "%s is ready: %s\n", id, detail)
		},
	}
	operator.AddFlags(c)
	return c
}

// selectReadyTarget returns the node that is named in args, or else the node of --config.
func selectReadyTarget(ctx context.Context, operator *cli.OperatorFlags, args []string) (id string, target *adminapi.Client, err error) {
	if len(args) == 0 {
		id, address := operator.LocalNode()
		if id == "" {
			return "", nil, cli.UsageError("no node is selected: pass a node ID, or the node's configuration file with --config")
		}
		if err := operator.Authenticate(); err != nil {
			return id, nil, err
		}
		return id, &adminapi.Client{Address: address, HTTP: operator.Nodes}, nil
	}
	cluster, err := operator.Discover(ctx)
	if err != nil {
		return "", nil, err
	}
	if n, _ := cluster.Node(args[0]); n.Startup() != nil { // the node responds, and is not ready
		return args[0], &adminapi.Client{Address: n.Member.Data.Admin, HTTP: operator.Nodes}, nil
	}
	target, err = operator.NodeOf(cluster, args[0])
	return args[0], target, err
}
