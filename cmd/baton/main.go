// Command baton is the one binary: node, development ZooKeeper, demo, console
// and clients. Each subcommand has a small file of its own that parses flags,
// builds a Config, runs it and turns the outcome into an exit code.
package main

import (
	"baton/cmd/internal/benchcmd"
	"baton/cmd/internal/cli"
	"baton/cmd/internal/clustercmd"
	"baton/cmd/internal/consolecmd"
	"baton/cmd/internal/queuecmd"
	"baton/cmd/internal/servercmd"
	"baton/cmd/internal/setupcmd"
	_ "baton/tui/earlyterm" // must come before bubbletea's init, see there

	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"baton/node"
)

func main() {
	if code, ok := node.RunWatchdogProcess(os.Args, os.Stderr); ok {
		os.Exit(code)
	}
	if forRelaxed(os.Args) {
		servercmd.RelaxTimers()
	}
	ctx, stop := cli.SignalContext(os.Args)
	defer stop()
	os.Exit(run(ctx, os.Args[1:]))
}

// forRelaxed says whether a command line is one of those that relax their
// timers: nodes, and what their speed is compared with.
func forRelaxed(args []string) bool {
	return len(args) > 1 && args[1] == "node" || len(args) > 2 && args[1] == "bench" && args[2] == benchcmd.RawProcess
}

func run(ctx context.Context, args []string) int {
	root := rootCommand()
	root.SetArgs(args)
	code := cli.ExitUsage // until the arguments are understood
	root.PersistentPreRun = func(*cobra.Command, []string) { code = cli.ExitFailure }
	err := root.ExecuteContext(ctx)
	if err == nil {
		return cli.ExitOK
	}
	if e, ok := errors.AsType[cli.ExitError](err); ok {
		code = e.Code
	}
	if text := err.Error(); text != "" {
		cli.PrintFinal(os.Stderr, "baton: "+text)
	}
	return code
}

func rootCommand() *cobra.Command {
	demo := consolecmd.DemoCommand()
	root := &cobra.Command{
		Use:   "baton",
		Short: "A replicated message broker whose failover you can watch",
		Long: `Baton is a message broker of three or more nodes. ZooKeeper picks the one that serves, every
update is on a quorum of disks before a client hears success, and when the serving node dies the one
with the newest store takes over. Its console shows all of it, live.

With a terminal and no subcommand it runs the demo: three nodes on this machine.`,
		Args:          cli.NoSuchCommand,
		SilenceErrors: true,
		SilenceUsage:  true,
		Version:       cli.Version(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cli.IsTerminal(os.Stdout) || !cli.IsTerminal(os.Stdin) {
				return cmd.Help()
			}
			demo.SetContext(cmd.Context())
			return demo.RunE(demo, nil)
		},
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return cli.UsageError("%w (see: %s --help)", err, cmd.CommandPath())
	})
	root.AddCommand(
		demo, consolecmd.WorkshopCommand(), consolecmd.ReplayCommand(), consolecmd.ReportCommand(), consolecmd.ChaosCommand(), clustercmd.FormCommand(), benchcmd.TortureCommand(), benchcmd.BenchCommand(),
		setupcmd.InitCommand(), setupcmd.CertCommand(), setupcmd.UserCommand(), setupcmd.DeployCommand(), cli.VersionCommand(), servercmd.NodeCommand(), servercmd.ZkCommand(),
		clustercmd.StatusCommand(), consolecmd.AttachCommand(), clustercmd.TransferCommand(), clustercmd.GrowCommand(), clustercmd.ShrinkCommand(), clustercmd.ReplaceCommand(), clustercmd.ShutdownCommand(), clustercmd.SkipCommand(),
		clustercmd.BackupCommand(), clustercmd.RestoreCommand(), clustercmd.StoreCommand(), clustercmd.AuditCommand(), queuecmd.TraceCommand(),
		queuecmd.SendCommand(), queuecmd.ReceiveCommand(), queuecmd.ForwardCommand(), queuecmd.MigrateCommand(),
		queuecmd.QueuesCommand(), queuecmd.BrowseCommand(), queuecmd.PurgeCommand(), queuecmd.MoveCommand(), queuecmd.PauseCommand(true), queuecmd.PauseCommand(false),
		queuecmd.ClientsCommand(), queuecmd.DisconnectCommand(), queuecmd.SubscriptionsCommand(), queuecmd.UnsubscribeCommand(),
		queuecmd.SchedulesCommand(), queuecmd.UnscheduleCommand(), queuecmd.TransactionsCommand(),
	)
	for _, c := range root.Commands() {
		cli.BindSettings(c)
	}
	return root
}
