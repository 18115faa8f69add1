package consolecmd

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/lesson/runner"
	"baton/tui"
	"baton/tui/serve"
)

// serveFlags holds the flags for sharing the console over SSH.
type serveFlags struct {
	listen, keys string
	// allowJoinCode is true if the command accepts a network address without --serve-keys.
	allowJoinCode bool
}

func (f *serveFlags) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&f.listen, "serve", "",
		"SSH `address` at which others can watch the console read-only, such as 127.0.0.1:2222")
	c.Flags().StringVar(&f.keys, "serve-keys", "",
		"authorized_keys `file` of the viewers; without it, a demo on a network address asks for a join code, "+
			"and attach and recording play accept only loopback")
}

// validate returns a usage error if the flags are invalid. Call it before starting a cluster.
func (f *serveFlags) validate() error {
	if f.listen == "" && f.keys != "" {
		return cli.UsageError("--serve-keys needs --serve")
	}
	if f.listen == "" {
		return nil
	}
	err := f.withAddress(serve.Config{}).ValidateAddress()
	if err != nil {
		return cli.UsageError("--serve: %w", err)
	}
	if f.keys == "" {
		return nil
	}
	err = serve.CheckAuthorizedKeys(f.keys)
	if err != nil {
		return cli.UsageError("--serve-keys: %w", err)
	}
	return nil
}

// withAddress returns cfg with the address and the authentication that the flags select.
func (f *serveFlags) withAddress(cfg serve.Config) serve.Config {
	cfg.Listen = f.listen
	cfg.AuthorizedKeys = f.keys
	cfg.AllowJoinCode = f.allowJoinCode
	return cfg
}

// runConsole runs the console until it ends. With --serve, it also shares the console with SSH
// viewers. The course may be nil.
func (f *serveFlags) runConsole(ctx context.Context, cmd *cobra.Command, cfg tui.Config, course *runner.Course) error {
	cfg.ExportDir, cfg.Home = statePath("reports"), cli.Home()
	if f.listen == "" {
		return consoleError(tui.Run(ctx, cfg))
	}
	hub := tui.NewHub(cfg.Source)
	server, err := f.startServer(serve.Config{Hub: hub, Course: course, Console: cfg, Logger: cfg.Logger})
	if err != nil {
		return err
	}
	hub.SSHInfo = server.SSHInfo
	cfg.Source = hub
	cfg.JoinCode = server.JoinCode() // the viewers have a copy of cfg without the code
	runErr := tui.Run(ctx, cfg)
	if err := server.Close(); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "baton:", err)
	}
	return consoleError(runErr)
}

// startServer completes cfg with the address and the keys, and starts the SSH server.
func (f *serveFlags) startServer(cfg serve.Config) (*serve.Server, error) {
	dir, err := cli.StateDir()
	if err != nil {
		return nil, fmt.Errorf("cannot store the SSH host key: %w", err)
	}
	cfg.KeyFile = filepath.Join(dir, "ssh_host_ed25519")
	s, err := serve.Start(f.withAddress(cfg))
	if err != nil {
		return nil, cli.UsageError("--serve: %w", err)
	}
	return s, nil
}
