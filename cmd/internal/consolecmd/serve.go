package consolecmd

import (
	"fmt"
	"io"
	"log/slog"
	"path/filepath"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/lesson/runner"
	"baton/tui"
	"baton/tui/serve"
)

// serveFlags holds the flags for sharing the console over SSH.
type serveFlags struct{ listen, keys string }

func (f *serveFlags) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&f.listen, "serve", "", "SSH `address` at which others can watch the console read-only, such as 127.0.0.1:2222")
	c.Flags().StringVar(&f.keys, "serve-keys", "", "authorized_keys `file` of the viewers; required unless the address is loopback")
}

// startServer starts the SSH server for viewers if --serve is set. It returns the source that the
// local console must use instead of src, and a function that stops the server.
func (f *serveFlags) startServer(src tui.Source, course *runner.Course, cfg tui.Config, to io.Writer, logger *slog.Logger) (tui.Source, func(), error) {
	if f.listen == "" {
		if f.keys != "" {
			return nil, nil, cli.UsageError("--serve-keys needs --serve")
		}
		return src, func() {}, nil
	}
	dir, err := cli.StateDir()
	if err != nil {
		return nil, nil, err
	}
	hub := tui.NewHub(src)
	s, err := serve.Start(serve.Config{Listen: f.listen, AuthorizedKeys: f.keys, KeyFile: filepath.Join(dir, "ssh_host_ed25519"), Hub: hub, Course: course, Console: cfg, Logger: logger})
	if err != nil {
		return nil, nil, cli.Exit(cli.ExitUsage, fmt.Errorf("--serve: %w", err))
	}
	hub.Served = s.SSHInfo
	return hub, func() {
		if err := s.Close(); err != nil {
			fmt.Fprintln(to, "baton:", err)
		}
	}, nil
}
