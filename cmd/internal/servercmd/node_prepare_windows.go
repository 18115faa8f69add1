package servercmd

import (
	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/store/sysdep"
)

// PrepareCommand returns a "node prepare" command that always fails, because Windows has no systemd.
func PrepareCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "prepare",
		Hidden:             true,
		FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Exit(cli.ExitUsage, sysdep.RequireUnix(cmd.CommandPath()))
		},
	}
}
