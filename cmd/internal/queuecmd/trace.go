package queuecmd

import (
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/trace"
	"baton/node/adminapi"
	"baton/node/listener"
)

// TraceCommand returns the command "trace".
func TraceCommand() *cobra.Command {
	operator := cli.OperatorFlags{Timeout: 10 * time.Second}
	c := &cobra.Command{
		Use:   "trace",
		Short: "Send a test message and time each replication step",
		Long: `Send one message through the queue baton.trace.NUMBER, and show when it was
written, synced, committed, delivered and acknowledged.

The command deletes the queue afterwards, so it needs the admin API token or the
"admin" role. A user also needs permission to send to and receive from
/queue/baton.trace.>. With --config, as in a container, the node's certificate
supplies the role, and --login names the user that sends the message.`,
		Example: "  baton trace",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cluster, err := operator.Discover(cmd.Context())
			if err != nil {
				return err
			}
			if _, err := operator.LeaderOf(cluster); err != nil {
				return err
			}
			cfg, err := traceConfig(&operator, cluster)
			if err != nil {
				return err
			}
			result, err := trace.Run(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			return cli.Printf(cmd, result, "%s", result.Text())
		},
	}
	operator.AddFlags(c)
	// The value must not be nil, because package cli treats a nil annotation of this name as missing.
	_ = c.Flags().SetAnnotation("login", cli.KeepsNodeCredentials, []string{}) // fails only for an unknown flag
	return c
}

// traceConfig returns the credentials and the addresses of the responding nodes for a trace.
func traceConfig(operator *cli.OperatorFlags, cluster cli.Cluster) (trace.Config, error) {
	clientTLS, err := operator.MessagingTLS()
	if err != nil {
		return trace.Config{}, err
	}
	passcode, err := operator.Passcode()
	if err != nil {
		return trace.Config{}, err
	}
	cfg := trace.Config{TLS: clientTLS, Login: operator.Login, Passcode: passcode, Nodes: map[string]*adminapi.Client{}}
	for _, n := range cluster.Nodes {
		if n.Err == nil {
			cfg.Nodes[n.Status.Node] = &adminapi.Client{Address: n.Member.Data.Admin, HTTP: operator.Nodes}
			cfg.Stomp = append(cfg.Stomp, n.Status.Addresses[listener.STOMP])
		}
	}
	return cfg, nil
}
